package preflight

import (
	"context"
	"fmt"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// kubernetesVersion compares the version in the snapshot's kubeadm-config with the version of the API server. They
// differ if Kubernetes was upgraded after the snapshot was taken.
func (s *subject) kubernetesVersion(ctx context.Context) []Finding {
	if s.Replaces { // the manifests are chosen for the snapshot
		return s.kubeletAccess()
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

	was := notation.ParseVersion(s.Version)
	if was == nil {
		return skip("the version of Kubernetes in the snapshot is %q", s.Version)
	}

	sameMinor := notation.MinorVersion(was) == notation.MinorVersion(server)
	switch {
	case was.LessThan(*server):
		return append(warn(hint.New(fmt.Errorf("the snapshot is from Kubernetes %s, before the upgrade of this API server to %s: the restore brings back the old objects, "+
			"but the control plane keeps the new version, and kubeadm-config no longer matches it", was, server),
			"to downgrade the control plane to %s, too, add this flag: --downgrade", was)), s.kubeletAccess()...)
	case !sameMinor:
		err := hint.New(fmt.Errorf("the snapshot is from Kubernetes %s, and this API server has version %s: it may not be able to read all objects", was, server),
			"use a snapshot from Kubernetes %s, or write version %s into the manifests of the control plane", notation.MinorVersion(server), was)
		if s.isBeingUpgradedTo(ctx, was) {
			return warn(err)
		}
		return bad(err)
	}
	return nil
}

// isBeingUpgradedTo reports whether the node's current data already has a minor version of Kubernetes in its kubeadm-config.
// An older API server then already uses such data, because kubeadm upgrades one node after the other.
func (s *subject) isBeingUpgradedTo(ctx context.Context, version *semver.Version) bool {
	var current *semver.Version
	err := snapshot.Peek(ctx, datadir.DBPath(s.Facts.Data.Dir.Local), func(f *snapshot.File) error {
		current = notation.ParseVersion(kubeadm.Version(kubeadm.StoredConfig().Read(ctx, f)))
		return nil
	})
	return err == nil && notation.MinorVersion(current) == notation.MinorVersion(version)
}

// kubeletAccess checks that the API server can still use the kubelets with a snapshot from before an upgrade. Since 1.36.1,
// and in late patch releases of earlier versions, kubeadm creates the certificate for them without a group. A binding then
// gives it its permissions, and older snapshots do not contain that binding.
func (s *subject) kubeletAccess() []Finding {
	was := notation.ParseVersion(s.Version)
	if was == nil || !was.LessThan(semver.Version{Major: 1, Minor: 36, Patch: 1}) {
		return nil
	}

	const name, binding = "apiserver-kubelet-client", "kubeadm:apiserver-kubelet-client"
	c, err := s.Node.ReadCertificate(kubeadm.Files{Name: name, Cert: s.Node.PKI(name + ".crt"), Key: s.Node.PKI(name + ".key"), CA: s.Node.PKI("ca.crt")})
	if err != nil { // a certificate in another place is not kubeadm's
		return nil
	}
	if len(c.Leaf.Subject.Organization) > 0 {
		return nil
	}

	return warn(hint.New(fmt.Errorf("the certificate %s needs the ClusterRoleBinding %s, which a snapshot from Kubernetes %s may lack: then kubectl logs and exec fail through this API server", name, binding, was),
		"after the restore, create it unless it exists: %s", hint.Kubectl("create clusterrolebinding %s --clusterrole=system:kubelet-api-admin --user=%s", binding, hint.Path(c.Leaf.Subject.CommonName))))
}
