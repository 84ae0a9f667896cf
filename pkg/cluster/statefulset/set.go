package statefulset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Target names a StatefulSet.
type Target struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// ParseTarget parses NAMESPACE/NAME, or a NAME in the given namespace.
func ParseTarget(text, namespace string) (Target, error) {
	t := Target{namespace, text}
	if before, after, found := strings.Cut(text, "/"); found {
		t = Target{before, after}
	}
	if len(validation.IsDNS1123Label(t.Namespace))+len(validation.IsDNS1123Label(t.Name)) > 0 {
		return t, hint.New(fmt.Errorf("%w: %q is not NAMESPACE/NAME", ErrTarget, text), "list them: %s", hint.Kubectl("get statefulsets --all-namespaces"))
	}
	return t, nil
}

func (t Target) String() string { return t.Namespace + "/" + t.Name }

// Kubectl returns a command of kubectl for the namespace.
func (t Target) Kubectl(format string, args ...any) hint.Command {
	return hint.Kubectl("-n %s %s", t.Namespace, fmt.Sprintf(format, args...))
}

// Options configure the work pods.
type Options struct {
	Image string // with this version of the program; "": Copy is used
	// Copy is copied into each work pod if Image is empty, or if the pod does not get that image. nil: only Image is used.
	Copy         *transport.Program
	HelperImage  string        // with a shell, for Copy; "": the image of etcd
	Warn         func(error)   // is called once with the reason, if Copy replaces Image
	ClientSecret string        // name of a Secret with credentials for etcd; "": those of etcd's pods are used
	Patience     time.Duration // time limit for the start of a work pod; 0: two minutes
}

// Set is a StatefulSet of etcd, as it was when it was opened.
type Set struct {
	Target
	Object  *appsv1.StatefulSet
	Members []*WorkPod // by ordinal
	Record  *Record    // of the last run
	User    *int64     // ID of etcd's user; nil if it is not known, then the work pods run as root

	kube    kubernetes.Interface
	config  *rest.Config
	options Options
	warning sync.Once // calls options.Warn
	etcd    entrypoint
	found   map[string]*corev1.Pod // the pods of etcd
	claimed int                    // number of pods that run or have claims
}

// requestTimeout limits every request except exec.
const requestTimeout = 15 * time.Second

// Open reads a StatefulSet. It changes nothing.
func Open(ctx context.Context, config *rest.Config, t Target, o Options) (*Set, error) {
	s, err := connect(config, t, o)
	if err != nil {
		return nil, err
	}
	return s, s.read(ctx)
}

// connect returns a Set that has not been read.
func connect(config *rest.Config, t Target, o Options) (*Set, error) {
	config = rest.CopyConfig(config)
	config.UserAgent = manager
	config.QPS = -1
	config.WarningHandler = rest.NoWarnings{}
	config.Timeout = 0
	limited := rest.CopyConfig(config)
	limited.Timeout = requestTimeout
	kube, err := kubernetes.NewForConfig(limited)
	return &Set{Target: t, kube: kube, config: config, options: o}, err
}

func (s *Set) read(ctx context.Context) (err error) {
	if s.Object, err = s.get(ctx); err != nil {
		return err
	}
	if s.etcd, err = findEtcd(&s.Object.Spec.Template.Spec); err != nil {
		return err
	}
	if s.Record, err = s.readRecord(ctx); err != nil {
		return err
	}
	if s.found, err = s.pods(ctx); err != nil {
		return err
	}

	s.User = s.user()
	count, err := s.count(ctx)
	for i := range count {
		s.Members = append(s.Members, s.member(i))
	}
	return err
}

func (s *Set) member(i int) *WorkPod {
	if o := s.Object.Spec.Ordinals; o != nil {
		i += int(o.Start)
	}
	return &WorkPod{set: s, ordinal: i, pod: s.Name + "-" + strconv.Itoa(i), needsCopy: s.options.Image == ""}
}

// mostMembers limits the number of work pods. etcd's makers recommend at most seven members. A StatefulSet with more
// than mostMembers is refused.
const mostMembers = 15

// count returns the number of members. If the StatefulSet is scaled to zero, that is the number in an unfinished run, or
// else the number of pods that have claims.
func (s *Set) count(ctx context.Context) (int, error) {
	replicas := replicasOf(s.Object)
	switch {
	case s.Record.Unfinished():
		return min(s.Record.Facts.Replicas, mostMembers), nil
	case replicas > mostMembers:
		return 0, fmt.Errorf("%w: %s has %d replicas, and the limit is %d", ErrLayout, s, replicas, mostMembers)
	}

	for s.claimed = s.Replicas(); s.claimed < mostMembers; s.claimed++ {
		claims, missing, err := s.member(s.claimed).claims(ctx)
		if err != nil {
			return 0, err
		}
		if len(claims) == 0 || len(missing) > 0 {
			break
		}
	}

	if s.claimed == 0 {
		return 0, hint.New(fmt.Errorf("%w: %s has neither replicas nor PVCs", ErrLayout, s), "scale it up: %s", s.Kubectl("scale statefulset %s --replicas 3", s.Name))
	}
	return cmp.Or(s.Replicas(), s.claimed), nil
}

// Replicas returns the replicas that the StatefulSet had when it was opened.
func (s *Set) Replicas() int { return replicasOf(s.Object) }

func replicasOf(s *appsv1.StatefulSet) int {
	if s.Spec.Replicas == nil {
		return 1
	}
	return int(*s.Spec.Replicas)
}

// bitnamiUser is the user in Bitnami's images.
const bitnamiUser = 1001

// user returns the ID of etcd's user. Only the runtime knows the user of an image.
func (s *Set) user() *int64 {
	if c := s.etcd.SecurityContext; c != nil && c.RunAsUser != nil {
		return c.RunAsUser
	}
	if c := s.Object.Spec.Template.Spec.SecurityContext; c != nil && c.RunAsUser != nil {
		return c.RunAsUser
	}

	for _, p := range s.found {
		if u := s.statusOf(p).User; u != nil && u.Linux != nil {
			return &u.Linux.UID
		}
	}

	if s.Record.Facts.User == nil && s.etcd.scripts {
		return new(int64(bitnamiUser))
	}
	return s.Record.Facts.User
}

// get returns the StatefulSet as it is now.
func (s *Set) get(ctx context.Context) (*appsv1.StatefulSet, error) {
	now, err := s.kube.AppsV1().StatefulSets(s.Namespace).Get(ctx, s.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, hint.New(fmt.Errorf("%w: %s", ErrTarget, s), "list those of the namespace, or with -A all: %s", s.Kubectl("get statefulsets"))
	}
	return now, s.explain("get statefulsets", err)
}

// pods returns the pods of etcd by their names.
func (s *Set) pods(ctx context.Context) (map[string]*corev1.Pod, error) {
	list, err := s.kube.CoreV1().Pods(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(s.Object.Spec.Selector)})
	if err != nil {
		return nil, s.explain("list pods", err)
	}
	pods := map[string]*corev1.Pod{}
	for i, p := range list.Items {
		ordinal, own := strings.CutPrefix(p.Name, s.Name+"-") // the jobs of a chart may have the same labels
		if _, err := strconv.ParseUint(ordinal, 10, 32); own && err == nil {
			pods[p.Name] = &list.Items[i]
		}
	}
	return pods, nil
}

// statusOf returns the status of etcd's container in a pod, which may be nil.
func (s *Set) statusOf(p *corev1.Pod) corev1.ContainerStatus {
	if p != nil {
		for _, status := range p.Status.ContainerStatuses {
			if status.Name == s.etcd.Name {
				return status
			}
		}
	}
	return corev1.ContainerStatus{}
}

// Member returns the work pod for a pod of etcd, or nil.
func (s *Set) Member(pod string) *WorkPod {
	for _, w := range s.Members {
		if w.pod == pod {
			return w
		}
	}
	return nil
}

// Names returns the names of the pods of etcd.
func (s *Set) Names() (names []string) {
	for _, w := range s.Members {
		names = append(names, w.pod)
	}
	return names
}

// Each calls do for all members concurrently. The errors are in the order of the members.
func (s *Set) Each(ctx context.Context, do func(context.Context, *WorkPod) error) []error {
	return task.Map(s.Members, func(w *WorkPod) error { return do(ctx, w) })
}

// explain adds the request to an error of the API server. what is a verb and a resource, as for kubectl auth can-i.
func (s *Set) explain(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled):
		return context.Canceled
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsUnauthorized(err):
		return hint.New(fmt.Errorf("%w: %s: %w", ErrDenied, what, err),
			"`%s` prints the required roles; check yours: %s", hint.Help("rbac-statefulset"),
			s.Kubectl("auth can-i %s", strings.Replace(what, "/", " --subresource=", 1)))
	case apierrors.IsNotFound(err), apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		return fmt.Errorf("%s: %w", what, err)
	}
	return hint.New(fmt.Errorf("%w: %s at %s: %w", transport.ErrConnection, what, s.config.Host, err), "check the API server: %s", s.Kubectl("get statefulsets"))
}

// interval is the time between two questions to the API server while a run waits.
const interval = 200 * time.Millisecond

// waiting is the error of a condition that may still come true.
type waiting struct{ error }

func (w waiting) Unwrap() error { return w.error }

// Waiting marks an error of a condition for Await.
func Waiting(err error) error { return waiting{err} }

// Await repeats a condition while its error is marked by Waiting, or is a lost connection. After the time limit, it
// returns the last error.
func Await(ctx context.Context, limit time.Duration, condition func(context.Context) error) error {
	for end := time.Now().Add(limit); ; {
		err := condition(ctx)
		if !errors.As(err, new(waiting)) && !errors.Is(err, transport.ErrConnection) {
			return err
		}
		if time.Now().After(end) {
			return hint.New(fmt.Errorf("after %s: %s", limit, err.Error()), "%s", hint.AdviceOf(err)) // no outer Await repeats it
		}
		if !task.Wait(ctx, interval) {
			return ctx.Err()
		}
	}
}
