package cri_test

import (
	"testing"

	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The lists of cri-dockerd have times in whole seconds, and sandboxes of which only a checkpoint is left. Like those of
// CRI-O, they only have the IDs of images.
func TestPodsOfOtherRuntimes(t *testing.T) {
	t.Parallel()
	const image = "registry.k8s.io/etcd:3.7.0-0"
	etcd := container("c", "second", 0, runtime.ContainerState_CONTAINER_RUNNING)
	etcd.Image.UserSpecifiedImage = ""
	r := serve(t, &server{
		sandboxes: []*runtime.PodSandbox{
			sandbox("first", "etcd-cp1", 5e9, nil),
			sandbox("second", "etcd-cp1", 5e9, func(s *runtime.PodSandbox) { s.Metadata.Attempt = 1 }),
		},
		unfiltered: []*runtime.PodSandbox{{
			Id: "checkpoint", State: runtime.PodSandboxState_SANDBOX_NOTREADY,
			Metadata: &runtime.PodSandboxMetadata{Name: "etcd-cp1", Namespace: "kube-system"},
		}},
		containers: []*runtime.Container{etcd},
		status:     map[string]*runtime.ContainerStatus{"c": {State: etcd.GetState(), Image: &runtime.ImageSpec{Image: image}}},
	})

	pods, err := r.Pods(t.Context(), cri.Filter{})
	kit.Must(t, err)
	if len(pods) != 2 || pods[0].ID != "second" {
		t.Fatalf("got %+v", pods)
	}
	if got := pods[0].Containers[0].Image; got != image {
		t.Errorf("the image is %s", got)
	}
}
