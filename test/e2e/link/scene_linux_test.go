//go:build e2e

package link

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
	"github.com/etcd-restore/etcd-restore/test/support/linktest"
	"github.com/etcd-restore/etcd-restore/test/support/linux"
	"github.com/etcd-restore/etcd-restore/test/support/machinetest"
)

// TestMain also runs as the program on the hosts.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		os.Exit(etcdrestore.Run(context.Background(), etcdrestore.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}, os.Args[1:]))
	}
	os.Exit(m.Run())
}

// scene is a workstation with a link to three hosts of etcd.
type scene struct {
	linktest.Link
	hosts []*machinetest.Machine
	flags string // that reach the hosts
	run   string // ID of the last restore

	value    string // of the key
	replaced string // the value before the last restore
	changes  int
}

func newScene(t *testing.T) *scene {
	linux.NeedMounts(t)
	home, s := t.TempDir(), &scene{}
	s.hosts = machinetest.Start(t, "", home, func(sshd func() *exec.Cmd) int { return s.Serve(t, sshd) })
	s.flags = " --ssh cp1 --ssh cp2 --ssh cp3 --ssh-config " + machinetest.SSHConfig
	s.InstallSSH(t, home)
	for name, value := range map[string]string{
		"PATH": home + ":" + os.Getenv("PATH"),
		"HOME": home, "XDG_CONFIG_HOME": home, "XDG_CACHE_HOME": home, "KUBECONFIG": os.DevNull, "KUBERNETES_SERVICE_HOST": "",
	} {
		t.Setenv(name, value)
	}
	t.Chdir(home)
	s.put(t, "old")
	machinetest.Output(t, s.hosts[0].Etcdctl("snapshot", "save", "/root/etcd.db"))
	s.must(t, "save etcd.db")
	return s
}

var runID = regexp.MustCompile(`(\d{8}T\d{6}Z-\w{4})\b`)

// enter runs a command line without quotes, and returns its exit code and its output.
func (s *scene) enter(ctx context.Context, line string) (int, string) {
	var out, errOut bytes.Buffer
	args := strings.Fields(strings.ReplaceAll(line, "RUN", s.run))
	code := etcdrestore.Run(ctx, etcdrestore.Streams{In: strings.NewReader(""), Out: &out, ErrOut: &errOut}, args)
	text := out.String() + errOut.String()
	for _, id := range runID.FindAllStringSubmatch(text, -1) {
		if strings.Contains(text, "Restored: ") && id[1] > s.run { // an ID starts with its time
			s.run, s.replaced = id[1], s.value
		}
	}
	return code, text
}

func (s *scene) must(t *testing.T, line string) string {
	t.Helper()
	code, text := s.enter(t.Context(), line+s.flags)
	if code != 0 {
		t.Fatalf("%s: exit code %d\n%s", line, code, text)
	}
	return text
}

func (s *scene) put(t *testing.T, value string) {
	t.Helper()
	kubetest.Await(t, func() error { return s.hosts[0].Etcdctl("put", "key", value).Run() })
	s.value = value
}

// serves returns a check that all members serve the value that a variable has by then.
func (s *scene) serves(value *string) func(*testing.T) {
	return func(t *testing.T) {
		for _, h := range s.hosts {
			var got []byte
			kubetest.Await(t, func() (err error) {
				got, err = h.Etcdctl("get", "key", "--print-value-only").Output()
				return err
			})
			if string(got) != *value+"\n" {
				t.Errorf("%s has %q, want %q", h.Name, got, *value)
			}
		}
	}
}

// lacks returns a check that no host has a file that matches a pattern.
func (s *scene) lacks(pattern string) func(*testing.T) {
	return func(t *testing.T) {
		for _, h := range s.hosts {
			if found, _ := filepath.Glob(filepath.Join(h.Disk, pattern)); len(found) > 0 {
				t.Errorf("%s still has %q", h.Name, found)
			}
		}
	}
}
