package results

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// TestInEtcd checks that text from a node cannot become a part of a command.
func TestInEtcd(t *testing.T) {
	t.Parallel()
	r := &topology.Report{Health: topology.Health{Endpoint: "https://127.0.0.1:2379"}}
	r.Etcd.Unit, r.Etcd.Client = "etcd.service", map[string]string{"cacert": "/ca.pem", "cert": "`reboot`", "x; reboot": "x"}
	if got := InEtcd(r, "defrag"); got != "etcdctl --endpoints https://127.0.0.1:2379 --cacert /ca.pem --cert '`reboot`' --command-timeout 1h defrag" {
		t.Error(got)
	}
}
