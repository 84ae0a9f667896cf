package statefulset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// WorkPod runs this program on the claims of one member. A request starts the pod if it does not run.
type WorkPod struct {
	set     *Set
	ordinal int
	pod     string // of etcd

	mu         sync.Mutex
	name       string // of the work pod; "" if there is none
	copied     string // path of the program in it; "" if its image has the program
	needsCopy  bool   // its image lacks the program
	lacksClaim bool   // it has an empty directory instead of a claim
}

// Name implements transport.Node. It returns the name of etcd's pod.
func (w *WorkPod) Name() string { return w.pod }

// Start starts the work pod, unless it runs.
func (w *WorkPod) Start(ctx context.Context) error {
	return pod.RepeatStart(ctx, w.pod, func() error {
		_, err := w.running(ctx)
		return err
	})
}

// running returns the name of a work pod that runs.
func (w *WorkPod) running(ctx context.Context) (string, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.name != "" {
		err := w.state(ctx)
		if !errors.Is(err, errEnded) {
			return w.name, err
		}
		_ = w.delete() // it has ended, and the next command deletes it
	}

	err := w.launch(ctx)
	if errors.Is(err, errImage) && !w.needsCopy && w.set.options.Copy != nil {
		err = w.launchWithCopy(ctx, err)
	}
	if err != nil {
		_ = w.delete() // it ends by itself
		if errors.Is(err, errDeleted) {
			err = fmt.Errorf("%w: %w", transport.ErrConnection, err)
		}
		return "", fmt.Errorf("the work pod for %s: %w", w.pod, err)
	}
	return w.name, nil
}

// errImage marks a failed start that another image may avoid.
var errImage = errors.New("the work pod cannot get its image")

// blameImage marks an error with errImage, and keeps its text.
func blameImage(err error) error { return fmt.Errorf("%.0w%w", errImage, err) }

// launch creates the work pod, and waits until it runs and has the program.
func (w *WorkPod) launch(ctx context.Context) error {
	if err := w.create(ctx); err != nil {
		return err
	}

	var last error // after its time limit, Await returns only the text
	err := Await(ctx, cmp.Or(w.set.options.Patience, 2*time.Minute), func(ctx context.Context) error {
		last = w.state(ctx)
		return last
	})
	if errors.Is(last, errImage) && ctx.Err() == nil {
		return blameImage(err)
	}

	if err != nil {
		return err
	}
	if !w.needsCopy {
		return nil
	}
	return w.install(ctx)
}

// launchWithCopy replaces a work pod that has not got the image with the program. If the replacement fails, too, the
// next request tries that image again, because its pull may only have been slow.
func (w *WorkPod) launchWithCopy(ctx context.Context, why error) error {
	if err := w.delete(); err != nil {
		return err
	}
	w.needsCopy = true
	err := w.launch(ctx)
	if err == nil || errors.Is(err, errEnded) || errors.Is(err, transport.ErrProgram) { // so the image was the cause
		w.set.warning.Do(func() { w.set.options.Warn(why) })
	}
	if err != nil {
		w.needsCopy = false
		w.copied = ""
	}
	return err
}

// create creates the work pod on the node of etcd's pod, because a claim may only be attached to one node.
func (w *WorkPod) create(ctx context.Context) error {
	s := w.set
	claims, missing, err := w.claims(ctx)
	if err != nil {
		return err
	}
	for _, claim := range claims {
		if err := w.usable(claim); err != nil {
			return err
		}
	}

	pods, err := s.pods(ctx)
	if err != nil {
		return err
	}
	beside := cmp.Or(pods[w.pod], &corev1.Pod{})
	if unattended(beside) { // a work pod would not start there, and would hold the claim
		return hint.New(fmt.Errorf("%w: the conditions of its pod suggest that the kubelet of %s does not report", transport.Lasting(transport.ErrConnection), beside.Spec.NodeName),
			"check that node, and bring it back; only if it is lost permanently, see the runbook: %s", hint.Help("statefulset"))
	}

	manifest := w.manifest(beside, missing)
	manifest.Name = fmt.Sprintf("%.58s%s", manifest.GenerateName, rand.String(5)) // as the API server would name it
	// The request is not canceled, so that Close knows the pod.
	p, err := s.kube.CoreV1().Pods(s.Namespace).Create(context.WithoutCancel(ctx), manifest, metav1.CreateOptions{})
	if pod.IsDrop(err) { // the pod may exist, so the caller has to delete it
		w.name = manifest.Name
	}
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) { // admission may refuse a registry
		return blameImage(s.explain("create pods", err))
	}
	if err != nil {
		return s.explain("create pods", err)
	}

	w.name = p.Name
	w.lacksClaim = len(missing) > 0
	return nil
}

// unattended reports whether the kubelet of a pod has stopped reporting. The controller of the nodes then marks the pod as
// not ready, but not its containers. Without readiness gates, a kubelet gives both conditions the same value.
func unattended(p *corev1.Pod) bool {
	status := map[corev1.PodConditionType]corev1.ConditionStatus{}
	for _, c := range p.Status.Conditions {
		status[c.Type] = c.Status
	}
	return len(p.Spec.ReadinessGates) == 0 && status[corev1.ContainersReady] == corev1.ConditionTrue && status[corev1.PodReady] == corev1.ConditionFalse
}

// Errors of a work pod that another one can replace.
var (
	errEnded   = errors.New("it has ended")
	errDeleted = fmt.Errorf("%w: another user or program has deleted it", errEnded)
)

// credentials is the hint if etcd refuses a work pod.
const credentials = "give a Secret with tls.crt and tls.key, or the password, of etcd's user root: --client-secret NAME"

// state returns nil if the work pod runs.
func (w *WorkPod) state(ctx context.Context) error {
	s := w.set
	p, err := s.kube.CoreV1().Pods(s.Namespace).Get(ctx, w.name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return errDeleted
	case err != nil:
		return s.explain("get pods", err)
	case p.DeletionTimestamp != nil:
		return errDeleted
	}

	why := cmp.Or(p.Status.Message, unscheduled(p), "the kubelet has not started it")
	if at := slices.IndexFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.Name == manager }); at >= 0 {
		state := p.Status.ContainerStatuses[at].State
		switch {
		case state.Running != nil:
			return nil
		case state.Terminated != nil && state.Terminated.Reason == "StartError" && w.needsCopy:
			return hint.New(fmt.Errorf("%.0wno shell starts in %s: %s", errEnded, w.image(), state.Terminated.Message), "%s", w.otherImage())
		case state.Terminated != nil:
			return hint.New(fmt.Errorf("%w with exit code %d: %s", errEnded, state.Terminated.ExitCode, cmp.Or(state.Terminated.Message, state.Terminated.Reason)), "%s", w.otherImage())
		case state.Waiting == nil:
		case kubeapi.LacksImage(state.Waiting.Reason):
			return hint.New(blameImage(fmt.Errorf("the node cannot pull %s: %s", w.image(), state.Waiting.Message)), "%s", w.otherImage())
		case p.Status.Phase != corev1.PodFailed: // a pull that gets no answer has no reason of its own
			return blameImage(w.pending(cmp.Or(state.Waiting.Message, state.Waiting.Reason)))
		default:
			why = cmp.Or(state.Waiting.Message, state.Waiting.Reason)
		}
	}

	if p.Status.Phase == corev1.PodFailed {
		return fmt.Errorf("%w: %s", errEnded, why)
	}
	return w.pending(why)
}

// pending returns the error for a work pod that may still start.
func (w *WorkPod) pending(why string) error {
	return Waiting(hint.New(fmt.Errorf("it does not start: %s", why), "see why: %s", w.set.Kubectl("events --for pod/%s", w.name)))
}

// unscheduled returns why a pod has no node, or "".
func unscheduled(p *corev1.Pod) string {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return cmp.Or(c.Message, c.Reason)
		}
	}
	return ""
}

// Run implements transport.Node.
func (w *WorkPod) Run(ctx context.Context, c transport.Command) error {
	name, err := w.running(ctx)
	if err != nil {
		return err
	}

	s := w.set
	out := transport.NewOutcome(w.pod, c.Stderr)
	code, err := s.container(name, manager).Agent(ctx, w.program(), c, out)
	switch {
	case err == nil && code == 0:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil && code != pod.Killed && w.runs(ctx):
		return w.withHint(out.Err(code))
	case err == nil:
		return fmt.Errorf("%s: %w: its work pod was deleted, or ran out of memory", w.pod, transport.ErrConnection)
	case apierrors.IsNotFound(err):
		return fmt.Errorf("%s: %w: %w", w.pod, transport.ErrConnection, err)
	}
	return fmt.Errorf("%s: %w", w.pod, s.explain("create pods/exec", err))
}

// withHint replaces the hint of a failed command if a work pod needs another fix than a node.
func (w *WorkPod) withHint(err error) error {
	switch {
	case errors.Is(err, etcdclient.ErrDenied):
		return hint.New(err, credentials)
	case errors.Is(err, transport.ErrProtocol) && w.program() == Program:
		return hint.New(err, "the image %s contains another release. Give an image of this release: --image IMAGE", w.set.options.Image)
	}
	return err
}

func (s *Set) container(podName, name string) pod.Container {
	return pod.Container{Kube: s.kube, Config: s.config, Namespace: s.Namespace, Pod: podName, Name: name}
}

// runs reports whether the work pod still runs, or whether that is not known.
func (w *WorkPod) runs(ctx context.Context) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.name != "" && !errors.Is(w.state(ctx), errEnded)
}

// Leave implements transport.Node. No job outlives the workstation, which keeps the journal.
func (w *WorkPod) Leave(context.Context, transport.Job) error { return errors.ErrUnsupported }

// Close implements transport.Node. It deletes the work pod.
func (w *WorkPod) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.delete()
}

func (w *WorkPod) delete() error {
	name := w.name
	w.name = ""
	if name == "" {
		return nil
	}
	return w.set.deletePod(context.Background(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}})
}

// deletePod deletes a pod with its grace period, so that it only disappears when its kubelet has stopped it.
func (s *Set) deletePod(ctx context.Context, p *corev1.Pod) error {
	var o metav1.DeleteOptions
	if p.UID != "" {
		o.Preconditions = metav1.NewUIDPreconditions(string(p.UID))
	}
	err := s.kube.CoreV1().Pods(s.Namespace).Delete(ctx, p.Name, o)
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return s.explain("delete pods", err)
}

// DeleteWorkPods deletes the work pods of all workstations. If onlyEnded is set, it keeps those that may be in use.
func (s *Set) DeleteWorkPods(ctx context.Context, onlyEnded bool) error {
	list, err := s.kube.CoreV1().Pods(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: Label + "=" + s.Name})
	if err != nil {
		return s.explain("list pods", err)
	}
	var errs []error
	for i, p := range list.Items {
		ended := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		if len(p.OwnerReferences) == 0 && (ended || !onlyEnded) {
			errs = append(errs, s.deletePod(ctx, &list.Items[i]))
		}
	}
	return errors.Join(errs...)
}
