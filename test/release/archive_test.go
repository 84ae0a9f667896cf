//go:build release

package release

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// requireArchives checks that each archive has one program with all its files, and runs the programs
// for this machine.
func requireArchives(t *testing.T, dist string) {
	for name, with := range map[string][]string{"kubectl-etcd_restore": {"kubectl_complete-etcd_restore"}, "etcdctl-snapshot-x": nil} {
		for _, p := range platforms {
			file := archive(name, p)
			modes := unpacked
			if p.system == "windows" {
				modes = unzipped
			}
			programs := append([]string{p.program(name)}, with...)
			if name == "kubectl-etcd_restore" {
				programs = append(programs, p.nodePrograms()...)
			}
			requireEntries(t, file, name, modes(t, filepath.Join(dist, file)), programs)
		}
		dir := t.TempDir()
		run(t, dir, nil, "tar", "-xzf", filepath.Join(dist, archive(name, platform{"linux", runtime.GOARCH})))
		requireVersion(t, run(t, dir, nil, "./"+name, "version"))
	}
}

// requireEntries checks that an archive has exactly these programs, the manual pages and the completions of one program.
func requireEntries(t *testing.T, file, program string, has map[string]fs.FileMode, programs []string) {
	t.Helper()
	page := strings.ReplaceAll(program, "_", "-")
	want := append([]string{"LICENSE", notices, "README.md", "man/" + page + ".1.gz"}, programs...)
	for _, shell := range []string{"bash", "fish", "zsh"} {
		want = append(want, "completions/"+program+"."+shell)
	}
	for _, name := range want {
		if _, exists := has[name]; !exists {
			t.Errorf("%s: %s is missing", file, name)
		}
	}
	for name, mode := range has {
		if want := map[bool]fs.FileMode{true: 0o755, false: 0o644}[slices.Contains(programs, name)]; mode != want {
			t.Errorf("%s: %s: mode %o", file, name, mode)
		}
		if !slices.Contains(want, name) && !strings.HasPrefix(name, "man/"+page+"-") {
			t.Errorf("%s: unexpected file %s", file, name)
		}
	}
}

// unpacked returns the files in a tar archive with their modes. It checks that root owns all of them.
func unpacked(t *testing.T, file string) map[string]fs.FileMode {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	content, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]fs.FileMode{}
	for archive := tar.NewReader(content); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		if h.Uname != "root" || h.Gname != "root" {
			t.Errorf("%s: %s belongs to %s:%s", file, h.Name, h.Uname, h.Gname)
		}
		all[h.Name] = h.FileInfo().Mode()
	}
}

// unzipped returns the files in a zip archive with their modes.
func unzipped(t *testing.T, file string) map[string]fs.FileMode {
	t.Helper()
	archive, err := zip.OpenReader(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = archive.Close() }()
	all := map[string]fs.FileMode{}
	for _, f := range archive.File {
		all[f.Name] = f.Mode()
	}
	return all
}
