package decision

// This file has the fixes that change the files of a node. The node checks their arguments against its own facts.

// RenewCertificates renews the certificates of kubeadm and of the kubelet that have expired, or are about to.
type RenewCertificates struct{}

// Traits implements Action.
func (RenewCertificates) Traits() Traits { return onNode("renew certificates", "", UnblocksEtcd) }

// CreateCertificate creates a certificate that is missing, or lacks etcd's address.
type CreateCertificate struct {
	Name string // that kubeadm has for it
}

// Traits implements Action.
func (a CreateCertificate) Traits() Traits { return onNode("create certificate", a.Name, UnblocksEtcd) }

// RestoreManifest writes the manifest of a component: from a copy on the node, or else from its mirror pod.
type RestoreManifest struct{ Component string }

// Traits implements Action.
func (a RestoreManifest) Traits() Traits {
	return onNode("restore manifest", a.Component, ifEtcd(a.Component, RepairsEtcd))
}

// RestoreKubeletConfig writes the kubelet's configuration file, if that is missing or empty, and restarts the kubelet.
type RestoreKubeletConfig struct{}

// Traits implements Action.
func (RestoreKubeletConfig) Traits() Traits {
	return onNode("restore kubelet configuration", "", ThroughKubelet)
}

// RevertManifest gives the manifest of a component the image and the flags of its mirror pod.
type RevertManifest struct{ Component string }

// Traits implements Action.
func (a RevertManifest) Traits() Traits {
	return onNode("revert manifest", a.Component, ifEtcd(a.Component, RepairsEtcd))
}

// MoveStray moves a file out of the manifest directory.
type MoveStray struct{ File string }

// Traits implements Action.
func (a MoveStray) Traits() Traits { return onNode("move stray", a.File, IfFileIsEtcd) }

// SetFlag sets or removes a flag in the manifest or the unit of a component.
type SetFlag struct {
	Component string // such as kube-apiserver
	Name      string // without dashes
	Value     string // "": the flag is removed
}

// Traits implements Action.
func (a SetFlag) Traits() Traits {
	return onNode("set flag", a.Component+" --"+a.Name+"="+a.Value, ifEtcd(a.Component, EditsEtcd))
}

// SetDataDir points etcd's manifest or unit at the directory with its data.
type SetDataDir struct{}

// Traits implements Action.
func (SetDataDir) Traits() Traits { return onNode("set data directory", "", RepointsEtcd) }

// ChangeAddress writes a new address into the files of the only member's node.
type ChangeAddress struct{ Address string }

// Traits implements Action.
func (a ChangeAddress) Traits() Traits { return onNode("change address", a.Address, RepairsEtcd) }

// MoveAside leaves a stopped member without data. The later steps of all nodes rely on that.
type MoveAside struct{}

// Traits implements Action.
func (MoveAside) Traits() Traits { return Traits{Name: "move aside", By: OwnNode, Etcd: StopsEtcd} }
