package statefulset

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	clienttest "k8s.io/client-go/testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/settest"
)

// No work pod is created if it could not start, because it would hold the claim.
func TestWorkPodIsNotCreated(t *testing.T) {
	t.Parallel()
	type claim = corev1.PersistentVolumeClaim
	for name, tc := range map[string]struct {
		change func(*claim, *corev1.Pod)
		want   error
	}{
		"all well":                   {func(*claim, *corev1.Pod) {}, nil},
		"the claim is being deleted": {func(c *claim, _ *corev1.Pod) { c.DeletionTimestamp = new(metav1.Now()) }, ErrLayout},
		"the claim is for one pod":   {func(c *claim, _ *corev1.Pod) { c.Spec.AccessModes[0] = corev1.ReadWriteOncePod }, ErrLayout},
		"the kubelet is silent":      {func(_ *claim, p *corev1.Pod) { p.Status.Conditions[0].Status = corev1.ConditionFalse }, transport.ErrConnection},
	} {
		c := &claim{ObjectMeta: inApp("data-etcd-0")}
		c.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
		p := &corev1.Pod{ObjectMeta: inApp("etcd-0")}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}, {Type: corev1.ContainersReady, Status: corev1.ConditionTrue}}
		tc.change(c, p)
		kube := cluster(t, nil, c, p)
		s, err := open(t, kube)
		kit.Must(t, err)

		err = s.Members[0].create(t.Context())
		created := slices.ContainsFunc(kube.Actions(), func(a clienttest.Action) bool { return a.Matches("create", "pods") })
		if !errors.Is(err, tc.want) || created != (tc.want == nil) {
			t.Errorf("%s: created: %t: %v", name, created, err)
		}
	}
}

func runningWorkPod() *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: inApp("work")}
	p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: manager, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
	return p
}

// A work pod that will never run again is reported immediately, so that another one replaces it.
func TestWorkPodHasEnded(t *testing.T) {
	t.Parallel()
	exited := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}}
	for name, tc := range map[string]struct {
		change func(*corev1.Pod)
		want   error
	}{
		"running":       {func(*corev1.Pod) {}, nil},
		"gone":          {func(p *corev1.Pod) { p.Name = "other" }, errDeleted},
		"being deleted": {func(p *corev1.Pod) { p.DeletionTimestamp = new(metav1.Now()) }, errDeleted},
		"exited":        {func(p *corev1.Pod) { p.Status.ContainerStatuses[0].State = exited }, errEnded},
		"evicted":       {func(p *corev1.Pod) { p.Status = corev1.PodStatus{Phase: corev1.PodFailed} }, errEnded},
	} {
		p := runningWorkPod()
		tc.change(p)
		s, err := open(t, cluster(t, nil, p))
		kit.Must(t, err)
		w := s.Members[0]
		w.name = "work"
		if err := w.state(t.Context()); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

// exiting returns a running work pod in which each command ends with an exit code.
func exiting(t *testing.T, code int) *WorkPod {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/exec") {
			settest.ServeExec(w, r, func(stdin io.Reader, _, _ io.Writer) int {
				if r.FormValue("stdin") == "true" {
					bufio.NewScanner(stdin).Scan()
				}
				return code
			})
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(runningWorkPod()) // the client reports a failure
	}))
	t.Cleanup(server.Close)

	s, err := open(t, cluster(t, nil))
	kit.Must(t, err)
	s.config = &rest.Config{Host: server.URL}
	s.kube, err = kubernetes.NewForConfig(s.config)
	kit.Must(t, err)
	return &WorkPod{set: s, pod: "etcd-0", name: "work"}
}

// Each exit code except 0 is an error. A killed command counts as a lost connection, so that its caller repeats it.
func TestExitCodesInPods(t *testing.T) {
	t.Parallel()
	for _, code := range []int{0, 1, pod.Killed} {
		w := exiting(t, code)
		for name, err := range map[string]error{
			"a request":               w.Run(t.Context(), transport.Command{Args: []string{"node", "status"}}),
			"the copy of the program": w.script(t.Context(), nil, io.Discard),
		} {
			if (err == nil) != (code == 0) || errors.Is(err, transport.ErrConnection) != (code == pod.Killed) {
				t.Errorf("%s, exit code %d: got %v", name, code, err)
			}
		}
		if _, err := w.set.Archiver().exec(t.Context(), "archiver", node.ArchiverKeep); (err == nil) != (code == 0) {
			t.Errorf("the archiver, exit code %d: got %v", code, err)
		}
	}
}
