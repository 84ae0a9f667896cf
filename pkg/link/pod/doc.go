// Package pod runs this program on the control-plane nodes of a cluster whose API server
// answers, by exec in a helper pod on each node.
//
// The program in a helper pod changes its root directory to the node's, so it sees the same files as
// over ssh. If admission refuses that pod, or the change fails, a confined pod replaces it. That one has fewer
// privileges, and mounts the directories that the commands usually need, under the same names ([Target.Paths]).
//
// A helper pod uses an image that the node already has ([Target.Image]), so that
// no image is pulled. The program is copied to the node by exec, too, and stays there,
// named by its SHA-256.
//
// A restore stops the API servers, and so breaks the connection. It copies the objects of the
// helper pods to the restored data, so that the next command finds its helper pod again, or
// else creates a new one. A job that has to outlive the connection becomes a static pod
// ([Node.Leave]), which the kubelet runs with or without an API server.
//
// apilink*.go repeats the requests of a workstation to an API server during a short outage of the link, or if a load
// balancer has chosen an API server that hangs.
//
// exec.go runs a command in a container, through the API server.
package pod

import (
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

var (
	// ErrCluster is returned if no node of the cluster runs an etcd that a helper pod can restore.
	ErrCluster = errors.New("no node of this cluster runs kubeadm's etcd")
	// ErrCredentials is returned if the API server does not accept the credentials.
	ErrCredentials = errors.New("credentials not usable")
	// ErrFull is returned if the API server cannot write, because etcd's database is full.
	ErrFull = errors.New("the database of etcd is full, and refuses all writes")
	// ErrForbidden is returned if the user is not authorized.
	ErrForbidden = errors.New("forbidden")
	// ErrAdmission is returned if the user is authorized, but admission control
	// rejects the helper pod.
	ErrAdmission = fmt.Errorf("helper pod %w", transport.ErrRefused)
	// ErrImage is returned if a node has no suitable image for a helper pod.
	ErrImage = errors.New("no image for the helper pod")
	// ErrNotStarted is returned if a helper pod does not start.
	ErrNotStarted = errors.New("helper pod does not start")
)

// namespace is the namespace of the control plane and of the helper pods.
const namespace = "kube-system"

// Options configure the helper pods.
type Options struct {
	Program transport.Program
	Image   string // default: the image of a network pod that has a shell, or else another one with the node's shell
	// HostPID lets even a confined helper pod see the processes of the node. It is needed to find the
	// kubelet. It is not needed to read etcd's data, or to query an etcd that runs in a pod.
	HostPID bool
	// Clients accepts nodes whose API server uses etcd on other hosts.
	Clients bool
	// Replaces refuses clusters of distributions that manage etcd themselves, because the command
	// would replace etcd's data.
	Replaces bool
	// Deadline is the time after which the kubelet stops a helper pod that was not deleted. The
	// default is 15 minutes. A command that still runs then loses its connection.
	Deadline time.Duration
	// StartTimeout limits how long a helper pod may take to start. The default is a minute, and
	// 90 seconds more if the node is ready then.
	StartTimeout time.Duration
}

func (o Options) deadline() time.Duration {
	if o.Deadline == 0 {
		return 15 * time.Minute
	}
	return o.Deadline
}

func (o Options) startTimeout() time.Duration {
	if o.StartTimeout == 0 {
		return time.Minute
	}
	return o.StartTimeout
}
