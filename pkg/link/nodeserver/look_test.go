package nodeserver

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

func TestTooConfined(t *testing.T) {
	t.Parallel()
	hidden := disk.HiddenError("/data")
	visible := node.Kubelet{State: controlplane.KubeletState{PID: 42}}
	for name, tc := range map[string]struct {
		facts   node.Facts
		refused bool
	}{
		"the kubelet's certificate": {node.Facts{Kubelet: visible, Certificates: []node.Certificate{{Err: hidden}}}, false},
		"the data":                  {node.Facts{Kubelet: visible, Data: node.Data{Err: hidden}}, true},
		"the certificates":          {node.Facts{Live: node.Live{Err: hidden}}, true},
		"the manifests":             {node.Facts{Kubelet: visible, Manifests: node.Manifests{Err: hidden}}, true},
		"the manifests, for save":   {node.Facts{Manifests: node.Manifests{Err: hidden}}, false},
	} {
		if err := tooConfined(&tc.facts); (err != nil) != tc.refused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
