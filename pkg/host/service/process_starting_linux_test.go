package service

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// During exec, the arguments of a process are empty for a moment. Find must return neither empty arguments nor
// those of the previous program.
func TestFindWhileProgramStarts(t *testing.T) {
	t.Parallel()
	name := "starting" + strconv.Itoa(os.Getpid())
	program := filepath.Join(t.TempDir(), name)
	kit.Must(t, exec.Command("cp", "/bin/sh", program).Run())
	want := []string{program, "-c", "read end"}
	for range 100 {
		cmd := exec.Command("env", want...)
		stdin, err := cmd.StdinPipe()
		kit.Must(t, err, cmd.Start())
		proc, err := procfs.NewProc(cmd.Process.Pid)
		kit.Must(t, err)
		args, found := arguments(proc, name)
		for begun := time.Now(); !found && time.Since(begun) < time.Minute; {
			args, found = arguments(proc, name)
		}
		kit.Must(t, stdin.Close())
		_ = cmd.Wait() // read fails at the end of its input
		if !slices.Equal(args, want) {
			t.Fatalf("the arguments are %q, want %q", args, want)
		}
	}
}
