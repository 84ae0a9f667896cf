// Package nodesetup describes how a control-plane node is set up: where its files and sockets are, which versions it runs, how
// its controllers elect a leader, and which installer writes its manifests. It also has kubeadm's default paths, which no
// other package repeats.
//
// The package reads nothing, so every package can use it. Node.Setup in pkg/host/kubeadm reads the description from a node.
//
// runner*.go describes what runs a component of a control plane, such as the kubelet or a systemd unit. Code
// asks a [Runner] for the property that it depends on, so that a new kind of runner is a new row in runner_kinds.go.
//
// components.go has the names of the programs of a control plane. They are also the names of their manifests, pods and
// containers in kubeadm clusters.
package nodesetup
