package nodefiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// candidate is a manifest that can replace a missing one.
type candidate struct {
	*staticpod.Manifest
	source  string   // such as "from /root/etcd.yaml"
	dropped []string // flags of the mirror pod that nothing confirms
}

// RestoreManifest writes a component's manifest if it is missing or cannot be parsed.
func RestoreManifest(ctx context.Context, n Node, component string) (*Change, error) {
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

	found, err := n.findManifest(ctx, component)
	if err != nil {
		return nil, hint.Default(err, "copy the manifest from a backup of this node to %s", file.Path)
	}
	file.Manifest = found.Manifest
	c, err := found.Program(component)
	if err != nil {
		return nil, err
	}

	change := &Change{Does: "write " + file.Path + " " + found.source, Lines: append([]string{"image " + c.Image}, flagWords(*c)...)}
	change.Restarts = true
	for _, v := range found.Pod.Volumes {
		change.Lines = append(change.Lines, "volume "+v.HostPath)
	}
	for _, word := range found.dropped {
		change.Lines = append(change.Lines, "without "+word+", which only the mirror pod has")
	}
	if info, err := os.Stat(n.Manifests.Path); err == nil { // the last change of the directory is the latest possible time
		change.State = "without a manifest at least"
		change.Since = info.ModTime()
	}

	change.Do = func(ctx context.Context, keep string) error {
		if err := errors.Join(keepFiles(keep, file.Path), os.MkdirAll(n.Manifests.Path, 0o755)); err != nil {
			return err
		}
		write := func() error { return noderun.WriteManifest(file.Path, found.Bytes()) }
		if n.IsRunning(component) { // the kubelet has not ended the old pod, and may keep it
			return write()
		}
		return noderun.EditPod(ctx, n.Facts, component, file, write)
	}
	return change, nil
}

// flagWords returns the words of a container without its program.
func flagWords(c staticpod.Container) []string {
	words := c.Words()
	if len(words) > 0 && !strings.HasPrefix(words[0], "-") {
		return words[1:]
	}
	return words
}

// findManifest returns the first of these that fits the node:
//
//  1. A copy with the image and the flags of the mirror pod. It also has the volumes, probes and limits.
//  2. A new manifest with that image and these flags. Other copies are older than the mirror pod, or have never worked.
//  3. The copy that was moved or changed last.
//  4. A new manifest from kubeadm-config. That has no version of etcd, so it is only for the other components.
func (n Node) findManifest(ctx context.Context, component string) (candidate, error) {
	files := n.copies(ctx, component)
	mirror, dropped, unusable := n.checkedMirror(ctx, component, files)

	var copies []candidate
	var reasons []string
	for _, c := range files {
		fitted, err := n.fit(ctx, c.Manifest, component, mirror)
		if err != nil {
			reasons = append(reasons, fmt.Sprintf("%s: %v", c.Path, err))
			continue
		}

		found := candidate{Manifest: fitted, source: "from the copy " + c.Path}
		if matches(c.Manifest, component, mirror) {
			found.dropped = dropped
			return found, nil
		}
		copies = append(copies, found)
	}
	if len(files) == 0 {
		reasons = append(reasons, "the node has no copy that only root can write")
	}

	if mirror != nil {
		m, err := n.fromMirror(ctx, component, mirror)
		if err == nil {
			return candidate{m, "with the image and the flags of its mirror pod", dropped}, nil
		}
		unusable = err
	}
	reasons = append(reasons, fmt.Sprintf("its mirror pod: %v", unusable))
	if len(copies) > 0 {
		return copies[0], nil
	}

	if errors.Is(unusable, errNoMirror) && component != nodesetup.EtcdComponent {
		m, err := n.fromConfig(ctx, component)
		if err == nil {
			return candidate{Manifest: m, source: "from kubeadm-config, without later edits"}, nil
		}
		reasons = append(reasons, err.Error())
	}
	return candidate{}, refuse("no manifest of %s fits this node: %s", component, strings.Join(reasons[max(0, len(reasons)-maxReasons):], "; "))
}

// maxReasons limits the copies that an error names. Each upgrade leaves one.
const maxReasons = 4

func matches(m *staticpod.Manifest, component string, mirror *kubeadm.Mirror) bool {
	c, err := m.Program(component)
	return err == nil && mirror != nil && c.Image == mirror.Image && slices.Equal(c.Words(), mirror.Words)
}
