//go:build release

package release

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// nodePrograms returns the builds for the nodes in the plugin's archive.
func (p platform) nodePrograms() (files []string) {
	for _, arch := range []string{"amd64", "arm64"} {
		if p != (platform{"linux", arch}) {
			files = append(files, "linux_"+arch+"/"+nodeprogram.Name)
		}
	}
	return files
}

// requireNodePrograms checks that an installed plugin has static builds of its version for both kinds of nodes.
func requireNodePrograms(t *testing.T, plugin string, p platform) {
	t.Helper()
	plugin, err := filepath.EvalSymlinks(plugin)
	kit.Must(t, err)
	set := nodeprogram.Set{Installed: &nodeprogram.Installation{Executable: plugin, OS: p.system, Arch: p.arch, Version: "v" + version}}
	for _, machine := range []string{"x86_64", "aarch64"} {
		if b, err := set.Static(machine); err != nil || b.Machine != machine {
			t.Errorf("%v has no program for %s: %v", p, machine, err)
		}
	}
}

func installWithMake(t *testing.T, clone string) {
	prefix := filepath.Join(t.TempDir(), "my programs")
	run(t, clone, nil, "make", "install", "PREFIX="+prefix)
	requireVersion(t, run(t, prefix, nil, "bin/etcdctl-snapshot-x", "version"))
	requireNodePrograms(t, filepath.Join(prefix, "bin", nodeprogram.Name), platform{"linux", runtime.GOARCH})
}

// restoreFromOtherProcessor lets krew install the plugin for the other processor, and starts it through krew's link in an
// emulator. The benchmark of a laptop restores three hosts with it, and checks their data and the bytes on the link.
func restoreFromOtherProcessor(t *testing.T, dist string) {
	other, emulator := "arm64", "qemu-aarch64"
	if runtime.GOARCH == other {
		other, emulator = "amd64", "qemu-x86_64"
	}
	need.Root(t)
	need.Program(t, emulator, "/usr/sbin/sshd", "systemctl", "openssl", "zstd")
	dir, link := t.TempDir(), filepath.Join(krew(t, dist, platform{"linux", other}), "bin", nodeprogram.Name)
	kit.Must(t, os.WriteFile(dir+"/plugin", fmt.Appendf(nil, "#!/bin/sh\nset -u\nexec %s '%s' \"$@\"\n", emulator, link), 0o700))

	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	c.Start(t)
	value := make([]byte, 1e6)
	for i := range 10 { // the limits of the benchmark are relative to the data
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(value)
		_, err := c.Client(t).Put(t.Context(), fmt.Sprint(i), string(value))
		kit.Must(t, err)
	}
	run(t, dir, nil, etcdtest.Binary(t, etcdtest.V37, "etcdctl"), "--endpoints", c.Endpoints()[0], "snapshot", "save", "etcd.db")
	c.Stop(t)
	// The limits are for the slow link of the benchmark. On a fast link, the plugin stops compressing.
	t.Log(run(t, top(t), nil, "go", "run", "./test/bench/laptop", "-plugin", dir+"/plugin", "-snapshot", dir+"/etcd.db", "-latency", "0"))
}
