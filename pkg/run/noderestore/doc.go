// Package noderestore restores etcd on the control-plane node on which it runs, with or without an API
// server.
//
// A Plan describes the whole restore in advance. Its Decision is the same on all nodes (I4): snapshot,
// token, members and revision. Its Part belongs to this node: directories, manifests and the edits to them.
// Everything else is determined again on the node, so a plan contains facts and no commands (I10).
//
// The journal records every step of these phases:
//
//	stage         write the new data directory next to the old one, while everything is running
//	stop          disable the manifests, stop the containers, and prove that they have stopped (I6)
//	cutover       change etcd's manifest to the new directory, or exchange the names of the directories
//	start         start etcd, then the commit point (I7), then start the API server and the controllers
//	verify        check what clients see: ready, a revision above all earlier ones, old watches ended
//	post-restore  move the old data aside and leave a barrier (I11), update kubeadm-config, remove the
//	              endpoints of API servers that no longer exist
//
// A downgrade also exchanges the manifests for those of the snapshot's version (replace.go).
//
// If a step fails before the commit point, all nodes roll back, and each node informs the other nodes
// (rollback.go). After the nodes have met, a node must first make sure that no other node has committed or
// will commit (commit.go). After the commit point, a run can only continue.
package noderestore
