package nodeserver

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// TestRequestParsesOnce compares the allocations of requests with those of parsing the node's only manifest, which is large.
func TestRequestParsesOnce(t *testing.T) { // not parallel: allocations are counted for the whole process
	manifest := "apiVersion: v1\nkind: Pod\nmetadata: {name: large}\nunknown:\n" + strings.Repeat("- word\n", 5000)
	n := nodetest.New(t)
	n.Write(t, "/etc/kubernetes/manifests/large.yaml", manifest)
	once := testing.AllocsPerRun(1, func() {
		_, err := staticpod.Parse([]byte(manifest))
		kit.Must(t, err)
	})

	// Without an API server, encryption-config reads the node a second time, to find its role.
	for name, want := range map[string]error{"role": nil, "encryption-config": fs.ErrNotExist} {
		got := testing.AllocsPerRun(1, func() {
			work, err := Server{RootFS: n.Root}.Accept(name, nil)
			kit.Must(t, err)
			if _, err := work(t.Context()); !errors.Is(err, want) {
				t.Fatalf("%s: got %v, want %v", name, err, want)
			}
		})
		if got > 1.5*once {
			t.Errorf("%s allocates as much as %.1f parses", name, got/once)
		}
	}
}
