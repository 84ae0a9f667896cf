package service_test

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// memoryNode has the content of its files in memory. No path leaves its root, and the package runs no program for it.
type memoryNode struct {
	root  string
	files files
}

func (n memoryNode) Path(name string) string { return n.root + path.Clean("/"+name) }

func (n memoryNode) ReadFile(name string) ([]byte, error) {
	if text, is := n.files[strings.TrimPrefix(name, n.root)]; is {
		return []byte(text), nil
	}
	return nil, fs.ErrNotExist
}

// FuzzUnit reads any unit, with a second file that it can use for variables or as etcd's configuration. The result is
// a pod or a known error. With the right quotes, any text reaches the program unchanged.
func FuzzUnit(f *testing.F) {
	const second = "/etc/etcd.env"
	root := f.TempDir()
	files{second: "", "/opt/etcd": inDocker("/var/lib/etcd")}.write(f, kubeadm.Node{Root: root})
	f.Add(kubespray()[unit], kubespray()[second])
	f.Add("[Service]\nExecStart=etcd --config-file "+second, "name: 007\npeer-transport-security: {a: [1.5, on]}\n")
	lines := []string{
		"/opt/etcd",
		"-@/usr/bin/etcd etcd \\\n# comment\n --name=%H\\x41${A} $B\nWorkingDirectory=-%S/%p",
		"nice -n 1 env -u A C=1 etcd\nEnvironment=\"C=c d\" D=%b\nUnsetEnvironment=A C=1",
	}
	for _, tc := range shellCommands {
		lines = append(lines, inBash(tc.command))
	}
	for _, line := range lines {
		f.Add("[Service]\nEnvironmentFile="+second+"\nExecStart="+line, "A='a'\"\\$\"\n; comment\nB=--b \\\n c\r\n")
	}
	known := []error{
		service.ErrRefusedSettings, service.ErrUnknownSettings, staticpod.ErrWrapped, staticpod.ErrManifest, staticpod.ErrUnknown,
	}
	f.Fuzz(func(t *testing.T, text, other string) {
		u, runs := service.NamedUnit(t.Context(), memoryNode{root, files{unit: text, second: other}}, "etcd", "etcd.service")
		switch {
		case u.Err == nil:
			if runs != (u.Pod != nil) {
				t.Errorf("runs: %v, pod: %v", runs, u.Pod)
			}
		case slices.ContainsFunc(known, func(err error) bool { return errors.Is(u.Err, err) }):
		case !strings.HasPrefix(u.Err.Error(), "configuration of etcd: "):
			t.Errorf("unknown error: %v", u.Err)
		}

		if !utf8.ValidString(other) || strings.Contains(other, "\x00") {
			return
		}
		quoted := strings.ReplaceAll(strconv.Quote(other), "%", "%%")
		node := memoryNode{root, serviceSection("EnvironmentFile=" + second + "\nEnvironment=A=" + quoted +
			"\nExecStart=" + server + " ${A} ${B} " + strings.ReplaceAll(quoted, "$", "$$"))}
		node.files[second] = `B="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(other) + `"`
		if u, runs = service.NamedUnit(t.Context(), node, server, "etcd.service"); !runs || u.Err != nil {
			t.Fatalf("%q: %v", node.files, u.Err)
		}
		want := strings.ReplaceAll(other, "$", "$$") // as in any pod
		if got := u.Pod.Pod.Containers[0].Command; !slices.Equal(got, []string{server, want, want, want}) {
			t.Errorf("%q arrives as %q", other, got)
		}
	})
}
