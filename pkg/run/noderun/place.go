package noderun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// ErrSwap is returned if the directories cannot exchange their names.
var ErrSwap = errors.New("the directories cannot be exchanged")

// NewPart returns the part of a plan for the node with these facts. If mode is "", NewPart chooses the mode
// with which a later upgrade keeps the new data directory. It derives that from the files of the node and
// from noted, the facts about kubeadm's configuration.
func NewPart(ctx context.Context, facts *node.Facts, mode Mode, id string, noted Configured) (Part, error) {
	p := Part{
		Member: facts.Etcd.Name, Mode: mode,
		Folder: facts.Manifests.Path,
		Served: Served{Etcd: preflight.EtcdServes(facts), API: preflight.APIServes(ctx, facts, kubeadm.Node{})},
	}

	if err := facts.Managed(); err != nil {
		return Part{}, err
	}
	if facts.Manifests.Err != nil {
		return Part{}, facts.Manifests.Err
	}

	role := facts.Role()
	if !role.Etcd {
		p.Member = facts.Hostname
		p.Mode = ""
	}

	for _, name := range nodesetup.Components() {
		etcdElsewhere := name == controlplane.Etcd && !role.Etcd
		clientElsewhere := name != controlplane.Etcd && !role.APIServer
		if etcdElsewhere || clientElsewhere {
			continue
		}

		f, service, err := facts.Component(name)
		if nodesetup.IsOptional(name) && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return Part{}, err
		}

		m := Manifest{Component: name, File: f.Name}
		if pod := f.Manifest.Pod; service {
			m.SHA256 = argsDigest(f.Manifest)
		} else {
			m.Container = otherName(f.Manifest, name)
			m.Namespace = pod.Namespace
			m.Pod = pod.Name
			m.SHA256 = Digest(f.Manifest.Bytes())
		}
		p.Manifests = append(p.Manifests, m)
	}

	if role.Etcd {
		if err := p.place(ctx, facts, id, noted); err != nil {
			return Part{}, err
		}
		p.FindForeign(facts, id)
	}

	p.noteStopped(ctx, facts)
	p.Parked = filepath.Join(nodesetup.ParkedDir(disk.ForRename(p.Folder)), id)
	return p, nil
}

// otherName returns the value of Manifest.Container.
func otherName(m *staticpod.Manifest, component string) string {
	if name := m.ContainerName(component); name != component {
		return name
	}
	return ""
}

// checkMounts returns an error if a directory is on a disk that is not mounted. Files that are written
// below its mount point would be hidden as soon as the disk is mounted.
func checkMounts(ctx context.Context, dirs ...string) error {
	if err := disk.CheckMounts(ctx, "", dirs...); err != nil {
		return fmt.Errorf("%w: %w", datadir.ErrNoPlace, err)
	}
	return nil
}

// place chooses the new directories and the mode.
func (p *Part) place(ctx context.Context, facts *node.Facts, id string, noted Configured) error {
	storage := facts.Etcd.Storage
	if facts.Etcd.StorageErr != nil {
		return facts.Etcd.StorageErr
	}

	by := facts.Etcd.Runner()
	switch {
	case !by.HasManifest() && p.Mode == ModeManifest:
		return hint.New(fmt.Errorf("%w in a static pod: %s runs it, and no manifest can name another directory", staticpod.ErrNoEtcd, by.Name()),
			"exchange the directories instead: --data-dir-mode=swap")
	case !by.HasManifest():
		p.Mode = ModeSwap
	case p.Mode == "":
		p.Mode = ModeManifest
		p.Why = cmp.Or(noted.sign(), facts.Etcd.Pinned(noted.DataDir), PathSign(facts))
		if p.Why != "" {
			p.Mode = ModeSwap
		}
	}

	p.OldData = storage.Data.HostPath()
	if storage.WAL != nil {
		p.OldWAL = storage.WAL.HostPath()
	}
	if err := checkMounts(ctx, p.OldData, p.OldWAL); err != nil {
		return err
	}

	if p.Mode == ModeSwap {
		return p.placeSwapped(id, facts.Setup.OrDefault().Installer)
	}

	volume, _, err := datadir.Beside(storage.Data.VolumePath, id)
	if err != nil {
		return err
	}
	p.NewData = path.Join(volume, storage.Data.Below)
	switch {
	case storage.WAL == nil:
	case storage.WAL.Volume == storage.Data.Volume:
		p.NewWAL = path.Join(volume, storage.WAL.Below)
	default:
		if volume, _, err = datadir.Beside(storage.WAL.VolumePath, id); err != nil {
			return err
		}
		p.NewWAL = path.Join(volume, storage.WAL.Below)
	}

	p.Edits, err = facts.Etcd.File.Manifest.Edits(storage, p.NewData, p.NewWAL)
	if err != nil && (errors.Is(err, staticpod.ErrBelow) || errors.Is(err, staticpod.ErrShared)) {
		return hint.New(err, "exchange the directories instead: --data-dir-mode=swap")
	}
	return err
}

// placeSwapped chooses the new directories for the mode swap. The new data directory may be inside the old
// one, if that is a mount point.
func (p *Part) placeSwapped(id string, installer *nodesetup.Installer) (err error) {
	p.NewData, _, err = datadir.Beside(p.OldData, id)
	if err != nil {
		return err
	}
	if p.OldWAL == "" {
		return nil
	}

	p.NewWAL, _, err = datadir.Beside(p.OldWAL, id)
	if err != nil {
		return err
	}
	if filepath.Dir(p.NewWAL) == p.OldWAL {
		return hint.New(fmt.Errorf("%w: %s, the WAL directory, is a mount point", ErrSwap, p.OldWAL), "%s", installer.NoSwap())
	}
	return nil
}
