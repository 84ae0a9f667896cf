//go:build linux

// Package faults lets system calls, requests to an object store and calls to etcd fail, while the commands of both
// programs work on intact data.
package faults

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
	"github.com/etcd-restore/etcd-restore/test/archivetest"
	"github.com/etcd-restore/etcd-restore/test/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/kit"
	"github.com/etcd-restore/etcd-restore/test/sample"
	"github.com/etcd-restore/etcd-restore/test/syscalls"
)

// asProgram is set in the environment if the test binary is to run a command of one of the programs.
const asProgram = "FAULTS_PROGRAM"

// kubectl is the first argument of the commands of kubectl etcd-restore.
const kubectl = "kubectl"

func TestMain(m *testing.M) {
	syscalls.Begin()
	if os.Getenv(asProgram) != "" {
		impatient()
		run, args := snapshotx.Run, os.Args[1:]
		if args[0] == kubectl {
			run, args = etcdrestore.Run, args[1:]
		}
		os.Exit(run(context.Background(), snapshotx.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}, args))
	}
	os.Exit(m.Run())
}

// TestFaults traces the system calls of each command, and repeats the command while one of them fails. The
// data is intact. So no command may report damage, another process or another cluster. An error must name
// its cause, and no partial file may remain. A command that writes an archive succeeds afterwards in the
// same directory, and the archive is intact.
func TestFaults(t *testing.T) {
	t.Parallel()
	for name, c := range commands(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			intact := run(t, c.prepare(t), c.args, nil)
			if intact.code != 0 {
				t.Fatalf("without a fault it ends with %d:\n%s", intact.code, intact.output)
			}
			for _, f := range sample.Of(t, 15, syscalls.Faults(intact.calls)) {
				dir := c.prepare(t)
				r := run(t, dir, c.args, &f)
				if wrong := r.judge(f); wrong != "" {
					t.Errorf("%s: %s (code %d)\n%s", f, wrong, r.code, r.output)
				} else if left := r.partial(c.archives); r.code != 0 && len(left) > 0 {
					t.Errorf("%s: it leaves %v\n%s", f, left, r.output)
				}
				for _, next := range [][]string{c.args, {"verify", archiveDir, "--progress", "none"}} {
					if !c.archives {
						break
					}
					if again := run(t, dir, next, nil); again.code != 0 {
						t.Errorf("after %s: %s ends with %d:\n%s\nbefore:\n%s", f, next[0], again.code, again.output, r.output)
					}
				}
			}
		})
	}
}

// command reads intact data, and writes into its working directory.
type command struct {
	args     []string
	archives bool   // it writes the archive in archiveDir
	copied   string // the archive that is in archiveDir before; "" is none
}

const archiveDir = "backups"

// prepare returns a working directory for the command.
func (c command) prepare(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if c.copied != "" {
		kit.Must(t, os.CopyFS(filepath.Join(dir, archiveDir), os.DirFS(c.copied)))
	}
	return dir
}

func commands(t *testing.T) map[string]command {
	t.Helper()
	dir := t.TempDir()
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	c.Start(t)
	_, err := etcdtest.LoadKubernetes(t.Context(), c.Client(t), etcdtest.KubernetesOptions{Nodes: 2, Pods: 10, Rounds: 2})
	kit.Must(t, err)
	snapshot := filepath.Join(dir, "intact.db")
	if r := run(t, t.TempDir(), []string{"save", snapshot, "--endpoints", c.Endpoints()[0], "--progress", "none"}, nil); r.code != 0 {
		t.Fatalf("save: %s", r.output)
	}
	dead := filepath.Join(dir, "dead")
	c.Kill(t)
	kit.Must(t, os.CopyFS(dead, os.DirFS(c.Members[0].DataDir)))
	c.Start(t)
	day := time.Date(2026, 12, 18, 0, 0, 0, 0, time.UTC)
	shop := archivetest.Shop(t, archive.Key{}, day).Dir
	unchanged := archivetest.New(t, archive.Key{}, day) // its newest state is a base, to which nothing is added
	unchanged.Put("a", []byte("a"))
	unchanged.Base()
	all := map[string]command{
		"archive": {args: []string{"archive", archiveDir, "--once", "--unencrypted", "--endpoints", c.Endpoints()[0], "--spool", "spool", "--progress", "none"}, archives: true},
		"prune":   {args: []string{"archive", "prune", archiveDir, "--keep", "1h", "--yes"}, archives: true, copied: shop},
	}
	for name, args := range map[string][]string{
		"save":            {"save", "new.db", "--endpoints", c.Endpoints()[0], "--progress", "none"},
		"save copy":       {"save", "new.db", "--from", snapshot, "--bump-revision=5", "--mark-compacted", "--progress", "none"},
		"save compressed": {"save", "new.db.gz", "--from", snapshot, "--bump-revision=5", "--mark-compacted", "--progress", "none"},
		"status":          {"status", snapshot},
		"verify":          {"verify", snapshot, "--progress", "none"},
		"hashkv":          {"hashkv", snapshot},
		"restore":         {"restore", snapshot, "--data-dir", "new", "--progress", "none"},
		"revision":        {"revision", dead},
		"salvage":         {"salvage", dead, "-o", "new.db", "--progress", "none"},
		"status archive":  {"status", shop},
		"verify archive":  {"verify", shop, "--progress", "none"},
		"ls":              {kubectl, "ls", shop},
		"get":             {kubectl, "get", shop, "deployments", "-n", "shop"},
		"log":             {kubectl, "log", shop},
		"save archive":    {"save", "new.db", "--from", shop, "--progress", "none"},
		"save base":       {"save", "new.db", "--from", unchanged.Dir, "--progress", "none"},
		"restore archive": {"restore", shop, "--data-dir", "new", "--progress", "none"},
		"drill":           {kubectl, "archive", "drill", snapshot, "--etcd", etcdtest.Binary(t, etcdtest.V37, "etcd"), "--progress", "none"},
	} {
		all[name] = command{args: args}
	}
	return all
}

type result struct {
	code    int
	printed string // to standard output, without random numbers and the directory
	errors  string // to standard error
	output  string // both, as printed
	calls   []syscalls.Site
	left    []string // new files
}

// partial returns the new files that a failed command must remove. If it archives, the archive and the
// spool remain. If it cannot remove files, it must print how to do that.
func (r *result) partial(archives bool) (files []string) {
	if strings.Contains(r.output, "hint: delete it: rm -rf ") {
		return nil
	}
	for _, file := range r.left {
		if !archives || strings.HasSuffix(file, ".part") || strings.HasPrefix(file, "/tmp/") {
			files = append(files, file)
		}
	}
	return files
}

// run runs a command in a directory. If f is not nil, that system call fails.
func run(t *testing.T, dir string, args []string, f *syscalls.Fault) result {
	t.Helper()
	var r result
	r.in(t, dir, args, nil, func(cmd *exec.Cmd) (err error) {
		r.calls, err = syscalls.Run(cmd, f)
		return err
	})
	return r
}

// in executes a command in a directory. execute returns after the process has ended.
func (r *result) in(t *testing.T, dir string, args, env []string, execute func(*exec.Cmd) error) {
	t.Helper()
	temp := filepath.Join(dir, "tmp")
	kit.Must(t, os.MkdirAll(temp, 0o700))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], args...)
	cmd.Dir = dir
	cmd.Env = append(append(os.Environ(), asProgram+"=1", "TMPDIR="+temp, "GOMAXPROCS=1"), env...)
	var output, errors bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &errors
	kit.Must(t, execute(cmd))
	r.code, r.errors, r.output = cmd.ProcessState.ExitCode(), errors.String(), errors.String()+output.String()
	r.printed = syscalls.Plain(output.String(), dir)
	kit.Must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if path != dir && path != temp {
			r.left = append(r.left, syscalls.Plain(strings.TrimPrefix(path, dir), ""))
		}
		return err
	}))
}

// judge returns what is wrong with the result of a command during a fault, or "".
func (r *result) judge(f syscalls.Fault) string {
	switch {
	case r.code < 0:
		return "it was killed: does it hang?"
	case r.code == 0:
		return ""
	case r.code == 5:
		return "it reports damage by its exit code"
	}
	return f.Judge(r.output)
}
