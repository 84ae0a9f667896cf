// Package downgrade finds the manifests that a control-plane node had before an upgrade of Kubernetes.
//
// A snapshot from before the upgrade shows which versions ran (past.go). Each component that has another version
// now gets its manifest from the first of these sources that has a usable one (manifests.go):
//
//  1. the copies that kubeadm upgrade leaves on the node (backup.go)
//  2. the mirror pod of the component in the snapshot (mirror.go), without the changes of admission (merge.go)
//  3. kubeadm, with the configuration in the snapshot and the manual edits of the current manifests (generate.go)
//
// etcd only gets flags that its version knows (etcdflags.go). The package changes nothing on the node.
package downgrade

import "errors"

// ErrRefused is returned if a control plane cannot return to the version of a snapshot.
var ErrRefused = errors.New("cannot downgrade")
