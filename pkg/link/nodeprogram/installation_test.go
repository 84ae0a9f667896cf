package nodeprogram

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// onMac returns an installation for which the test's own program is the build for the nodes.
func onMac(t *testing.T) (in *Installation, root string, program []byte) {
	t.Helper()
	need.Linux(t)
	root = t.TempDir()
	in, err := Running(func(name string) string { return map[string]string{"GOPATH": root + "/go"}[name] })
	kit.Must(t, err)
	program, err = os.ReadFile(in.Executable)
	kit.Must(t, err)
	write(t, root+"/store/"+Name, nil)
	kit.Must(t, os.Symlink("store/"+Name, root+"/link"))
	in.OS, in.Executable = "darwin", resolved(root+"/link")
	return in, root, program
}

func write(t *testing.T, file string, content []byte) {
	t.Helper()
	kit.Must(t, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, content, 0o600))
}

// Each node gets the build for its processor, of the same version.
func TestFor(t *testing.T) {
	t.Parallel()
	for _, place := range []string{"store", "lib/etcd-restore", "go/bin"} {
		in, root, program := onMac(t)
		set := &Set{Installed: in, Given: &Build{Machine: "s390x"}}
		for _, p := range processors()[:2] {
			file := filepath.Join(root, place, "linux_"+p.arch, Name)
			program[18] = byte(p.elf) // e_machine
			write(t, file, program)
			for _, name := range []string{p.arch, p.machine} {
				if b, err := set.For(name); err != nil || b.File != file {
					t.Errorf("%s in %s: %v", name, place, err)
				}
			}
		}
		if b, _ := set.For("s390x"); b != set.Given {
			t.Error("the given build is not used")
		}
		in.Version = "v9.0.0"
		for machine, want := range map[string]string{"amd64": "it needs v9.0.0", "riscv64": "not installed", "../x": "not supported"} {
			if _, err := (&Set{Installed: in}).For(machine); !errors.Is(err, ErrUnusable) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", machine, err)
			}
		}
	}
}

func TestWrongFiles(t *testing.T) {
	t.Parallel()
	in, root, program := onMac(t)
	write(t, root+"/half", program[:len(program)/2])
	for _, file := range []string{root, root + "/missing", root + "/half", in.Executable, "/bin/sh"} {
		if _, err := in.Open(file); !errors.Is(err, ErrUnusable) || !strings.Contains(err.Error(), file) || hint.Of(err) == "" {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// The command in the hint builds a program that is then found. An empty program keeps the build short.
func TestBuildCommand(t *testing.T) {
	t.Parallel()
	need.Long(t)
	const module, version = "example.com/m", "v1.2.3"
	dir, goMod := t.TempDir(), []byte("module "+module+"\n")
	source := fstest.MapFS{"go.mod": {Data: goMod}, "cmd/" + Name + "/main.go": {Data: []byte("package main\nfunc main() {}\n")}}
	var zipped bytes.Buffer
	archive := zip.NewWriter(&zipped)
	for name, file := range source {
		w, err := archive.Create(module + "@" + version + "/" + name)
		kit.Must(t, err)
		_, err = w.Write(file.Data)
		kit.Must(t, err)
	}
	kit.Must(t, archive.Close(), os.CopyFS(dir, source))
	for name, content := range map[string][]byte{
		"list": []byte(version), version + ".info": []byte(`{"Version":"` + version + `"}`), version + ".mod": goMod, version + ".zip": zipped.Bytes(),
	} {
		write(t, filepath.Join(dir, module, "@v", name), content)
	}
	write(t, dir+"/env", []byte("GOBIN="+dir+"\n"))
	arch := "arm64"
	if runtime.GOARCH == arch {
		arch = "amd64"
	}
	for env, in := range map[string]*Installation{
		"GOBIN=":                {Version: "(devel)"},
		"GOBIN=" + dir:          {Version: version, Downloaded: true, GoBin: dir},
		"GOENV=" + dir + "/env": {Version: version, Downloaded: true},
	} {
		goPath := t.TempDir() + "/my go"
		in.Executable, in.Package, in.GoPathBin = dir+"/"+Name, module+"/cmd/"+Name, goPath+"/bin"
		set := &Set{Installed: in}
		_, err := set.For(arch)
		_, line, _ := strings.Cut(hint.Of(err), ": ")
		cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOENV=off", "GOPATH="+goPath, "GOMODCACHE=", "GOPROXY=file://"+dir, "GOSUMDB=off",
			"GOFLAGS=-modcacherw -buildvcs=false -trimpath -gcflags=all=-dwarf=false", env)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", line, err, out)
		}
		if _, err := set.Static(arch); err != nil {
			t.Errorf("after %s: %v", line, err)
		}
	}
}
