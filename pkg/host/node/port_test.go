package node

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

func TestSharedAddress(t *testing.T) {
	t.Parallel()
	ours := []string{"https://127.0.0.1:2379", "https://10.0.0.1:2380"}
	for theirs, want := range map[string]string{
		"http://localhost:2379": "127.0.0.1:2379",
		"http://0.0.0.0:2380":   "10.0.0.1:2380",
		"http://[::]:2379":      "127.0.0.1:2379",
		"http://localhost:2380": "",
		"http://10.0.0.2:2379":  "",
		"http://localhost:4001": "",
	} {
		if got := sharedAddress(ours, []string{theirs}); got != want {
			t.Errorf("%s: got %q, want %q", theirs, got, want)
		}
	}
}

func TestOtherEtcd(t *testing.T) {
	t.Parallel()
	etcd := func(name, peerURL, dir string) Etcd {
		return Etcd{Name: name, PeerURLs: []string{peerURL}, Storage: staticpod.Storage{Data: staticpod.Location{VolumePath: dir}}}
	}
	const address = "https://10.0.0.1:2380"
	l := inspector{facts: &Facts{Etcd: etcd("cp1", address, "/var/lib/etcd")}}
	for name, c := range map[string]struct {
		running Etcd
		other   bool
	}{
		"the member":               {etcd("cp1", address, "/var/lib/etcd"), false},
		"with its earlier path":    {etcd("cp1", address, "/var/lib/etcd-old"), false},
		"with its earlier address": {etcd("cp1", "https://10.0.0.7:2380", "/var/lib/etcd"), false},
		"a package with its name":  {etcd("cp1", "http://localhost:2380", "/var/lib/etcd/default"), true},
		"another name at its port": {etcd("test", address, "/tmp/test.etcd"), true},
	} {
		if got := l.isOtherEtcd(&c.running); got != c.other {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
