package nodesetup

import (
	"slices"
	"strings"
	"testing"
)

func TestRuntimeUnits(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ endpoint, installed, want string }{
		{"unix:///run/containerd/containerd.sock", "docker.service", "containerd.service"},
		{"unix:///var/run/cri-dockerd.sock", "docker.service cri-docker.service", "docker.service cri-docker.service"},
		{"unix:///var/run/cri-dockerd.sock", "docker.service cri-dockerd.service", "docker.service cri-dockerd.service"},
		{"unix:///var/run/cri-dockerd.sock", "", "cri-docker.service"},
	} {
		exists := func(service string) bool { return slices.Contains(strings.Fields(tc.installed), service) }
		if got := strings.Join(RuntimeUnits(tc.endpoint, exists), " "); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
