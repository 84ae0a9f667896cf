package noderun

import (
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// MayCheckPeers reports whether the new etcd may compare its data with its peers' data when it starts. It returns false only
// if the flags are known, and do not mention that check.
func (m *Machine) MayCheckPeers() bool {
	file, err := m.OldEtcd().Manifest()
	if err != nil || m.Part.replaces(controlplane.Etcd) {
		return true
	}
	return mayCheckPeers(node.EtcdOf(file))
}

func mayCheckPeers(etcd node.Etcd) bool {
	if etcd.Err != nil || etcd.FlagsErr != nil {
		return true
	}
	for _, name := range []string{"config-file", "experimental-initial-corrupt-check"} {
		if flag, err := etcd.Flags.Get(name); err != nil || flag.Value != "" {
			return true
		}
	}
	gates, err := etcd.Flags.Get("feature-gates")
	return err != nil || strings.Contains(gates.Value, "InitialCorruptCheck") || strings.Contains(gates.Value, "AllAlpha")
}
