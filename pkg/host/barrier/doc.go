// Package barrier keeps etcd from starting at the paths that its data or its log had before a run (I11).
//
// Tools such as kubespray write etcd's manifest again from their own files, which still have the earlier path.
// etcd would start there with the old data, or as an empty cluster if that data was removed. So the old data
// moves to PATH-old-ID, and the path gets a barrier:
//
//	data directory   a file "member", where etcd needs a directory
//	log directory    a directory with the name of a segment, where etcd needs a file
//
// A barrier is an ordinary entry of the directory. So it also works in a mount point, and kubeadm reset can
// remove it.
//
// content.go distinguishes etcd's files from those that users and other programs keep in its directories, such
// as the snapshots of a backup job. No command deletes a foreign file (I3).
package barrier
