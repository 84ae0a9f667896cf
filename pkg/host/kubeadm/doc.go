// Package kubeadm knows the files, the configuration and the program of kubeadm.
//
// [Node] reads the files of a control-plane node that kubeadm has set up:
// its setup (see Node.Read), certificates, the kubelet's configuration, etcd's version in the tag
// of its image, and etcd's data directory in kubeadm's configuration, which upgrades use.
//
// Node only reads files. So it works on a node where nothing runs, and in a container that
// has the root directory of the node mounted elsewhere.
//
// etcdca.go determines whether kubeadm can create and renew certificates on a host, for which it needs the key of their CA.
//
// identity.go distinguishes Kubernetes clusters whose nodes have the same names. It compares the UID
// of the namespace kube-system and the certificate authorities (CAs).
//
// program*.go runs the kubeadm that is installed on this machine.
//
// edits*.go finds manual edits in the manifests that kubeadm has written for a control plane,
// and adds them to kubeadm's configuration, so that kubeadm writes them again.
//
// backup*.go finds the files of a control-plane node, besides etcd's data, that kubeadm cannot
// recreate on a new machine: the CA certificates of the cluster with their keys, additional static pods,
// the files that static pods read, and kubeadm's own manifests, which can have manual edits.
//
// stored*.go reads kubeadm's configuration and etcd's mirror pods from etcd's data, without an API server.
package kubeadm

import "errors"

var (
	// ErrCertificate is returned for a certificate that is invalid, expired, or not valid for its purpose.
	ErrCertificate = errors.New("certificate not usable")
	// ErrVersion is returned if the name of an image does not contain its version.
	ErrVersion = errors.New("version of etcd unknown")
	// ErrConfig is returned if a configuration of kubeadm or the kubelet is invalid.
	ErrConfig = errors.New("invalid configuration")
	// ErrExternal is returned if etcd does not run on the control-plane nodes.
	ErrExternal = errors.New("etcd is external")
)
