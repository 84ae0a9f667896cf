package noderun

import "github.com/etcd-restore/etcd-restore/pkg/host/node"

// rewriter returns the sign that a tool generates etcd's manifest from something other than the ConfigMap
// kubeadm-config, or "". Such a tool would not know a new path.
func rewriter(facts *node.Facts) string {
	installer := facts.Setup.OrDefault().Installer
	switch {
	case facts.Etcd.Err != nil || !facts.Etcd.Runner().HasManifest():
		return ""
	case !facts.Role().APIServer:
		return "on a host that only runs etcd, the manifest is not generated from kubeadm-config"
	case installer != nil:
		return installer.Sign
	}
	return ""
}
