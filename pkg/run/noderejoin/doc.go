// Package noderejoin adds the etcd of this control-plane node to a running cluster again, for example
// because a restore has excluded the node, or because its data was lost.
//
// It does the same as kubeadm join, but on a node that has already joined before. Its phases:
//
//	stage        copy the manifests
//	stop         disable the manifests, stop the containers, and prove that they have stopped (I6)
//	join         create an empty data directory; add a learner to the cluster, which replaces the
//	             old member; start etcd and wait until it has all data; make it a voter, which is
//	             the commit point
//	start        start the API server and the controllers
//	verify       wait until the API server is ready
//	post-rejoin  put a barrier at the earlier paths of the data (I11); remove the old manifest, because
//	             the run has a copy
//
// The old data is preserved next to the new data. If the new data needs the same path because of kubeadm's
// configuration, the old data is moved aside. Like with kubeadm, this node's own certificates give access
// to the cluster. So after the run has begun, no other machine has to do anything.
package noderejoin

import "errors"

// ErrPlan is returned if a file is not the plan of a rejoin.
var ErrPlan = errors.New("not a plan to rejoin")
