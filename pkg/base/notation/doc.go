// Package notation defines how values are written as text, for users, shells and JSON, and reads them back.
//
// english.go formats lists and periods for messages.
//
// nodepath.go parses the names of files on nodes, such as cp1:/var/backups/etcd.db.
//
// runid.go makes and reads the IDs of runs. An ID begins with its time, so IDs sort by age.
//
// document.go reads and writes JSON files that have an apiVersion and a kind.
//
// version.go reads versions of etcd and Kubernetes as their vendors write them, in the tag of an image or in
// kubeadm's configuration.
//
// jsonfield.go converts values to fields of a JSON result. Missing values are omitted or empty, never
// null.
//
// paths.go compares the paths of a node.
//
// loopback.go finds the host in a URL, and recognizes the hosts that every machine uses for itself.
//
// escape.go writes names and keys with invisible bytes so that they are safe to print, and can be typed.
//
// shell.go quotes arguments for commands that users paste into a shell.
package notation
