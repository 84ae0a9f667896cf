package kubediff

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

func removing(keys ...string) *RestoreSummary {
	var c RestoreCounter
	for _, key := range keys {
		path := kubeobject.NewLayout("/registry").Path("/registry/" + key)
		c.Add(Change{Op: Remove, Path: path, Noise: IsNoise(path)})
	}
	return c.Summary()
}

func TestSummaryNamesWhatUsersCreate(t *testing.T) {
	t.Parallel()
	got := removing("configmaps/shop/kube-root-ca.crt", "events/shop/e", "namespaces/shop", "pods/shop/web-1", "pods/shop/web-2",
		"secrets/shop/key", "storageclasses/fast").Removed
	if want := []string{"secrets/shop/key", "storageclasses/fast", "configmaps/shop/kube-root-ca.crt"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestOnlyRequestsAreRoutine(t *testing.T) {
	t.Parallel()
	s := removing("certificatesigningrequests/csr-1", "persistentvolumes/data")
	left := s.Routine.Warnings(s.Warnings, false)
	if len(s.Warnings) != 2 || len(left) != 1 || !strings.Contains(left[0], "PersistentVolume") {
		t.Errorf("of %q, the user is shown %q", s.Warnings, left)
	}
}
