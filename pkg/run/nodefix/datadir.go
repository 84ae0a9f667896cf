package nodefix

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// dataVolume is kubeadm's name of the volume with etcd's data.
const dataVolume = "etcd-data"

// planDataDir points etcd at its data: in a unit that names the path from before a restore, or in a manifest whose --data-dir is
// in no volume.
func planDataDir(ctx context.Context, n *Node, _ decision.SetDataDir) (*Plan, error) {
	switch {
	case n.Etcd.Err != nil:
		return nil, n.Etcd.Err
	case n.Etcd.FlagsErr != nil:
		return nil, n.Etcd.FlagsErr
	}
	if wal, _ := n.Etcd.Flags.Get("wal-dir"); wal.Value != "" { // all flags are known
		return nil, refuse("etcd has a --wal-dir")
	}
	if n.Etcd.Runner().BySystemd() {
		return n.repointUnit(ctx)
	}
	return n.repointPod(ctx)
}

// repointUnit returns the plan that gives etcd's unit the directory of the last restore or rejoin.
func (n *Node) repointUnit(ctx context.Context) (*Plan, error) {
	dir := n.Report.Data.MovedTo
	if dir == "" {
		return nil, refuse("it is not known where the current data of etcd is")
	}
	if err := disk.CheckMounts(ctx, n.Host.Root, dir); err != nil {
		return nil, err
	}
	data, err := n.readData(ctx, dir, "")
	if err == nil {
		err = checkMember(n.Etcd, data)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrRefused, n.Etcd.Unit, err)
	}

	unit, _ := service.NamedUnit(ctx, n.Host, nodesetup.EtcdComponent, n.Etcd.Unit) // the facts show that it runs etcd
	if isScript(n.Host.Path(unit.Program)) {                                        // its container would start without the data
		return nil, hint.New(refuse("%s may have to mount the directory", unit.Program), "set %s there, and in etcd's settings", dir)
	}
	return n.editUnit(ctx, nodesetup.EtcdComponent, n.Etcd.Unit, "data-dir", dir, true)
}

func isScript(program string) bool {
	file, err := os.Open(program)
	if err != nil {
		return false
	}
	defer file.Close()
	start := make([]byte, 2)
	_, _ = file.Read(start) // an empty file is not a script
	return bytes.Equal(start, []byte("#!"))
}

// repointPod returns the plan after which the flag, the mount and the volume in etcd's manifest name the same directory.
func (n *Node) repointPod(ctx context.Context) (*Plan, error) {
	file := n.Etcd.File
	c := *n.Etcd.Container
	mount := slices.IndexFunc(c.Mounts, func(m staticpod.Mount) bool { return m.Volume == dataVolume && m.SubPath == "" })
	volume := slices.IndexFunc(file.Manifest.Pod.Volumes, func(v staticpod.Volume) bool { return v.Name == dataVolume })
	if !errors.Is(n.Etcd.StorageErr, staticpod.ErrNotOnHost) || mount < 0 || volume < 0 {
		return nil, refuse("%s has no unused volume %s", file.Path, dataVolume)
	}

	flag, _ := n.Etcd.Flags.Get("data-dir") // all flags are known
	hostPath := file.Manifest.Pod.Volumes[volume].HostPath
	dirs := slices.Compact([]string{path.Clean(flag.Value), path.Clean(hostPath)})
	if err := disk.CheckMounts(ctx, n.Host.Root, dirs...); err != nil {
		return nil, err
	}
	dir, loses, err := n.chooseDir(ctx, dirs)
	if err != nil {
		return nil, hint.Default(err, "set the right directory as --data-dir, mountPath and hostPath in %s", file.Path)
	}

	c = c.WithFlag("data-dir", dir)
	c.Mounts = slices.Clone(c.Mounts)
	c.Mounts[mount].Path = dir
	edited, err := file.Manifest.WithContainer(c)
	if err != nil {
		return nil, err
	}
	if edited, err = edited.Apply(staticpod.Edit{Volume: dataVolume, From: hostPath, To: dir}); err != nil {
		return nil, err
	}
	if _, err := n.dataOf(ctx, node.EtcdOf(staticpod.File{Manifest: edited})); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrRefused, file.Path, err)
	}

	p, err := n.editPod(nodesetup.EtcdComponent, file, edited, "point "+file.Path+" at the data in "+dir)
	if err != nil {
		return nil, err
	}
	p.Loses = loses
	edit := p.Do
	p.Lines = append(p.Lines, "if etcd serves other data from inside its container, a snapshot of that is kept")
	p.Do = func(ctx context.Context, keep string) error {
		if err := n.saveServed(ctx, filepath.Join(keep, "container.db")); err != nil {
			return err
		}
		return edit(ctx, keep)
	}
	return p, nil
}

// chooseDir returns the directory that etcd should use, and the writes that it lacks.
func (n *Node) chooseDir(ctx context.Context, dirs []string) (dir, loses string, err error) {
	var all, usable []evidence.Source
	for _, dir := range dirs {
		data, err := n.readData(ctx, dir, "")
		data.Name = dir
		all = append(all, data)
		if err == nil && path.IsAbs(dir) {
			usable = append(usable, data)
		}
	}
	if len(usable) == 0 {
		return "", "", refuse("etcd has no current data in %s", strings.Join(dirs, " or "))
	}

	if dir, err = chooseData(usable); err != nil {
		return "", "", err
	}
	return dir, n.laterWrites(all[slices.Index(dirs, dir)], all...), nil
}

// chooseData chooses among one or two directories. It prefers a restored directory that has never served, because the user has
// begun to switch to it. It refuses if the old data has other members, which may still serve (I6).
func chooseData(usable []evidence.Source) (string, error) {
	if len(usable) == 1 {
		return usable[0].Name, nil
	}

	var restored []string
	for _, data := range usable {
		if len(data.Members) != 1 {
			return "", refuse("both %s and %s have data of etcd, and %s has %d members", usable[0].Name, usable[1].Name, data.Name, len(data.Members))
		}
		if datacopy.Unstarted(data.ConsistentIndex, 1) {
			restored = append(restored, data.Name)
		}
	}
	if len(restored) != 1 {
		return "", refuse("both %s and %s have data of etcd", usable[0].Name, usable[1].Name)
	}
	return restored[0], nil
}

// readData reads a data directory, unless a restore or rejoin has replaced it. wal is "" if the WAL is in dir.
func (n *Node) readData(ctx context.Context, dir, wal string) (evidence.Source, error) {
	if n.isReplaced(dir) {
		return evidence.Source{}, fmt.Errorf("the data in %s is from before a restore or rejoin", dir)
	}

	if wal != "" {
		wal = n.Host.Path(wal)
	}
	data, err := evidence.FromDataDir(ctx, n.Host.Path(dir), wal)
	if errors.Is(err, datadir.ErrInUse) {
		data, err = evidence.FromRunning(ctx, n.Host.Path(dir), wal)
	}
	if err != nil {
		return data, fmt.Errorf("etcd has no readable data in %s: %w", dir, err)
	}
	data.Name = dir
	return data, nil
}

// saveServed saves a snapshot of the node's etcd, if that serves.
func (n *Node) saveServed(ctx context.Context, file string) error {
	if n.Live.Err != nil || n.Live.Status.Leader == 0 {
		return nil
	}
	return n.withEtcd(ctx, func(client *etcdclient.Client, endpoint string) error {
		_, err := client.Save(ctx, endpoint, file, etcdclient.SaveOptions{AllowCorrupt: true})
		return err
	})
}
