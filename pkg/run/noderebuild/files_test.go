package noderebuild

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestFilesIn checks which files are copied to a machine from each kind of backup directory.
func TestFilesIn(t *testing.T) {
	t.Parallel()
	pki := t.TempDir()
	for _, name := range kubeadm.AuthorityFiles() {
		write(t, filepath.Join(pki, name), name)
	}
	all := t.TempDir() // with one directory per machine, as archive get-pki writes it
	for _, machine := range []string{"cp1", "cp2"} {
		kit.Must(t, os.CopyFS(filepath.Join(all, machine, pkiDir), os.DirFS(pki)))
		write(t, filepath.Join(all, machine, "etc/audit.yaml"), machine)
	}
	for name, tc := range map[string]struct{ dir, machine, audit string }{
		"only the CAs":          {pki, "cp1", ""},
		"the root of a machine": {filepath.Join(all, "cp2"), "cp1", "cp2"},
		"several machines":      {all, "cp2", "cp2"},
		"an unknown machine":    {all, "new", "cp1"},
	} {
		files, err := filesIn(tc.dir, tc.machine)
		kit.Must(t, err)
		got := map[string]string{}
		for _, f := range files {
			text, err := os.ReadFile(f.From)
			kit.Must(t, err)
			got[f.Path] = string(text)
		}
		want := map[string]string{}
		for _, name := range kubeadm.AuthorityFiles() {
			want[pkiDir+"/"+name] = name
		}
		if tc.audit != "" {
			want["/etc/audit.yaml"] = tc.audit
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
	if files, err := filesIn(filepath.Join(pki, "missing"), "cp1"); len(files) > 0 || err == nil {
		t.Errorf("%v, %v", files, err)
	}
}

// TestRollbackRestoresFiles checks that the machine has exactly its previous files after a rollback, even if "kubeadm
// reset" has emptied their directories (I3 in docs/guarantees.md).
func TestRollbackRestoresFiles(t *testing.T) {
	t.Parallel()
	for _, reset := range []bool{false, true} {
		w := newWorld(t, "old.example.com:6443")
		ours, err := os.ReadFile(filepath.Join(w.plan.PKI, "etcd/ca.key"))
		kit.Must(t, err)
		write(t, w.host.PKI("etcd/ca.key"), string(ours))
		write(t, w.host.PKI("existing-keys.yaml"), "keep me")
		write(t, w.host.Path("/etc/kubernetes/manifests/kube-vip.yaml"), "vip")
		before := files(t, w.host.Root)
		w.plan.Files, err = filesIn(w.plan.PKI, "cp1")
		kit.Must(t, err, w.plan.isFree(w.host))
		folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{})
		kit.Must(t, err)
		defer folder.Close()
		run, err := folder.Create([]byte("{}"))
		kit.Must(t, err)
		defer run.Close()
		m := &machine{plan: w.plan, host: w.host, Machine: &noderun.Machine{Run: run}}
		kit.Must(t, m.keep(t.Context()), m.putFiles(t.Context()), m.putFiles(t.Context()))
		for _, name := range kubeadm.AuthorityFiles() {
			want, _ := os.ReadFile(filepath.Join(w.plan.PKI, name))
			if text, err := os.ReadFile(w.host.PKI(name)); err != nil || string(text) != string(want) {
				t.Errorf("%s: %q, %v", name, text, err)
			}
		}
		if reset {
			kit.Must(t, os.RemoveAll(w.host.PKI("")), os.RemoveAll(w.host.ManifestFolder()), m.putBack())
		}
		kit.Must(t, m.removeFiles(t.Context()), m.removeFiles(t.Context()))
		if diff := cmp.Diff(before, files(t, w.host.Root)); diff != "" {
			t.Errorf("reset %t: -want +got\n%s", reset, diff)
		}
		kit.Must(t, m.forget(t.Context()), m.forget(t.Context()))
		for path, text := range files(t, run.Dir()) {
			if strings.Contains(text, "PRIVATE KEY") {
				t.Errorf("%s is left in the run", path)
			}
		}
	}
}

func files(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	kit.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, path))
		all[path] = string(text)
		return err
	}))
	return all
}

// TestStays checks that a rebuild does not replace existing configuration files, and that the plan lists those that
// differ from the backup. TestCheck covers the files of another CA, which prevent a rebuild.
func TestStays(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "old.example.com:6443")
	for _, name := range []string{"same", "other", "missing"} {
		from := filepath.Join(t.TempDir(), name)
		write(t, from, "backup")
		w.plan.Files = append(w.plan.Files, File{"/etc/" + name, from})
	}
	write(t, w.host.Path("/etc/same"), "backup")
	write(t, w.host.Path("/etc/other"), "existing")
	kit.Must(t, w.plan.compareFiles(w.host))
	if len(w.plan.Files) != 1 || w.plan.Files[0].Path != "/etc/missing" || len(w.plan.Stays) != 1 || w.plan.Stays[0] != "/etc/other" {
		t.Errorf("Files: %v, Stays: %q", w.plan.Files, w.plan.Stays)
	}
}

// TestModes checks the permissions of copied files. Only root can read private keys. Other files keep their permissions,
// except that only root can write to them.
func TestModes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "old.example.com:6443")
	from := t.TempDir()
	folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{})
	kit.Must(t, err)
	defer folder.Close()
	run, err := folder.Create([]byte("{}"))
	kit.Must(t, err)
	defer run.Close()
	for name, text := range map[string]string{"a.key": "-----BEGIN PRIVATE KEY-----", "b.yaml": "kind: Policy"} {
		write(t, filepath.Join(from, name), text)
		kit.Must(t, os.Chmod(filepath.Join(from, name), 0o666))
		w.plan.Files = append(w.plan.Files, File{"/etc/" + name, filepath.Join(from, name)})
	}
	m := &machine{plan: w.plan, host: w.host, Machine: &noderun.Machine{Run: run}}
	kit.Must(t, m.keep(t.Context()), m.putFiles(t.Context()))
	for name, want := range map[string]fs.FileMode{"a.key": 0o600, "b.yaml": 0o644} {
		info, err := os.Stat(w.host.Path("/etc/" + name))
		kit.Must(t, err)
		if info.Mode() != want {
			t.Errorf("%s: %s", name, info.Mode())
		}
	}
}

// TestProtectedFiles combines the modes of a file's directories on the old and on the new machine. Users that could not read
// the file must not be able to read its copy. Otherwise it keeps its mode, for containers that do not run as root.
func TestProtectedFiles(t *testing.T) {
	t.Parallel()
	const name, missing = "/outer/inner/tokens.csv", 0
	makeDirs := func(root string, modes [2]fs.FileMode) {
		for i, dir := range []string{"/outer", "/outer/inner"} {
			if modes[i] != missing {
				kit.Must(t, os.MkdirAll(root+dir, 0o700), os.Chmod(root+dir, modes[i]))
			}
		}
	}
	for was, private := range map[[2]fs.FileMode]bool{
		{0o755, 0o755}: false, {0o711, 0o755}: false, {0o755, 0o700}: true, {0o750, 0o755}: true, {0o744, 0o755}: true,
		{0o777, 0o777}: true, // a file system without modes
	} {
		for _, is := range [][2]fs.FileMode{{missing, missing}, {0o755, missing}, {0o755, 0o755}} {
			backup, root := t.TempDir(), t.TempDir()
			write(t, backup+name, "secret,admin,1")
			kit.Must(t, os.Chmod(backup+name, 0o644))
			makeDirs(backup, was)
			makeDirs(root, is)
			m := withKeptFiles(t, root, File{name, backup + name})
			kit.Must(t, os.RemoveAll(backup), m.putFiles(t.Context()))
			file := modeAt(t, root+name)
			readable := file&0o004 != 0 && modeAt(t, root+"/outer")&modeAt(t, root+"/outer/inner")&0o001 != 0
			if readable == private || is[0] == missing && file != 0o644 {
				t.Errorf("from %o to %o: the mode is %o, readable for all: %t", was, is, file, readable)
			}
		}
	}
}

// A rollback also recreates the directories that "kubeadm reset" has removed.
func TestRollbackProtectsFiles(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	dir := root + pkiDir + "/enc"
	write(t, dir+"/enc.yaml", "keys")
	kit.Must(t, os.Chmod(dir, 0o700))
	m := withKeptFiles(t, root)
	kit.Must(t, os.RemoveAll(dir), m.putBack())
	if mode := modeAt(t, dir); mode != 0o700 {
		t.Errorf("the mode is %o", mode)
	}
}

// withKeptFiles returns a machine after the step keep.
func withKeptFiles(t *testing.T, root string, files ...File) *machine {
	t.Helper()
	folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{})
	kit.Must(t, err)
	t.Cleanup(folder.Close)
	run, err := folder.Create([]byte("{}"))
	kit.Must(t, err)
	t.Cleanup(run.Close)
	m := &machine{plan: &Plan{Files: files}, host: kubeadm.Node{Root: root}, Machine: &noderun.Machine{Run: run}}
	kit.Must(t, m.plan.compareFiles(m.host), m.keep(t.Context()))
	return m
}

func modeAt(t *testing.T, path string) fs.FileMode {
	t.Helper()
	info, err := os.Stat(path)
	kit.Must(t, err)
	return info.Mode().Perm()
}

// TestRemoveData checks that a rollback removes only data that the run has restored. If another process has created data
// in the same directory since the plan was made, it stays (I3 in docs/guarantees.md).
func TestRemoveData(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "old.example.com:6443")
	m := &machine{plan: w.plan, host: w.host, Machine: new(noderun.Machine)}
	other := filepath.Join(w.plan.DataDir, "member", "snap", "db")
	write(t, other, "")
	kit.Must(t, m.removeData(t.Context()))
	if !noderun.IsThere(other) {
		t.Error("other data was removed")
	}
	kit.Must(t, os.RemoveAll(w.plan.DataDir))
	w.plan.Member, w.plan.Token = "cp1", "new"
	cluster, err := w.plan.cluster()
	kit.Must(t, err)
	w.plan.ClusterID = fmt.Sprintf("%x", cluster.ID)
	_, err = restore.Run(t.Context(), restore.Config{
		Path: w.snapshot.Name(), Cluster: cluster, Targets: []restore.Target{{Member: "cp1", DataDir: w.plan.DataDir}}, SkipHashCheck: true,
	})
	kit.Must(t, err)
	if !m.ownsData() {
		t.Error("the restored data is not recognized")
	}
	kit.Must(t, m.removeData(t.Context()))
	if noderun.IsThere(w.plan.DataDir) {
		t.Error("the restored data is not removed")
	}
}
