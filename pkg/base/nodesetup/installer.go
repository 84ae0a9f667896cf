package nodesetup

// Installer is a program that has run kubeadm on a node. It has its own configuration, from which it may write etcd's manifest
// and kubeadm-config again.
type Installer struct {
	Name string `json:"name"` // one of the names below, or "" for a program that is not known by name
	Sign string `json:"sign"` // the evidence for the installer, as a clause for the user
}

// The installers that are known by name.
const (
	Minikube   = "minikube"
	Kind       = "kind"
	ClusterAPI = "Cluster API"
	Kubespray  = "kubespray"
	KubeOne    = "KubeOne"
	KubeKey    = "KubeKey"
	Sealos     = "Sealos"
)

// ManifestRisk describes the consequence if etcd's manifest gets a new data directory that the installer does not know. i may
// be nil, because an installer need not leave a sign.
func (i *Installer) ManifestRisk() string {
	const barrier = "etcd refuses to start until you run fix-paths"
	switch {
	case i == nil || i.Name == "":
		return "if another program writes the old path into etcd's manifest again, " + barrier
	case i.Name == Minikube:
		return "\"minikube start\" writes the old path into etcd's manifest again, and resets the cluster when etcd does not start there"
	case i.Name == ClusterAPI:
		return "Cluster API writes the old path into kubeadm-config again at its next rollout, so new machines have another path than this one"
	}
	return "if " + i.Name + " writes the old path into etcd's manifest again, " + barrier
}

// NoSwap returns the hint for a node whose data directory cannot be swapped.
func (i *Installer) NoSwap() string {
	return "etcd's manifest can name a new directory instead, with this risk: " + i.ManifestRisk() + ". To accept it, add: --data-dir-mode=manifest"
}

// InstalledBy reports whether the node has a sign of the installer with this name.
func (s *Setup) InstalledBy(name string) bool {
	installer := s.OrDefault().Installer
	return installer != nil && installer.Name == name
}
