package downgrade

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// backupPrefix begins the names of the directories into which kubeadm upgrade moves the manifests that it replaces.
// The time of the upgrade follows.
const backupPrefix = "kubeadm-backup-manifests-"

func (n Node) backups() string { return filepath.Join(n.Dir, "tmp") }

// ownBackup returns a directory for manifests that the user provides. Its name comes after those of kubeadm.
func (n Node) ownBackup() string { return filepath.Join(n.backups(), backupPrefix+"old") }

// backup returns kubeadm's newest copy of a manifest that has the old version. Each upgrade has its own directory,
// which only contains the components that the upgrade has reached.
func (s *search) backup(_ context.Context, component string) (Manifest, error) {
	dirs, err := os.ReadDir(s.node.backups())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Manifest{}, err
	}

	none := fmt.Errorf("kubeadm has left none in %s", s.node.backups())
	for _, dir := range slices.Backward(dirs) {
		if !strings.HasPrefix(dir.Name(), backupPrefix) {
			continue
		}

		path := filepath.Join(s.node.backups(), dir.Name())
		folder, err := staticpod.Read(path)
		if err != nil {
			none = err
			continue
		}

		for _, file := range folder.Files {
			switch {
			case file.Name != component+".yaml":
			case file.Err != nil:
				none = fmt.Errorf("%s cannot be used: %w", file.Path, file.Err)
			case s.isOld(component, file.Manifest):
				return Manifest{Manifest: file.Manifest, Source: path}, nil
			}
		}
	}
	return Manifest{}, none
}
