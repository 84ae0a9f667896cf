package nodefix

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

var errUnchanged = errors.New("needs no change")

// editPod returns the plan that gives the container of a component's static pod other settings. The kubelet restarts the pod.
func (n *Node) editPod(component string, file staticpod.File, edited *staticpod.Manifest, does string) (*Plan, error) {
	before, err := file.Manifest.Program(component)
	if err != nil {
		return nil, err
	}
	after, err := edited.Program(component)
	if err != nil {
		return nil, err
	}

	p := &Plan{Does: does + ", which restarts " + component, State: "in this state", Since: file.Changed, Effect: n.touching(component).with(file.Path)}
	p.Lines = difference(settings(file.Manifest, *before), settings(edited, *after))
	if len(p.Lines) == 0 {
		return nil, fmt.Errorf("%w: %s %w", ErrRefused, file.Path, errUnchanged)
	}
	p.Do = func(ctx context.Context, keep string) error {
		if err := keepFiles(keep, file.Path); err != nil {
			return err
		}
		return noderun.EditPod(ctx, n.Facts, component, file, func() error { return noderun.WriteManifest(file.Path, edited.Bytes()) })
	}
	return p, nil
}

// editGuarded is like editPod for a change of flags, to which the rules of a guard apply.
func (g *guard) editGuarded(ctx context.Context, file staticpod.File, edited *staticpod.Manifest, does string) (*Plan, error) {
	edited, err := g.replacing(file).admit(ctx, edited)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	p, err := g.editPod(g.component, file, edited, does)
	if err != nil {
		return nil, err
	}
	p.Weakens = g.dropsSafeguards(edited)
	return p, nil
}

// settings returns the parts of a pod that actions change, one in each line.
func settings(m *staticpod.Manifest, c staticpod.Container) []string {
	lines := append([]string{"image " + c.Image}, c.Words()...)
	for _, v := range c.Env {
		lines = append(lines, "variable "+v.Name) // its value may be a secret
	}
	for _, mount := range c.Mounts {
		for _, v := range m.Pod.Volumes {
			if v.Name == mount.Volume {
				lines = append(lines, "volume "+v.HostPath+" at "+mount.Path)
			}
		}
	}
	return lines
}

// difference returns the lines that only one list has, with the signs of diff.
func difference(before, after []string) (lines []string) {
	for _, line := range before {
		if !slices.Contains(after, line) {
			lines = append(lines, "- "+line)
		}
	}
	for _, line := range after {
		if !slices.Contains(before, line) {
			lines = append(lines, "+ "+line)
		}
	}
	return lines
}

// unitGrace is how long the program of a unit has to end after SIGTERM.
const unitGrace = 10 * time.Second

// editUnit returns the plan that sets a flag in the files of a unit, or removes it if value is "".
func (n *Node) editUnit(ctx context.Context, component, unit, name, value string, restart bool) (*Plan, error) {
	files, err := service.EditFlag(ctx, n.Host, component, unit, name, value)
	if err != nil {
		return nil, err
	}
	systemd := &service.Systemd{Name: unit, Root: n.Host.Root}
	if len(files) == 0 && !systemd.NeedsReload(ctx) { // after an interruption, systemd would still use the old flag
		return nil, fmt.Errorf("%w: %s %w", ErrRefused, unit, errUnchanged)
	}
	paths := slices.Sorted(maps.Keys(files))

	p := &Plan{Does: "remove --" + name + " from " + unit}
	if value != "" {
		p = &Plan{Does: "set --" + name + " of " + unit, Lines: []string{"+ --" + name + "=" + value}}
	}
	if restart {
		p.Does += ", and restart it"
		p.Effect = n.touching(component)
	}
	p.Effect = p.with(unit)
	for _, path := range paths {
		p.Lines = append(p.Lines, "in "+path)
		p.Changes = append(p.Changes, path)
	}

	p.Do = func(ctx context.Context, keep string) error {
		if err := keepFiles(keep, paths...); err != nil {
			return err
		}
		if restart { // first, so that the old program does not keep running after an interruption
			if err := systemd.Stop(ctx, unitGrace); err != nil {
				return err
			}
		}
		for _, path := range paths {
			if err := replaceFile(path, files[path]); err != nil {
				return err
			}
		}
		if err := systemd.Reload(ctx); err != nil || !restart {
			return err
		}
		return systemd.Start(ctx)
	}
	return p, nil
}
