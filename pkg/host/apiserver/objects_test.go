package apiserver_test

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
)

// TestRemoveHelpers checks that only old helper pods are deleted, because newer ones may be in use. It is
// not an error if another client has already deleted a pod.
func TestRemoveHelpers(t *testing.T) {
	t.Parallel()
	begun := time.Date(2026, 11, 29, 12, 0, 0, 0, time.UTC)
	pod := func(name string, age time.Duration) corev1.Pod {
		return corev1.Pod{ObjectMeta: metav1.ObjectMeta{
			Namespace: "kube-system", Name: name, CreationTimestamp: metav1.NewTime(begun.Add(-age)),
		}}
	}
	ended, terminating := pod("ended", time.Hour), pod("terminating", time.Hour)
	ended.Status.Phase = corev1.PodFailed
	terminating.DeletionTimestamp = new(metav1.NewTime(begun))
	pods := map[string][]corev1.Pod{
		apiserver.Helpers: {pod("old", time.Hour), pod("used", time.Hour), pod("gone", time.Minute), pod("young", -time.Minute), ended, terminating},
		strings.Replace(apiserver.Helpers, "helper", "agent", 1): {pod("earlier-job", time.Hour), pod("this-job", -time.Minute)},
	}
	var mu sync.Mutex
	var deleted []string
	c := dial(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		name, isPod := strings.CutPrefix(r.URL.Path, "/api/v1/namespaces/kube-system/pods/")
		switch {
		case r.Method == http.MethodGet && r.URL.Path == "/api/v1/namespaces/kube-system/pods":
			answer(w, 200, corev1.PodList{
				TypeMeta: metav1.TypeMeta{Kind: "PodList", APIVersion: "v1"},
				Items:    pods[r.URL.Query().Get("labelSelector")],
			})
		case r.Method == http.MethodDelete && isPod && name != "gone":
			deleted = append(deleted, name)
			answer(w, 200, status(200, ""))
		default:
			refuse(w, 404, metav1.StatusReasonNotFound)
		}
	}))
	if err := c.RemoveHelpers(t.Context(), begun, map[string]bool{"used": true, "ended": true, "terminating": true}); err != nil {
		t.Error(err)
	}
	if !slices.Equal(deleted, []string{"old", "ended", "terminating", "earlier-job"}) {
		t.Errorf("deleted %q", deleted)
	}
}

// TestReplaceControllers checks that a lease is only deleted if it has not been renewed since then.
func TestReplaceControllers(t *testing.T) {
	t.Parallel()
	begun := time.Date(2026, 11, 29, 12, 0, 0, 0, time.UTC)
	var mu sync.Mutex
	var deleted []string
	c := dial(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		name := strings.TrimPrefix(r.URL.Path, "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/")
		if r.Method == http.MethodDelete {
			deleted = append(deleted, name)
			refuse(w, 409, metav1.StatusReasonConflict)
			return
		}
		renewed := metav1.NewMicroTime(begun.Add(map[string]time.Duration{"kube-controller-manager": -time.Second, "kube-scheduler": time.Second}[name]))
		answer(w, 200, coordinationv1.Lease{
			TypeMeta: metav1.TypeMeta{Kind: "Lease", APIVersion: "coordination.k8s.io/v1"}, ObjectMeta: metav1.ObjectMeta{Name: name, ResourceVersion: "7"},
			Spec: coordinationv1.LeaseSpec{RenewTime: &renewed},
		})
	}))
	for _, name := range nodesetup.Controllers() {
		if err := c.ReplaceLeader(t.Context(), nodesetup.DefaultElection(name), begun); err != nil {
			t.Error(err)
		}
	}
	if !slices.Equal(deleted, []string{"kube-controller-manager"}) {
		t.Errorf("deleted %q", deleted)
	}
}
