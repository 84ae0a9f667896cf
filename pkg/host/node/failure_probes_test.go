package node

import (
	"fmt"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestWrongProbe(t *testing.T) {
	t.Parallel()
	const pod = `{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "etcd"}, "spec": {"containers": [{"name": "etcd", "image": "etcd:3.6.4",
 "command": ["etcd", "--listen-metrics-urls=http://127.0.0.1:2381"], "livenessProbe": {"httpGet": {"port": %s}},
 "ports": [{"name": "right", "containerPort": 2381}, {"name": "wrong", "containerPort": 2391}]}]}}`
	const wrong = "its livenessProbe asks port 2391, but its --listen-metrics-urls has port 2381"
	for port, want := range map[string]string{"2381": "", "2379": "", `"right"`: "", "2391": wrong, `"wrong"`: wrong} {
		m, err := staticpod.Parse(fmt.Appendf(nil, pod, port))
		kit.Must(t, err)
		if got := wrongProbe(m, "etcd"); got != want {
			t.Errorf("%s: %q", port, got)
		}
	}
}
