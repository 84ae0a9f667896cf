package noderebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// File is a file that a run copies to the machine, besides the data.
type File struct {
	Path string `json:"path"` // its path on the machine
	From string `json:"from"` // its path until the run has a copy
}

// maxFiles is the limit for a directory. A backup has fewer files, and the whole file system of a machine has more.
const maxFiles = 1000

// filesIn returns the files for a machine in a directory. That can be a copy of kubeadm's certificatesDir, a copy of a
// machine's root directory, or a directory with such copies for several machines, by name. If it has none for
// this machine, the copy of another one is used. The CAs have their old paths, or the default ones if those are not known.
func filesIn(dir, machine string) (files []File, err error) {
	if noderun.IsThere(inCopy(dir, "ca.crt")) {
		for _, name := range kubeadm.AuthorityFiles() {
			if from := inCopy(dir, name); noderun.IsThere(from) {
				files = append(files, File{path.Join(nodesetup.DefaultCertificates, name), from})
			}
		}
		return files, nil
	}

	root, err := rootIn(dir, machine)
	if err != nil {
		return nil, err
	}
	if root == "" {
		return nil, nil
	}
	kubelet, err := storedKubelet(root)
	if err != nil {
		return nil, err
	}

	old := kubeadm.Places{Certificates: cmp.Or(storedCertificates(root), nodesetup.DefaultCertificates), Manifests: kubelet.Manifests}
	found, err := filesBelow(root)
	for _, name := range found { // the copy can have all files of the machine
		f := File{"/" + name, inCopy(root, name)}
		if f.Path == kubeadm.OldKubelet || old.IsRemade(f.Path) || kubeadm.DefaultPlaces().IsRemade(f.Path) {
			continue
		}
		if path.Dir(f.Path) == old.Manifests { // the new kubelet runs the static pods in kubeadm's directory
			f.Path = path.Join(nodesetup.DefaultManifests, path.Base(f.Path))
		}
		files = append(files, f)
	}
	return files, err
}

// filesBelow returns the regular files below a directory, relative to it. The directory can be missing. More than maxFiles
// files are an error.
func filesBelow(dir string) (files []string, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case path == "." && errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case !entry.Type().IsRegular():
			return nil
		case len(files) == maxFiles:
			return hint.New(fmt.Errorf("%w: %s has more than %d files", ErrMachine, dir, maxFiles), "name the directory that contains ca.crt: --pki %s", hint.Path(inCopy(dir, cmp.Or(storedCertificates(dir), nodesetup.DefaultCertificates))))
		}
		files = append(files, path)
		return nil
	})
	return files, err
}

// inCopy returns the local path of a machine's file in a copy. The workstation may run Windows, so name has slashes, and
// dir and the result may not.
func inCopy(dir, name string) string { return filepath.Join(dir, path.Clean("/"+name)) }

// emptied returns the directories that "kubeadm reset" empties, also of files that kubeadm has not written.
func emptied() []string { return []string{nodesetup.DefaultManifests, nodesetup.DefaultCertificates} }

// compareFiles removes the files from the plan that the machine already has, and lists those in the directories that
// "kubeadm reset" empties. Existing configuration files stay, even if they differ. Files of the CAs must be the same.
func (p *Plan) compareFiles(host kubeadm.Node) error {
	var missing []File
	for _, f := range p.Files {
		existing, err := bounded.ReadFile(host.Path(f.Path), bounded.File)
		if errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, f)
			continue
		} else if err != nil {
			return err
		}

		ours, err := bounded.ReadFile(f.From, bounded.File)
		switch {
		case err != nil:
			return err
		case string(ours) == string(existing):
		case p.isAuthority(f.Path):
			return taken(host.Path(f.Path) + ", of another cluster")
		default:
			p.Stays = append(p.Stays, f.Path)
		}
	}
	p.Files = missing

	for _, dir := range emptied() {
		before, err := filesBelow(host.Path(dir))
		if err != nil {
			return err
		}
		for _, path := range before {
			p.Before = append(p.Before, filepath.Join(dir, path))
		}
	}

	for _, name := range p.issuedElsewhere() {
		if noderun.IsThere(host.Path(name)) && !slices.Contains(p.Before, name) {
			p.Before = append(p.Before, name)
		}
	}

	return p.findProtected(host)
}

// findProtected adds the modes of the directories that protect the files of the plan.
func (p *Plan) findProtected(host kubeadm.Node) error {
	files := slices.Clone(p.Files)
	for _, name := range p.Before {
		files = append(files, File{name, host.Path(name)})
	}

	p.Protected = map[string]fs.FileMode{}
	for _, f := range files {
		root, isBelowRoot := strings.CutSuffix(f.From, filepath.FromSlash(f.Path[1:]))
		if !isBelowRoot { // a copy of only the CAs, whose keys are always private
			continue
		}

		modes, err := disk.ModesOf(root, f.Path)
		if err != nil {
			return err
		}
		for i, dir := range dirsAbove(f.Path) {
			if mode := modes.Dirs[i] & p.modeOf(dir); mode != disk.OpenMode {
				p.Protected[dir] = mode
			}
		}
	}
	return nil
}

// modeOf returns the mode that a directory had.
func (p *Plan) modeOf(dir string) fs.FileMode {
	return disk.ModeForDir(cmp.Or(p.Protected[dir], disk.OpenMode))
}

// dirsAbove returns the directories above a file of the machine, the innermost one first, without the root directory.
func dirsAbove(name string) (dirs []string) {
	for dir := path.Dir(name); dir != path.Dir(dir); dir = path.Dir(dir) {
		dirs = append(dirs, dir)
	}
	return dirs
}

// keep copies all files into the run, so that it can be resumed when their directory no longer exists.
func (m *machine) keep(context.Context) error {
	for _, f := range m.plan.Files {
		if _, err := m.Run.Keep(keptAs(f.Path), f.From); err != nil {
			return err
		}
	}
	for _, path := range m.plan.Before {
		if _, err := m.Run.Keep(keptAs(path), m.host.Path(path)); err != nil {
			return err
		}
	}
	return nil
}

// forget removes the copies, which include the private keys of all CAs. It is the last step of a run or its rollback:
// until then, they are needed to resume it.
func (m *machine) forget(context.Context) error { return m.Run.Forget() }

// keptAs returns the name of the copy of a file. It differs for each path.
func keptAs(path string) string { return url.PathEscape(path) }

func (m *machine) kept(path string) journal.File {
	all := m.Run.State().Kept
	return all[slices.IndexFunc(all, func(f journal.File) bool { return f.Name == keptAs(path) })]
}

func (m *machine) putFiles(context.Context) error {
	for _, f := range m.plan.Files {
		write := func(kept journal.File, part string) error { return m.writeNew(kept, f.Path, part) }
		if err := m.put(f.Path, write); err != nil {
			return err
		}
	}
	return nil
}

// removeFiles removes the files that putFiles has written, unless they have changed since.
func (m *machine) removeFiles(context.Context) error {
	for _, f := range m.plan.Files {
		path := m.host.Path(f.Path)
		now, err := bounded.ReadFile(path, bounded.File)
		if err == nil && noderun.Digest(now) == m.kept(f.Path).SHA256 {
			err = os.Remove(path)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// removeIssued removes the certificates and keys of this machine that "kubeadm reset" has left.
func (m *machine) removeIssued() error {
	for _, name := range m.plan.issuedElsewhere() {
		if err := os.Remove(m.host.Path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// putBack restores the files that "kubeadm reset" has removed, with their owners and permissions.
func (m *machine) putBack() error {
	for _, path := range m.plan.Before {
		if err := m.put(path, m.Run.Put); err != nil {
			return err
		}
	}
	return nil
}

// put writes the copy of a file to its path, unless the file exists.
func (m *machine) put(name string, write func(kept journal.File, path string) error) error {
	kept := m.kept(name)
	path := m.host.Path(name)
	if now, err := bounded.ReadFile(path, bounded.File); err == nil {
		if noderun.Digest(now) != kept.SHA256 {
			return fmt.Errorf("%w: %s has changed since the plan was made", ErrMachine, path)
		}
		return nil
	}

	for _, dir := range slices.Backward(dirsAbove(name)) {
		if err := os.MkdirAll(m.host.Path(dir), m.plan.modeOf(dir)); err != nil {
			return err
		}
	}

	part := path + ".part" // so that the file appears complete under its name
	if err := m.FS.RemoveAll(part); err != nil {
		return err
	}
	if err := write(kept, part); err != nil {
		return err
	}
	return m.FS.Rename(part, path)
}

// writeNew writes a file that the machine did not have to the temporary path part. The owner is root, not the owner of the copy.
func (m *machine) writeNew(kept journal.File, name, part string) error {
	text, err := m.Run.Read(kept)
	if err != nil {
		return err
	}
	limit, err := m.limitFor(name)
	if err != nil {
		return err
	}
	if err := m.FS.WriteFile(part, text); err != nil {
		return err
	}
	return m.FS.Chmod(part, disk.ModeForFile(kept.Mode, limit, text))
}

// limitFor returns the most permissions for a new file. Existing directories keep their modes, so the file itself has to
// exclude the users that only its old directories have excluded. It excludes no further users, because a container that
// does not run as root can mount the file without its directories.
func (m *machine) limitFor(name string) (fs.FileMode, error) {
	var was, is []fs.FileMode
	for _, dir := range dirsAbove(name) {
		info, err := os.Stat(m.host.Path(dir))
		if err != nil {
			return 0, err
		}
		was = append(was, m.plan.modeOf(dir))
		is = append(is, info.Mode())
	}
	return disk.EffectiveMode(was) | ^disk.EffectiveMode(is), nil
}
