package node

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// Without a manifest, a directory that a restore or a rejoin has replaced must not pass for the member's data.
func TestReplacedDirectoryIsNotAssumed(t *testing.T) {
	t.Parallel()
	const other = "/var/lib/etcd-old"
	for replaced, want := range map[bool]string{false: other, true: nodesetup.Default().Etcd.DataDir} {
		l := newInspector(Config{Root: nodetest.New(t).Node})
		d := Data{Found: []Found{{Path: other, Replaced: replaced}}}

		l.assume(&d)
		if d.Dir.Path != want {
			t.Errorf("replaced: %v, assumed: %s", replaced, d.Dir.Path)
		}
	}
}
