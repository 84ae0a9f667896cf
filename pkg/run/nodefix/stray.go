package nodefix

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// planStray moves a file out of the manifest directory if it is not a pod, or if the file with kubeadm's name has the same pod.
func planStray(ctx context.Context, n *Node, a decision.MoveStray) (*Plan, error) {
	name := a.File
	at := slices.IndexFunc(n.Manifests.Findings, func(f staticpod.Finding) bool { return f.File == name && f.IsMovable() })
	if at < 0 {
		return nil, refuse("%q is not a stray file in %s", name, n.Manifests.Path)
	}
	if by := n.Manifests.Findings[at].NamedBy; by != "" {
		return nil, hint.New(refuse("%s needs %s", by, name), "keep one regular file for each pod: ls -la %s", hint.Path(n.Manifests.Path))
	}
	stray := n.file(name)
	kept := n.file(n.Manifests.Findings[at].Other)

	remove := func(keep string) error {
		if err := keepFiles(keep, stray.Path); err != nil {
			return err
		}
		if err := os.Remove(stray.Path); err != nil {
			return err
		}
		return durable.FS{}.SyncDir(n.Manifests.Path)
	}
	p := &Plan{Does: "move " + stray.Path + " out of the manifest directory", State: "there", Since: stray.Changed, Effect: changing(stray.Path)}
	p.Do = func(_ context.Context, keep string) error { return remove(keep) }
	if kept.Manifest == nil || !slices.Contains(nodesetup.Components(), kept.Manifest.Pod.Name) {
		return p, nil
	}

	component := kept.Manifest.Pod.Name
	before, err := stray.Manifest.Program(component)
	if err != nil {
		return nil, err
	}
	after, err := kept.Manifest.Program(component)
	if err != nil {
		return nil, err
	}
	if component == nodesetup.EtcdComponent {
		if err := n.checkDisks(ctx, stray, kept); err != nil {
			return nil, err
		}
		if p.Loses, err = n.checkRemaining(ctx, node.EtcdOf(stray), node.EtcdOf(kept)); err != nil {
			return nil, errWrongFile(kept, stray, err)
		}
	}

	if !n.Manifests.Findings[at].Idle {
		g := n.newGuard(component, n.Mirror(ctx, n.Host, component)).replacing(stray)
		g.working = append(g.working, g.written...) // the kubelet may run the stray file
		if err := g.checkUnchanged(ctx, kept.Manifest); err != nil {
			return nil, errWrongFile(kept, stray, err)
		}
		p.Weakens = g.dropsSafeguards(kept.Manifest)
	}

	p.Does += ", which restarts " + component + " from " + kept.Name
	p.Programs = n.touching(component).Programs
	p.Lines = difference(settings(stray.Manifest, *before), settings(kept.Manifest, *after))
	p.Do = func(ctx context.Context, keep string) error {
		return noderun.EditPod(ctx, n.Facts, component, kept, func() error { return remove(keep) })
	}
	return p, nil
}

// errWrongFile returns the refusal to move a stray file, because the manifest that would remain has a problem.
func errWrongFile(kept, stray staticpod.File, problem error) error {
	return hint.New(fmt.Errorf("%w: %s: %w", ErrRefused, kept.Path, problem),
		"move the wrong file out of the directory; to compare them: diff %s %s", hint.Path(kept.Path), hint.Path(stray.Path))
}

// file returns a file in the manifest directory, or the zero value.
func (n *Node) file(name string) staticpod.File {
	for _, f := range n.Manifests.Folder.Files {
		if f.Name == name {
			return f
		}
	}
	return staticpod.File{}
}

// checkRemaining returns an error unless the etcd that remains has its data. It may name another directory than the stray one
// only in a cluster of one member: its user has then restored a snapshot by hand, and the copy has kept that from taking effect.
// loses describes the writes that its data lacks.
func (n *Node) checkRemaining(ctx context.Context, stray, kept node.Etcd) (loses string, err error) {
	data, err := n.dataOf(ctx, kept)
	if err != nil {
		return "", err
	}
	if kept.ForceNewCluster && len(data.Members) > 1 {
		return "", fmt.Errorf("its --force-new-cluster would remove %d members", len(data.Members)-1)
	}

	old, err := n.dataOf(ctx, stray)
	otherData := err == nil && old.Name != data.Name
	if otherData && (len(old.Members) > 1 || len(data.Members) > 1) {
		return "", fmt.Errorf("it names %s, and the other file names the data of a member in %s", data.Name, old.Name)
	}
	return n.laterWrites(data, old), nil
}

// dataOf reads the data that an etcd would serve. It returns an error if that etcd cannot continue it.
func (n *Node) dataOf(ctx context.Context, e node.Etcd) (evidence.Source, error) {
	for _, err := range []error{e.Err, e.FlagsErr, e.StorageErr} {
		if err != nil {
			return evidence.Source{}, err
		}
	}

	var wal string
	if e.Storage.WAL != nil {
		wal = e.Storage.WAL.HostPath()
	}
	data, err := n.readData(ctx, e.Storage.Data.HostPath(), wal)
	if err != nil {
		return data, err
	}
	if err := checkMember(e, data); err != nil {
		return data, err
	}

	have := notation.MinorVersion(e.Version)
	want := node.VersionOfData(ctx, n.Host.Path(data.Name))
	if have != "" && want != "" && have != want {
		return data, fmt.Errorf("it has etcd %s, and the data is from etcd %s", have, want)
	}
	return data, nil
}
