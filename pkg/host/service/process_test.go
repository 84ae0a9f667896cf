package service

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// Writers finds the processes that can write to a file, and ignores those that only read it.
func TestWriters(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	db := filepath.Join(t.TempDir(), "db")
	kit.Must(t, os.WriteFile(db, nil, 0o600))
	writer := open(t, `exec 9<>"$0"`, db)
	open(t, `exec 9<"$0"`, db)
	found, err := Writers(filepath.Join(filepath.Dir(db), "missing"), filepath.Join(db, "below a file"), db)
	kit.Must(t, err)
	if len(found) != 1 || found[0].PID != writer {
		t.Errorf("got %+v, want process %d", found, writer)
	}
}

// A program that only prints its version is not a server. Every command runs "etcd --version" if the node has a unit of
// etcd, even an unused one. Another command at the same time must not conclude that the node runs etcd.
func TestFindIgnoresVersion(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	name := "server" + strconv.Itoa(os.Getpid())
	server := start(t, name, ":", "--name=a")
	start(t, name, ":", "--version")
	if found := FindProcesses(name, ""); len(found) != 1 || found[0].PID != server {
		t.Errorf("got %d processes, want only %d", len(found), server)
	}
}

// open starts a shell that opens a file and keeps it open until the test ends. It returns the shell's process ID.
func open(t *testing.T, script, file string) int {
	t.Helper()
	return start(t, "sh", script, file)
}

// start starts a shell with a name and an argument. It runs a script, and ends with the test.
func start(t *testing.T, name, script, argument string) int {
	t.Helper()
	cmd := exec.Command("sh", "-c", script+"; echo open; read end", argument)
	cmd.Args[0] = name
	stdin, err := cmd.StdinPipe()
	kit.Must(t, err)
	stdout, err := cmd.StdoutPipe()
	kit.Must(t, err, cmd.Start())
	t.Cleanup(func() {
		kit.Must(t, stdin.Close())
		_ = cmd.Wait() // read fails at the end of its input
	})
	if line, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatalf("%q: %v", line, err)
	}
	return cmd.Process.Pid
}

// A process in a container is found by its control group.
func TestDockerGroup(t *testing.T) {
	t.Parallel()
	const id = "9174cabac78ba9036297ac4025f69da32172d8c6ef16cd130ed37addcce6ee5d"
	for group, want := range map[string]string{
		"/docker/" + id:                         id, // cgroupfs
		"/system.slice/docker-" + id + ".scope": id, // systemd
		"/system.slice/docker.service":          "",
		"/system.slice/etcd.service":            "",
		"/kubepods/burstable/pod1/" + id:        "",
	} {
		got := ""
		if found := dockerGroup.FindStringSubmatch(group); found != nil {
			got = found[1]
		}
		if got != want {
			t.Errorf("%s: got %q", group, got)
		}
	}
}
