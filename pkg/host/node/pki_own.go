package node

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// ReadPKI returns the files of Facts.PKI and their Facts.PKIDigest. It only reads files, so it works in a container that
// has the node's root directory at root.
//
// It returns an error if the API server's manifest names a missing file. A running API server still has the keys from that
// file, so a backup without it must not replace the last one.
func ReadPKI(ctx context.Context, root kubeadm.Node) (files []byte, digest string, err error) {
	l := newInspector(Config{Root: root.Read()})
	l.facts.Manifests = linkedManifests(l.node)
	l.services(ctx, &l.facts.Manifests)

	found, err := l.facts.backupFiles(l.node)
	if err != nil {
		return nil, "", err
	}
	server, err := l.facts.Manifests.component(nodesetup.APIServerComponent)
	if err != nil {
		return nil, "", err
	}

	setup := l.node.Setup()
	places := kubeadm.Places{Certificates: setup.Certificates, Manifests: setup.Manifests}
	missing, err := kubeadm.MissingFiles([]*staticpod.Manifest{server.Manifest}, places, l.node.Resolve)
	if err != nil {
		return nil, "", err
	}
	if len(missing) > 0 {
		return nil, "", fmt.Errorf("the API server's manifest names files that are missing: %s", notation.List(missing))
	}

	if digest, err = found.Digest(); err != nil {
		return nil, "", err
	}
	files, err = found.Tar()
	return files, digest, err
}

// linkedManifests reads the kubelet's manifest directory, also through an absolute symbolic link of the node.
func linkedManifests(n kubeadm.Node) Manifests {
	m := Manifests{Path: n.ManifestFolder()}
	if m.Folder, m.Err = n.ReadManifests(n.Resolve(n.Setup().Manifests)); m.Err != nil {
		return m
	}
	for i, file := range m.Folder.Files {
		m.Folder.Files[i].Path = filepath.Join(m.Path, file.Name)
	}
	return m
}
