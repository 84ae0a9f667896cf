package nodefix

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// planManifest writes a component's manifest if it is missing or cannot be parsed.
func planManifest(ctx context.Context, n *Node, a decision.RestoreManifest) (*Plan, error) {
	component := a.Component
	if !slices.Contains(nodesetup.Components(), component) {
		return nil, refuse("%q is not a component of the control plane", component)
	}
	if err := n.Manifests.Err; err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if _, _, err := n.Component(component); err == nil || errors.Is(err, staticpod.ErrSeveral) {
		return nil, refuse("%s has a manifest", component)
	}

	file := staticpod.File{Name: component + ".yaml", Path: filepath.Join(n.Manifests.Path, component+".yaml")}
	if n.Manifests.Folder != nil && n.file(file.Name).Manifest != nil {
		return nil, refuse("%s contains another pod", file.Path)
	}

	search := n.newSearch(ctx, component, file.Path)
	if err := n.checkDisks(ctx, search.files...); err != nil {
		return nil, err
	}
	found, err := search.find(ctx)
	if err != nil {
		return nil, hint.Default(err, "copy the manifest from a backup of this node to %s", file.Path)
	}
	file.Manifest = found.Manifest

	compared := search.compare(found)
	p := &Plan{Does: "write " + file.Path + " " + found.source, Effect: n.touching(component).with(file.Path)}
	p.Weakens = compared.weakens
	p.Lines = append(compared.words(), compared.settings...)
	for _, v := range found.Pod.Volumes {
		p.Lines = append(p.Lines, "volume "+v.HostPath)
	}
	if info, err := os.Stat(n.Manifests.Path); err == nil { // the last change of the directory is the latest possible time
		p.State = "without a manifest at least"
		p.Since = info.ModTime()
	}

	p.Do = func(ctx context.Context, keep string) error {
		if err := errors.Join(keepFiles(keep, file.Path), os.MkdirAll(n.Manifests.Path, 0o755)); err != nil {
			return err
		}
		write := func() error { return noderun.WriteManifest(file.Path, found.Bytes()) }
		if n.IsRunning(component) { // the kubelet has not ended the old pod, and may keep it
			return write()
		}
		return noderun.EditPod(ctx, n.Facts, component, file, write)
	}
	return p, nil
}
