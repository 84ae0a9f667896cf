package noderun

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// staticPods are static pods of this node. They are enabled while their manifests are in the kubelet's
// directory.
type staticPods struct {
	m    *Machine
	node *controlplane.Node
	all  []Manifest
	pods []controlplane.Pod // of all
}

func (s staticPods) Manifest() (staticpod.File, error) {
	found := s.all[0]
	text, err := s.original(found.File)
	var parsed *staticpod.Manifest
	if err == nil {
		parsed, err = staticpod.Parse(text)
	}
	if err != nil {
		return staticpod.File{}, fmt.Errorf("manifest of %s: %w", found.Component, err)
	}
	return staticpod.File{Name: found.File, Path: filepath.Join(s.m.Part.Folder, found.File), Manifest: parsed}, nil
}

func (s staticPods) original(file string) ([]byte, error) {
	for _, kept := range s.m.Run.State().Kept {
		if kept.Name == file {
			return s.m.Run.Read(kept)
		}
	}
	text, err := bounded.ReadFile(filepath.Join(s.m.Part.Folder, file), bounded.File)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = bounded.ReadFile(filepath.Join(s.m.Part.Parked, file), bounded.File)
	}
	return text, err
}

func (s staticPods) Keep(context.Context) error {
	for _, want := range s.all {
		kept, err := s.m.Run.Keep(want.File, filepath.Join(s.m.Part.Folder, want.File))
		if err != nil {
			return err
		}
		if kept.SHA256 != want.SHA256 {
			return changed(kept.Path)
		}
	}
	return nil
}

func (s staticPods) Unchanged(context.Context) error {
	for _, want := range s.all {
		text, err := bounded.ReadFile(filepath.Join(s.m.Part.Parked, want.File), bounded.File)
		if err != nil {
			return err
		}
		if Digest(text) != want.SHA256 {
			return changed(filepath.Join(s.m.Part.Folder, want.File))
		}
	}
	return nil
}

func (s staticPods) Enabled() (bool, error) { return s.node.Where(s.pods[0]) }

func (s staticPods) Disable(context.Context) error {
	if s.node != s.m.Old {
		return s.node.TakeOutOf(s.m.Old, s.pods[0])
	}
	return s.node.TakeOut(s.pods...)
}

// Enable enables the other pods even if it fails for one, so that all start once that one is repaired.
func (s staticPods) Enable(context.Context) (err error) {
	for _, p := range s.pods {
		err = errors.Join(err, s.node.PutIn(p))
	}
	return err
}

func (s staticPods) Start(ctx context.Context) error {
	return s.WithLog(ctx, s.node.Start(ctx, s.pods...))
}

func (s staticPods) WithLog(ctx context.Context, err error) error {
	return WithLogs(ctx, err, s.node, s.pods...)
}

func (s staticPods) Halt(ctx context.Context) error { return s.node.Halt(ctx, s.pods...) }

func (s staticPods) HaltDisabled(ctx context.Context) error { return s.node.HaltOut(ctx, s.pods...) }

func (s staticPods) Stopped(ctx context.Context) error { return s.node.Stopped(ctx, s.pods...) }

func (s staticPods) ProveStopped(ctx context.Context) error {
	return s.node.ProveStopped(ctx, s.pods...)
}

func (s staticPods) Crashed(ctx context.Context) error { return s.node.Crashed(ctx, s.pods[0]) }
