package nodefix

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

// planOwner gives etcd's data to the user of its unit, and starts the unit.
func planOwner(ctx context.Context, n *Node, _ decision.GiveData) (*Plan, error) {
	unit, dir := n.Etcd.Unit, n.Report.Data.Path
	status, err := (&service.Systemd{Name: unit}).Status(ctx)
	switch {
	case err != nil:
		return nil, err
	case status.User == "":
		return nil, fmt.Errorf("%s sets no user", unit)
	case n.Report.Data.Assumed:
		return nil, errors.New("etcd's data directory is not known")
	}

	uid, gid, err := idsOf(status.User)
	if err != nil {
		return nil, err
	}
	p, err := n.planUnit(ctx, unit)
	if err != nil {
		return nil, err
	}

	start := p.Do
	p.Does = fmt.Sprintf("give the data in %s to the user %s, and %s", dir, status.User, p.Does)
	p.Effect = p.with(dir)
	p.Do = func(ctx context.Context, keep string) error {
		if err := giveData(dir, uid, gid, keep); err != nil {
			return err
		}
		return start(ctx, keep)
	}
	return p, nil
}

func idsOf(name string) (uid, gid int, err error) {
	account, err := user.Lookup(name)
	if err != nil {
		return 0, 0, err
	}
	if uid, err = strconv.Atoi(account.Uid); err != nil {
		return 0, 0, err
	}
	gid, err = strconv.Atoi(account.Gid)
	return uid, gid, err
}

// giveData changes the owner of a data directory and of etcd's files in it. It first lists the owners that change in keep.
func giveData(dir string, uid, gid int, keep string) error {
	root, err := os.OpenRoot(dir) // no link leads out of it
	if err != nil {
		return err
	}
	defer root.Close()

	names := []string{"."}
	collect := func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	}
	if err := fs.WalkDir(root.FS(), "member", collect); err != nil {
		return err
	}

	var foreign []string
	var owners []byte
	for _, name := range names {
		info, err := root.Lstat(name)
		if err != nil {
			return err
		}
		if oldUID, oldGID := durable.IDs(info); oldUID != uid || oldGID != gid {
			foreign = append(foreign, name)
			owners = fmt.Appendf(owners, "%d:%d %s\n", oldUID, oldGID, filepath.Join(dir, name))
		}
	}
	if len(foreign) == 0 {
		return nil
	}
	if err := (durable.FS{}).WriteFile(filepath.Join(keep, "owners"), owners); err != nil {
		return err
	}

	for _, name := range foreign {
		if err := root.Lchown(name, uid, gid); err != nil {
			return err
		}
	}
	return nil
}
