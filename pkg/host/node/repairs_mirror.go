package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Mirror returns the settings of a component's mirror pod, or nil if they are not known. It prefers the node's data, which also
// has earlier versions of the pod, to the answer of an etcd.
func (f *Facts) Mirror(ctx context.Context, host kubeadm.Node, component string) (mirror *kubeadm.Mirror) {
	err := f.peek(ctx, func(ctx context.Context, file *snapshot.File) (err error) {
		mirror, err = kubeadm.ReadMirror(ctx, file, component, f.NodeName())
		return err
	})
	if err == nil {
		return mirror
	}
	key, value := f.served(ctx, host, kubeadm.MirrorKey(component, f.NodeName()))
	return kubeadm.DecodeMirror(key, value, component)
}

// StoredConfig returns the ClusterConfiguration in kubeadm-config, or nil if it is not known.
func (f *Facts) StoredConfig(ctx context.Context, host kubeadm.Node) []byte {
	return f.Stored(ctx, host, kubeadm.StoredConfig())
}

// Stored returns an entry of a ConfigMap, from the running etcd or else from the node's data. It returns nil if it is not known.
func (f *Facts) Stored(ctx context.Context, host kubeadm.Node, entry kubeadm.StoredText) (text []byte) {
	if key, value := f.served(ctx, host, entry.Key); value != nil {
		return entry.Decode(key, value)
	}
	err := f.peek(ctx, func(ctx context.Context, file *snapshot.File) error {
		text = entry.Read(ctx, file)
		return nil
	})
	if err != nil {
		return nil
	}
	return text
}

// peek reads the node's database for at most checkTimeout.
func (f *Facts) peek(ctx context.Context, read func(context.Context, *snapshot.File) error) error {
	if !f.Role().Etcd || f.Data.Err != nil {
		return datadir.ErrNotDataDir
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return snapshot.Peek(ctx, datadir.DBPath(f.Data.Dir.Local), func(file *snapshot.File) error { return read(ctx, file) })
}

// served returns a key of Kubernetes with its value in the running etcd. The value is nil after any error.
func (f *Facts) served(ctx context.Context, host kubeadm.Node, below string) (key string, value []byte) {
	prefix, _ := f.Manifests.etcdPrefix() // "" without a manifest
	key = cmp.Or(prefix, standardPrefix) + below
	config, err := f.EtcdClient(host)
	if err != nil || f.Live.Err != nil {
		return key, nil
	}

	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	client, err := etcdclient.Dial(ctx, config)
	if err != nil {
		return key, nil
	}
	defer client.Close()
	value, _ = client.Value(ctx, f.Live.Endpoint, key, 0)
	return key, value
}

// decidedElsewhere contains the flags that choose data. Their earlier values are no evidence, because a restore by hand or a move
// of etcd changes them on purpose.
var decidedElsewhere = []string{"data-dir", "wal-dir", "force-new-cluster", "etcd-servers", "etcd-servers-overrides"}

// LastWorking returns the container of a component with the image and the flags of a mirror pod that was ready. differs is false
// if these are the current ones, or if they are from before a change of the address or the minor version. mirror may be nil.
func (f *Facts) LastWorking(component string, mirror *kubeadm.Mirror) (last staticpod.Container, differs bool) {
	file, _, err := f.Component(component)
	if err != nil || mirror == nil || !mirror.Ready {
		return last, false
	}
	now, err := file.Manifest.Program(component)
	if err != nil {
		return last, false
	}

	last = *now
	last.Image = mirror.Image
	last.Command, last.Args = mirror.Words, nil
	if flags, err := now.ProgramFlags(component); err == nil { // otherwise the mistake hides the flags
		for _, name := range decidedElsewhere {
			if flag, _ := flags.Get(name); flag.Value != "" || name == "force-new-cluster" {
				last = last.WithFlag(name, flag.Value)
			}
		}
	}
	last.Env = now.Env

	was := notation.MinorVersion(notation.VersionOfImage(last.Image))
	is := notation.MinorVersion(notation.VersionOfImage(now.Image))
	upgraded := component != nodesetup.EtcdComponent && notation.IsMinorBefore(was, is) && !slices.Contains(f.Runtime.Missing, now.Image)
	same := last.Image == now.Image && slices.Equal(slices.Sorted(slices.Values(last.Words())), slices.Sorted(slices.Values(now.Words())))
	foreign := ForeignAddress(last, component)
	moved := foreign != "" && foreign != ForeignAddress(*now, component)
	return last, !same && !upgraded && !moved
}

// VersionOfData returns the minor version of the etcd that has written a data directory, or "" if it is not known.
func VersionOfData(ctx context.Context, dir string) (version string) {
	err := snapshot.Peek(ctx, datadir.DBPath(dir), func(f *snapshot.File) error {
		facts, err := f.Facts()
		version = notation.VersionOfData(facts.ClusterVersion, facts.StorageVersion)
		return err
	})
	if err != nil {
		return ""
	}
	return version
}
