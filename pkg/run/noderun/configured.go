package noderun

// Configured describes etcd's data directory in kubeadm's configuration.
type Configured struct {
	DataDir string // "" if it is not known
	Omitted bool   // the configuration has no such field, so DataDir is kubeadm's default

	ClusterAPI bool // Cluster API manages the machines, and writes the configuration at each rollout
}

// sign returns the sign that another program writes the configuration, or "". That program would discard a new path.
func (c Configured) sign() string {
	if c.ClusterAPI {
		return "Cluster API manages the machines, and would discard another path"
	}
	if !c.Omitted {
		return ""
	}
	return "kubeadm-config has no etcd.local.dataDir, so a tool such as Cluster API writes it, and would discard another path"
}
