package node_test

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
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

// TestUnitInUse checks that the units of packages do not hide the units that a node uses.
func TestUnitInUse(t *testing.T) {
	t.Parallel()
	const (
		units   = "/etc/systemd/system/"
		enabled = units + "multi-user.target.wants/"
		started = "/run/systemd/units/invocation:"
	)
	for name, tc := range map[string]struct {
		signs []string // X is the name of the program
		want  string
	}{
		"no sign":              {nil, "X.service"},
		"an enabled instance":  {[]string{enabled + "X@m1.service"}, "X@m1.service"},
		"a required instance":  {[]string{units + "a.target.requires/X@m1.service"}, "X@m1.service"},
		"a started instance":   {[]string{started + "X@m1.service"}, "X@m1.service"},
		"a longer name":        {[]string{enabled + "X-main.service"}, "X-main.service"},
		"the other has failed": {[]string{enabled + "X.service", started + "X@m1.service"}, "X@m1.service"},
		"another etcd runs":    {[]string{started + "etcd-calico.service"}, "X.service"},
		"during a run": {
			[]string{started + "X.service", units + "X@m1.service.d/zz-etcd-restore.conf"}, "X@m1.service",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := nodetest.New(t)
			const start = "[Service]\nExecStart=/usr/bin/"
			const flags = " --data-dir=/var/lib/%N --initial-advertise-peer-urls=http://etcd.invalid:2380"
			const listen = " --listen-client-urls=http://127.0.0.1:"
			n.Write(t, units+"etcd-calico.service", start+"etcd"+flags+listen+"2")
			programs := map[string]string{"etcd": flags + listen + "1", "kube-scheduler": ""}
			for program, flags := range programs {
				for _, file := range []string{"/lib/systemd/system/X", units + "X@", units + "X-main"} {
					n.Write(t, strings.ReplaceAll(file, "X", program)+".service", start+program+flags)
				}
				for _, sign := range tc.signs {
					n.Write(t, strings.ReplaceAll(sign, "X", program), "")
				}
			}
			f := node.Look(t.Context(), node.Config{Root: n.Node})
			for program := range programs {
				if file, _, err := f.Component(program); file.Name != strings.ReplaceAll(tc.want, "X", program) {
					t.Errorf("the unit of %s is %q, error %v", program, file.Name, err)
				}
			}
		})
	}
}
