package pod

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/admissiontest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// serve gives every created pod a UID and, when it is read, a status.
func serve(kube *fake.Clientset, status corev1.PodStatus) {
	kube.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		p := a.(clienttesting.CreateAction).GetObject().(*corev1.Pod)
		p.UID, p.Status = types.UID("uid-of-"+p.Name), status
		return false, nil, nil
	})
}

func running() corev1.PodStatus {
	return corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{{Name: ourName, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}}
}

func waiting(reason, message string) corev1.PodStatus {
	return corev1.PodStatus{Phase: corev1.PodPending, ContainerStatuses: []corev1.ContainerStatus{{Name: ourName, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}}}}
}

// If another pod has the same name, another name is tried, and the existing pod is not changed.
func TestCollision(t *testing.T) {
	t.Parallel()
	hostile := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "etcd-restore-taken", UID: "hostile"}, Status: running()}
	c, kube := cluster(hostile)
	next := []string{"etcd-restore-taken", "etcd-restore-taken", "etcd-restore-free"}
	c.name = func() (name string) { name, next = next[0], next[1:]; return name }
	serve(kube, running())
	p, err := c.start(t.Context(), Target{Name: "cp1", Image: "i"}, Options{})
	kit.Must(t, err)
	if p.Name != "etcd-restore-free" || p.Spec.NodeName != "cp1" {
		t.Errorf("%s on %s", p.Name, p.Spec.NodeName)
	}
	kit.Must(t, c.delete(p.Name, p.UID))
	if list, err := kube.CoreV1().Pods(namespace).List(t.Context(), metav1.ListOptions{}); err != nil || len(list.Items) != 1 || list.Items[0].UID != "hostile" {
		t.Errorf("%+v, %v", list, err)
	}
}

// If all names are taken there is an error, and no endless loop.
func TestAllNamesTaken(t *testing.T) {
	t.Parallel()
	c, kube := cluster(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "etcd-restore-taken"}})
	c.name = func() string { return "etcd-restore-taken" }
	serve(kube, running())
	if _, err := c.start(t.Context(), Target{Name: "cp1", Image: "i"}, Options{}); !apierrors.IsAlreadyExists(err) {
		t.Error(err)
	}
}

// A pod with the name of the helper pod but another UID is not used.
func TestReplaced(t *testing.T) {
	t.Parallel()
	c, _ := cluster(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "etcd-restore-x", UID: "other"}, Status: running()})
	if _, err := c.get(t.Context(), "etcd-restore-x", "ours"); !errors.Is(err, errGone) || !strings.Contains(err.Error(), "another pod") {
		t.Error(err)
	}
}

func TestNotStarted(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		status     corev1.PodStatus
		is         error
		text, hint string
	}{
		"no image":   {waiting("ErrImageNeverPull", "Container image \"i\" is not present with pull policy of Never"), ErrImage, "not present", "--helper-image"},
		"no cat":     {waiting("RunContainerError", `exec: "cat": executable file not found in $PATH`), ErrImage, "not found", "--helper-image"},
		"runtime":    {waiting("CreateContainerError", "no such luck"), ErrNotStarted, "no such luck", "--ssh"},
		"evicted":    {corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted", Message: "disk"}, ErrNotStarted, "Evicted disk", ""},
		"no kubelet": {corev1.PodStatus{Phase: corev1.PodPending}, ErrNotStarted, "has not reacted", "describe node cp1"},
		"for a bit":  {waiting("ContainerCreating", ""), ErrNotStarted, "ContainerCreating", "describe node cp1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, kube := cluster()
			serve(kube, tc.status)
			_, err := c.start(t.Context(), Target{Name: "cp1", Image: "i"}, Options{StartTimeout: time.Second})
			if !errors.Is(err, tc.is) || !strings.Contains(err.Error(), tc.text) || !strings.Contains(hint.Of(err), tc.hint) {
				t.Errorf("%v (%s)", err, hint.Of(err))
			}
			if list, err := kube.CoreV1().Pods(namespace).List(t.Context(), metav1.ListOptions{}); err != nil || len(list.Items) != 0 {
				t.Errorf("left: %+v, %v", list.Items, err)
			}
		})
	}
}

// After a restore, a kubelet may see a new pod two minutes late. Only a node that is ready gets that time.
func TestLateKubelet(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		ready                   corev1.ConditionStatus
		timeout, startsIn, took time.Duration
		is                      error
	}{
		"late":                {corev1.ConditionTrue, 0, 125 * time.Second, 125 * time.Second, nil},
		"never":               {corev1.ConditionTrue, 0, time.Hour, 150 * time.Second, ErrNotStarted},
		"the node is off":     {corev1.ConditionUnknown, 0, time.Hour, time.Minute, ErrNotStarted},
		"the node is unready": {corev1.ConditionFalse, 0, time.Hour, time.Minute, ErrNotStarted},
		"the caller's limit":  {corev1.ConditionTrue, 30 * time.Second, time.Minute, 30 * time.Second, ErrNotStarted},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c, kube := cluster(nodeIn("cp0", corev1.ConditionTrue), nodeIn("cp1", tc.ready))
				began := time.Now()
				kube.PrependReactor("get", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
					return time.Since(began) >= tc.startsIn, &corev1.Pod{Status: running()}, nil
				})
				_, err := c.start(t.Context(), Target{Name: "cp1", Image: "i"}, Options{StartTimeout: tc.timeout})
				if took := time.Since(began); !errors.Is(err, tc.is) || took != tc.took {
					t.Errorf("got %v after %s, want %v after %s", err, took, tc.is, tc.took)
				}
				if err != nil && !strings.Contains(err.Error(), "within "+tc.took.String()) {
					t.Errorf("the error does not name the time: %v", err)
				}
			})
		})
	}
}

// nodeIn returns a node whose condition Ready has that status.
func nodeIn(name string, ready corev1.ConditionStatus) *corev1.Node {
	conditions := []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Conditions: conditions}}
}

func TestRefused(t *testing.T) {
	t.Parallel()
	pods := schema.GroupResource{Resource: "pods"}
	for name, tc := range map[string]struct {
		answer     error
		is         error
		text, hint string
	}{
		"RBAC":        {apierrors.NewForbidden(pods, "", errors.New(`User "eve" cannot create resource "pods" in API group "" in the namespace "kube-system"`)), ErrForbidden, "create pods", "kubectl auth can-i create pods -n kube-system"},
		"PodSecurity": {apierrors.NewForbidden(pods, "x", errors.New(`violates PodSecurity "baseline:latest": hostPath volumes (volume "host-0")`)), ErrAdmission, "hostPath", "pod-security.kubernetes.io/enforce=privileged"},
		"webhook":     {apierrors.NewForbidden(pods, "x", errors.New(`admission webhook "policy.example" denied the request: no`)), ErrAdmission, "policy.example", "exempt"},
		"webhook without pods": {
			apierrors.NewInternalError(errors.New(`failed calling webhook "policy.example": failed to call webhook: Post "https://policy.acme.svc:443/v?timeout=5s": service "policy" not found`)),
			ErrAdmission, "policy.example", `kubectl patch validatingwebhookconfiguration policy --type=json -p '[{"op":"add","path":"/webhooks/1/failurePolicy","value":"Ignore"}]'`,
		},
		"unknown user": {apierrors.NewUnauthorized("Unauthorized"), ErrCredentials, "Unauthorized", "--kubeconfig"},
		"full":         {&apierrors.StatusError{ErrStatus: metav1.Status{Status: metav1.StatusFailure, Code: 500, Message: "etcdserver: mvcc: database space exceeded"}}, ErrFull, "is full", "defrag"},
		"no quorum":    {&apierrors.StatusError{ErrStatus: metav1.Status{Status: metav1.StatusFailure, Code: 500, Message: "etcdserver: request timed out"}}, transport.ErrConnection, "the API server answers, but its etcd does not", "status --ssh root@HOST"},
		"dead":         {errors.New("dial tcp 10.0.0.1:6443: connect: connection refused"), transport.ErrConnection, "refused", "--ssh"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, kube := cluster(&admissionv1.ValidatingWebhookConfiguration{
				ObjectMeta: metav1.ObjectMeta{Name: "policy"}, Webhooks: []admissionv1.ValidatingWebhook{{Name: "other.example"}, {Name: "policy.example"}},
			})
			kube.PrependReactor("create", "pods", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, tc.answer })
			_, err := c.start(t.Context(), Target{Name: "cp1", Image: "i"}, Options{})
			if !errors.Is(err, tc.is) || !strings.Contains(err.Error(), tc.text) || !strings.Contains(hint.Of(err), tc.hint) {
				t.Errorf("%v (%s)", err, hint.Of(err))
			}
		})
	}
}

// Sweep only deletes helper pods of other processes.
func TestSweep(t *testing.T) {
	t.Parallel()
	left := func(name string, labels map[string]string, owned bool) *corev1.Pod {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: labels}}
		if owned {
			p.OwnerReferences = []metav1.OwnerReference{{Kind: "Job", Name: "j"}}
		}
		return p
	}
	all := map[string]string{labelName: ourName, labelComponent: helper, labelInstance: "other"}
	own := map[string]string{labelName: ourName, labelComponent: helper, labelInstance: "test"}
	c, kube := cluster(left("etcd-restore-0123456789", all, false), left("etcd-restore-backup", all, false),
		left("etcd-restore-0123456788", all, true), left("etcd-restore-0123456787", nil, false), left("etcd-restore-0123456786", own, false))
	remove, err := c.Sweep(t.Context())
	kit.Must(t, err)
	swept, err := remove()
	kit.Must(t, err)
	list, err := kube.CoreV1().Pods(namespace).List(t.Context(), metav1.ListOptions{})
	if kit.Must(t, err); len(swept) != 1 || swept[0].Name != "etcd-restore-0123456789" || len(list.Items) != 4 {
		t.Errorf("%v, %d are left", swept, len(list.Items))
	}
}

// A helper pod that a restore has recreated is deleted when the next one is created.
func TestSweepDead(t *testing.T) {
	t.Parallel()
	dead := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "etcd-restore-0123456789", Labels: map[string]string{labelName: ourName, labelComponent: helper}},
		Status:     corev1.PodStatus{Phase: corev1.PodFailed},
	}
	alive := dead.DeepCopy()
	alive.Name, alive.Status = "etcd-restore-0123456788", running()
	c, kube := cluster(node("cp1"), component("etcd", "cp1", "/var/lib/etcd"), proxy(), dead, alive)
	_, err := c.Targets(t.Context(), Options{})
	kit.Must(t, err)
	if _, err := kube.CoreV1().Pods(namespace).Get(t.Context(), dead.Name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("the dead one: %v", err)
	}
	if _, err := kube.CoreV1().Pods(namespace).Get(t.Context(), alive.Name, metav1.GetOptions{}); err != nil {
		t.Errorf("the one alive: %v", err)
	}
}

// A helper pod works however admission has changed it. If it cannot get its image, the hint names a way that works.
func TestAdmitted(t *testing.T) {
	t.Parallel()
	for name, change := range admissiontest.Changes() {
		start := func(status corev1.PodStatus) error {
			c, kube := cluster()
			kube.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
				change(a.(clienttesting.CreateAction).GetObject().(*corev1.Pod))
				return false, nil, nil
			})
			serve(kube, status) // runs first
			_, err := c.start(t.Context(), Target{Name: "cp1", Image: "i"}, Options{StartTimeout: time.Second})
			return err
		}
		if err := start(running()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		want := "--helper-image"
		if name == "AlwaysPullImages" {
			want = "--ssh"
		}
		if err := start(waiting("ErrImagePull", "refused")); !errors.Is(err, ErrImage) || !strings.Contains(hint.Of(err), want) {
			t.Errorf("%s: %v (%s)", name, err, hint.Of(err))
		}
	}
}
