package node_test

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/node"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// TestOnlyInstalled checks that the etcd unit of Debian's package is ignored after its installation. It
// counts as soon as there is a sign that it is used, or could be.
func TestOnlyInstalled(t *testing.T) {
	t.Parallel()
	const dir = "/var/lib/etcd/default"
	for name, tc := range map[string]struct {
		file, text string
		counts     bool
	}{
		"after the installation":     {},
		"it has data":                {dir + "/member/snap/db", "", true},
		"its disk is not mounted":    {"/etc/fstab", "/dev/sdb1 /var/lib/etcd ext4 defaults 0 2\n", true},
		"other members can reach it": {"/etc/default/etcd", "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.9:2380\n", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := nodetest.New(t)
			n.Write(t, "/lib/systemd/system/etcd.service", "[Service]\nEnvironment=ETCD_DATA_DIR="+dir+"\nEnvironmentFile=-/etc/default/%p\nExecStart=/usr/bin/etcd\n")
			if tc.file != "" {
				n.Write(t, tc.file, tc.text)
			}
			if f := node.Look(t.Context(), node.Config{Root: n.Node}); (f.Etcd.Unit != "") != tc.counts {
				t.Errorf("the unit is %q, error %v", f.Etcd.Unit, f.Etcd.Err)
			}
		})
	}
}
