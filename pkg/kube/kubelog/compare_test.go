package kubelog_test

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubelog"
)

// TestManager checks which manager is returned for a change, or none if it is not certain.
func TestManager(t *testing.T) {
	t.Parallel()
	made := time.Date(2026, 12, 20, 14, 32, 0, 0, time.UTC)
	entry := func(manager string, after time.Duration, fields string) metav1.ManagedFieldsEntry {
		return metav1.ManagedFieldsEntry{Manager: manager, Time: &metav1.Time{Time: made.Add(after)}, FieldsV1: metav1.NewFieldsV1(fields)}
	}
	const both, one = `{"f:spec":{"f:replicas":{},"f:template":{}}}`, `{"f:spec":{"f:template":{}}}`
	helm := []metav1.ManagedFieldsEntry{entry("helm", 0, both)}
	for name, tc := range map[string]struct {
		now  []metav1.ManagedFieldsEntry
		want string
	}{
		"another manager":            {[]metav1.ManagedFieldsEntry{entry("helm", 0, one), entry("kubectl-edit", time.Second, both)}, "kubectl-edit"},
		"the same manager again":     {[]metav1.ManagedFieldsEntry{entry("helm", time.Second, both)}, "helm"},
		"within the same second":     {helm, "helm"},
		"a manager without an entry": {[]metav1.ManagedFieldsEntry{entry("helm", 0, one)}, ""},
		"two at the same time":       {[]metav1.ManagedFieldsEntry{entry("a", time.Second, one), entry("b", time.Second, one)}, ""},
		"no managed fields":          {nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := kubelog.Manager(helm, tc.now, made.Add(time.Second)); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
