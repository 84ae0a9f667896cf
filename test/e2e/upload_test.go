//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// testUpload uploads a snapshot through a slow network. After a broken connection or the end of the
// workstation, the upload continues with the part that has already arrived. This is the last test on a
// cluster, because it makes the database large.
func (f *fleet) testUpload(t *testing.T) {
	f.fill(t, 48)
	f.saveOver(t)
	slow := f.Node(2)
	slow.Slow(t, "24mbit")
	t.Run("workstation dies", func(t *testing.T) {
		p := f.start(t, f.overSSH("restore", f.work.Path(fromCP1), "--yes")...)
		f.arrived(t, slow, 2<<20)
		p.Kill()
		f.requireOld(t)
	})
	before := f.partial(slow)
	t.Run("network breaks", func(t *testing.T) {
		p := f.start(t, f.overSSH("restore", f.work.Path(fromCP1), "--yes", "--progress=plain")...)
		f.arrived(t, slow, before+2<<20)
		if now := f.partial(slow); now < before {
			t.Errorf("the upload started again: %d bytes before, now %d", before, now)
		}
		slow.CutAll(t)
		f.eventually(t, func(context.Context) error {
			if !strings.Contains(p.Said(), slow.Name) || p.Ended() {
				return errors.New("the output does not show for which node the command waits")
			}
			return nil
		})
		slow.Heal(t)
		slow.Fast(t)
		requireCode(t, done, p.Wait(t))
		f.requireRestored(t)
	})
}

// fill writes that many MiB to keys below /bulk/, which API servers do not use.
func (f *fleet) fill(t *testing.T, mebibytes int) {
	t.Helper()
	f.node.Shell(t, `for i in $(seq "$1"); do head -c 768K /dev/urandom | base64 -w 0 | `+strings.Join(lab.Etcdctl("put"), " ")+` /bulk/$i; done`, fmt.Sprint(mebibytes))
}

// partial returns how many bytes of a snapshot have arrived on the node.
func (f *fleet) partial(n *lab.Node) (largest int64) {
	files, _ := filepath.Glob(filepath.Join(n.Disk(transport.Uploads), "*"))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			largest = max(largest, info.Size())
		}
	}
	return largest
}

func (f *fleet) arrived(t *testing.T, n *lab.Node, bytes int64) {
	t.Helper()
	f.eventually(t, func(context.Context) error {
		if now := f.partial(n); now < bytes {
			return fmt.Errorf("%d bytes of the snapshot are on %s, want %d", now, n.Name, bytes)
		}
		return nil
	})
}
