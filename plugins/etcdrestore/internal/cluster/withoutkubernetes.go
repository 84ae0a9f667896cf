package cluster

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// withoutKubernetes reports whether at least one host has answered, and nothing shows that Kubernetes uses this etcd: no
// API server has answered, and no host has an API server, a kubelet or the namespace kube-system. That is not a proof,
// because a stopped etcd does not show its data. So it only selects texts, which must also be true for Kubernetes.
func withoutKubernetes(plane *topology.ControlPlane) bool {
	answered := func(n topology.Node) bool { return n.Report != nil }
	ofKubernetes := func(n topology.Node) bool { return answered(n) && (!n.Report.Bare() || n.Report.System != "") }
	return plane.Kubernetes == nil && !hasAPIServer(plane) &&
		slices.ContainsFunc(plane.Nodes, answered) && !slices.ContainsFunc(plane.Nodes, ofKubernetes)
}
