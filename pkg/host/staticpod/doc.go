// Package staticpod reads the static pods of a node, finds the directories with etcd's data, and edits a
// manifest so that etcd uses other directories.
//
// The kubelet runs every file in its directory of manifests, unless the name begins with a dot: a backup copy of
// etcd.yaml there is a second etcd. So [Read] reads all files, and [Folder.Findings] returns those that do not
// belong there.
//
// etcd's settings are flags and environment variables ([Container.EtcdFlags]). Mounts and volumes determine which
// directories of the node they mean ([Manifest.Storage]). To move the data, one value changes: the hostPath.path
// of the volume with the data. [Manifest.Apply] replaces it in the text and leaves every other byte unchanged.
//
// This package writes no files. The caller has to rename an edited manifest into the directory, at the right
// moment.
//
// yaml*.go reads YAML and JSON as Kubernetes does. It can replace a string in a file without changing
// any other byte: comments, order, quotes, line endings and anchors remain.
//
// It parses each text with two libraries: the library of Kubernetes determines the values, the second library
// only their positions. After a replacement, it parses the new text. If not exactly one value has changed, it
// returns an error.
package staticpod

import (
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// Errors of manifests.
var (
	// ErrManifest is returned if the kubelet cannot run a file, or might understand it differently than this
	// package.
	ErrManifest = errors.New("not a pod manifest")
	// ErrNoEtcd is returned if no pod runs etcd.
	ErrNoEtcd = errors.New("no etcd found")
	// ErrSeveral is returned if several files or containers run the same program of the control plane.
	ErrSeveral = reason.New(reason.SeveralManifests, "more than one manifest")
)

// Errors of etcd's flags.
var (
	// ErrWrapped is returned if a container starts its program through another program, so that the flags are
	// not in the manifest.
	ErrWrapped = errors.New("started by another program")
	// ErrConfigFile is returned if etcd reads its configuration from a file. It ignores all flags then.
	ErrConfigFile = errors.New("etcd is configured by a file")
	// ErrUnknown is returned if a flag has a value that is only known in the running pod.
	ErrUnknown = errors.New("value is not in the manifest")
)

// Errors of etcd's directories.
var (
	// ErrNotOnHost is returned if a directory is not one of the node's.
	ErrNotOnHost = errors.New("directory is not on the node")
	// ErrBelow is returned if the data is only a part of its volume, and the new directory does not have the
	// same position in another directory that could replace the volume's.
	ErrBelow = errors.New("directory is a part of a larger volume")
	// ErrShared is returned if the volume contains other files, too, which would move with the data.
	ErrShared = errors.New("volume has other uses")
	// ErrChanged is returned if a manifest does not contain the value that is to be replaced.
	ErrChanged = errors.New("manifest has changed")
)
