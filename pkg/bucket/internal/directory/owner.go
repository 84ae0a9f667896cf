package directory

import (
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

// giveToOwner gives a file or directory that root has just created to the owner of the bucket, who could otherwise not
// read it. It changes nothing outside the bucket, even through a symbolic link. It ignores errors, because many network
// file systems and containers do not let root change owners, and the object must be stored anyway.
func (d *directory) giveToOwner(path string) {
	if os.Geteuid() != 0 {
		return
	}

	info, err := os.Stat(d.path)
	if err != nil {
		return
	}
	uid, gid := durable.IDs(info)
	name, err := filepath.Rel(d.path, path)
	if err != nil || uid == 0 {
		return
	}

	root, err := os.OpenRoot(d.path)
	if err != nil {
		return
	}
	defer root.Close()
	_ = root.Lchown(name, uid, gid)
}
