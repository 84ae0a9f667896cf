package nodefix

import (
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

const userConfig = ".kube/config"

// userEdit is a change of the kubeconfig in a user's home directory. That user controls the directory, so no link is followed
// out of it.
type userEdit struct {
	home string
	edit func([]byte) ([]byte, error)
}

func (u userEdit) path() string { return filepath.Join(u.home, userConfig) }

// userEdits returns an edit for each kubeconfig that needs it. It only considers root and the login user, because the expiry
// of another user's certificate may be the intended end of access.
func (n *Node) userEdits(needs func([]byte) bool, edit func([]byte) ([]byte, error)) (all []userEdit) {
	login, _ := bounded.ReadFile("/proc/self/loginuid", bounded.File) // sudo does not change it; it names no user without a login
	for _, id := range []string{"0", strings.TrimSpace(string(login))} {
		account, err := user.LookupId(id)
		if err != nil {
			continue
		}

		u := userEdit{n.Host.Path(account.HomeDir), edit}
		known := slices.ContainsFunc(all, func(other userEdit) bool { return other.home == u.home })
		if text, err := u.read(); err == nil && !known && needs(text) {
			all = append(all, u)
		}
	}
	return all
}

func (u userEdit) read() ([]byte, error) {
	file, err := os.OpenInRoot(u.home, userConfig)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return bounded.Read(file, bounded.File)
}

// update replaces the file in one step.
func (u userEdit) update(keep string) error {
	text, err := u.read()
	if err != nil {
		return err
	}
	if err := keepText(keep, u.path(), text); err != nil {
		return err
	}
	if text, err = u.edit(text); err != nil {
		return err
	}

	home, err := os.OpenRoot(u.home)
	if err != nil {
		return err
	}
	defer home.Close()
	info, err := home.Stat(userConfig)
	if err != nil {
		return err
	}

	const part = userConfig + ".part"
	if err := home.RemoveAll(part); err != nil {
		return err
	}
	file, err := home.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	if err := errors.Join(err, file.Chown(durable.IDs(info)), file.Sync(), file.Close()); err != nil {
		return err
	}
	return home.Rename(part, userConfig)
}
