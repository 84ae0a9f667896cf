package cri_test

import (
	"strings"
	"testing"

	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// TestLargeAnswer checks that a list of pods above the limit is an error, and not an empty list.
func TestLargeAnswer(t *testing.T) {
	t.Parallel()
	for size, accepted := range map[int]bool{15 << 20: true, 16 << 20: false} {
		pod := &runtime.PodSandbox{Id: "a", Annotations: map[string]string{"large": strings.Repeat("x", size)}}
		if _, err := serve(t, &server{sandboxes: []*runtime.PodSandbox{pod}}).Pods(t.Context(), cri.Filter{}); (err == nil) != accepted {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
