package node

import (
	"context"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// isDataDenied returns the value of Failure.DataDenied. It needs no log, which a unit may lack.
func (l *inspector) isDataDenied(ctx context.Context) bool {
	f := l.facts
	if !f.Etcd.Runner().BySystemd() || f.Data.Running || f.Data.Dir.Local == "" {
		return false
	}
	unit, err := (&service.Systemd{Name: f.Etcd.Unit, Root: l.node.Root}).Status(ctx)
	if err != nil {
		return false
	}
	account, err := user.Lookup(unit.User)
	if err != nil || account.Uid == "0" {
		return false
	}

	dir := f.Data.Dir.Local
	paths := []string{dir, filepath.Dir(datadir.SnapDir(dir)), datadir.SnapDir(dir), datadir.DBPath(dir), datadir.WALDir(dir)}
	return slices.ContainsFunc(paths, func(path string) bool { return onlyOtherWrites(path, account.Uid) })
}

// onlyOtherWrites reports whether only the owner of a file may write it, and that is not the user with this ID.
func onlyOtherWrites(path, uid string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	owner, _ := durable.IDs(info)
	return strconv.Itoa(owner) != uid && info.Mode().Perm()&0o022 == 0
}
