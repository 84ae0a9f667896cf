package preflight

import (
	"context"
	"fmt"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/internal/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kubeadm"
)

// kubernetesVersion compares the version in the snapshot's kubeadm-config with the version of the API server. They
// differ if Kubernetes was upgraded after the snapshot was taken.
func (s *subject) kubernetesVersion(context.Context) []Finding {
	if s.Replaces { // the manifests are chosen for the snapshot
		return nil
	}
	if s.Version == "" {
		return skip("the snapshot does not show its version of Kubernetes")
	}
	file, err := s.apiServer()
	if err != nil {
		return skip("%w", err)
	}
	container, err := file.Manifest.Program("kube-apiserver")
	if err != nil {
		return skip("%w", err)
	}
	server, err := kubeadm.ImageVersion(container.Image)
	if err != nil {
		return skip("the version of the API server is not known: %w", err)
	}
	was, err := semver.NewVersion(strings.TrimPrefix(s.Version, "v"))
	if err != nil {
		return skip("the version of Kubernetes in the snapshot is %q", s.Version)
	}
	switch sameMinor := minorOf(was) == minorOf(server); {
	case was.LessThan(*server):
		return warn(hint.New(fmt.Errorf("the snapshot is from Kubernetes %s, before the upgrade of this API server to %s: the restore brings back the old objects, "+
			"but the control plane keeps the new version, and kubeadm-config no longer matches it", was, server),
			"to take the control plane back to %s, too, add this flag: --downgrade", was))
	case !sameMinor:
		return warn(hint.New(fmt.Errorf("the snapshot is from Kubernetes %s, and this API server has version %s: it may not be able to read all objects", was, server),
			"run the version of the snapshot: write it into the manifests of the control plane"))
	}
	return nil
}
