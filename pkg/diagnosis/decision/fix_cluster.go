package decision

// This file has the fixes that change what the cluster has stored. A node carries them out through its etcd and its API server.

// RemoveMember removes the member of a node that the user has asserted as destroyed.
type RemoveMember struct {
	ID string // hexadecimal
}

// Traits implements Action.
func (a RemoveMember) Traits() Traits { return Traits{Name: "remove", Arg: a.ID, By: OtherMember} }

// Disarm disarms the alarms of members that were removed.
type Disarm struct{}

// Traits implements Action.
func (Disarm) Traits() Traits { return Traits{Name: "disarm", By: OtherMember} }

// PublishPeerURL stores the real peer URL of the only member, so that another one can reach it.
type PublishPeerURL struct{}

// Traits implements Action.
func (PublishPeerURL) Traits() Traits { return onNode("publish peer URL", "", LeavesEtcd) }

// PublishAddress stores the address of the only member in the member list, and in kubeadm's ConfigMaps.
type PublishAddress struct{}

// Traits implements Action.
func (PublishAddress) Traits() Traits { return onNode("publish address", "", LeavesEtcd) }

// PublishDataDir stores etcd's data directory in kubeadm-config.
type PublishDataDir struct{}

// Traits implements Action.
func (PublishDataDir) Traits() Traits { return onNode("publish data directory", "", LeavesEtcd) }

// MarkControlPlane gives the Node object the label of the control plane.
type MarkControlPlane struct {
	Taint bool // it also adds the taint
}

// Traits implements Action.
func (a MarkControlPlane) Traits() Traits {
	t := onNode("mark control plane", "", LeavesEtcd)
	if a.Taint {
		t.Arg = "with taint"
	}
	return t
}

// ReplaceEvents gives the node a new member of the etcd for events, which copies the data of the other members.
type ReplaceEvents struct{}

// Traits implements Action.
func (ReplaceEvents) Traits() Traits { return onNode("replace events member", "", LeavesEtcd) }
