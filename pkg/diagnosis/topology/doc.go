// Package topology combines the reports of all nodes into the state of a control plane.
//
// A Report contains what one node knows about itself, in the format of `node status -o json`. Each fact
// that could not be determined has an error field. New combines the reports with the data of
// Kubernetes, if an API server answers, and with etcd's list of members. Each contradiction between
// these sources becomes a Finding, with a way to resolve it. The Verdict summarizes the state:
//
//	c, err := New(Input{Answers: answers, Kubernetes: kube}, Choice{})
//	c.Verdict.Message // On cp2, the kubelet is not running; ...
//	err = c.Check()   // what has to be resolved before a restore begins
//
// New depends only on its input, which package collect gathers. It does not contact any server.
//
// The files facts*.go derive facts from the reports. Each file condition_*.go returns a decision for one problem, in the order
// of catalogue.go. guards*.go mark the steps that must not be taken, and words_*.go have commands and sentences.
//
// split.go describes a control plane whose nodes have the data of several clusters, as after a restore by hand on each node.
//
// One restore replaces all these clusters, if the nodes are proven to belong together. The proof has two parts, because the IDs in
// the data show nothing: New checks that all nodes have the same CAs, and [Split.CheckMembers] that one member list has
// all their addresses. The CAs alone would not do, because several control planes can share them.
//
// fact.go represents a value that may be unknown. Code that uses it must distinguish a value that
// does not exist from a value that could not be determined.
//
// hashes.go checks whether the members of an etcd cluster have the same data. A disk that was
// restored from a copy, bad memory or a bug in etcd can give a member other keys than the rest, at the same
// revision and with the same log. That member continues to serve, and only a hash of its keys shows the
// difference.
package topology

import "errors"

var (
	// ErrDisagree is returned if the sources disagree on the nodes and members of the cluster, so that
	// a restore cannot begin.
	ErrDisagree = errors.New("it is not clear which nodes belong to the control plane")
	// ErrExternal is returned if etcd runs on other hosts, and none of them was asked.
	ErrExternal = errors.New("etcd runs on other hosts")
	// ErrBare is returned for a machine that answers and is not a control-plane node, such as a
	// reinstalled one.
	ErrBare = errors.New("it is not a kubeadm control-plane node")
	// ErrSilent is returned for a node at whose address nothing answers. It may be off. After any other
	// error, the node may be running.
	ErrSilent = errors.New("nothing answers at its address")
	// ErrNoPod is returned for a node that does not start helper pods. It may be running: if the API
	// server is down, the kubelet gets no pods.
	ErrNoPod = errors.New("its helper pod does not start")
	// ErrChoice is returned if a Choice does not fit the control plane.
	ErrChoice = errors.New("invalid choice of nodes")
)
