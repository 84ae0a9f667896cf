package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

var (
	// ErrManifest is returned if a manifest is missing, exists twice, or is in the wrong directory.
	ErrManifest = errors.New("manifest is not where it should be")
	// ErrRunning is returned if a pod cannot be stopped and removed.
	ErrRunning = errors.New("still running")
	// ErrNotStopped is returned if the old etcd may still be running.
	ErrNotStopped = errors.New("cannot verify that the old etcd has stopped")
	// ErrNotStarted is returned if the kubelet does not start a pod.
	ErrNotStarted = errors.New("did not start")
)

// Etcd is the component that is stopped last.
const Etcd = "etcd"

// Pod is a static pod of the node.
type Pod struct {
	Component string // "etcd", "kube-apiserver", ...
	File      string // file name of its manifest
	Namespace string
	Name      string // in the manifest; the kubelet appends the name of the node
	Container string // name of the component's container; "" if it is Component
}

func (p Pod) container() string { return cmp.Or(p.Container, p.Component) }

// Runtime is the container runtime.
type Runtime interface {
	Pods(ctx context.Context, f cri.Filter) ([]cri.Pod, error)
	Stop(ctx context.Context, p cri.Pod, grace time.Duration) error
	Remove(ctx context.Context, p cri.Pod) error
}

// Node stops and starts the static pods of this node.
type Node struct {
	Folder  string // the kubelet's manifest directory
	Parked  string // directory for disabled manifests, on the same mount
	PodDirs string // the kubelet's directory of pods; default: /var/lib/kubelet/pods
	Runtime Runtime
	// RestartKubelet restarts the kubelet and waits until it is healthy.
	RestartKubelet func(context.Context) error
	KubeletIsOff   func() bool   // Halt neither waits for a kubelet that is off, nor starts it; nil: the kubelet should run
	Grace          time.Duration // from SIGTERM to SIGKILL
	FS             durable.FS
	Others         []string         // names of other static pods, as in their manifests; they are never stopped
	Setup          *nodesetup.Setup // for the commands in hints; nil: kubeadm's defaults
}

// Limits for the kubelet and the runtime, derived from observations: see the package comment.
const (
	tick             = 50 * time.Millisecond
	workerDelay      = 500 * time.Millisecond // from the removal of a pod's directory until the kubelet has finished with the pod
	releaseTimeout   = 6 * time.Second        // a kubelet without problems finishes with a pod in 3 s
	sandboxTimeout   = 3 * time.Second        // such a kubelet creates a sandbox in less than 1 s
	containerTimeout = 30 * time.Second       // from the sandbox to the running container
	restartTimeout   = 2 * time.Minute        // from the start of a kubelet to the sandboxes of its pods, on a busy node
	stopTimeout      = 20 * time.Second       // in addition to the grace period
)

func (n *Node) podDirs() string {
	if n.PodDirs == "" {
		return nodesetup.DefaultKubeletDir + "/pods"
	}
	return n.PodDirs
}

func (n *Node) in(p Pod) string  { return filepath.Join(n.Folder, p.File) }
func (n *Node) out(p Pod) string { return filepath.Join(n.Parked, p.File) }

// has reports whether r is a pod of p in the runtime. The kubelet appends the name of the node to the name
// in the manifest. So the name of another pod, such as etcd-events, may have the same beginning.
func (n *Node) has(p Pod, r cri.Pod) bool {
	other := slices.ContainsFunc(n.Others, func(name string) bool { return len(name) > len(p.Name) && strings.HasPrefix(r.Name, name+"-") })
	return r.Namespace == p.Namespace && strings.HasPrefix(r.Name, p.Name+"-") && !other && p.runs(r)
}

// runs reports whether r has the container of p. The pod etcd-backup-cp1 does not have it, although its
// name begins with etcd's name. A sandbox without containers cannot be distinguished, so runs returns true.
func (p Pod) runs(r cri.Pod) bool {
	for _, c := range r.Containers {
		if c.Name == p.container() {
			return true
		}
	}
	return len(r.Containers) == 0
}

// Find returns the pods that the runtime has, running or not.
func (n *Node) Find(ctx context.Context, pods ...Pod) ([]cri.Pod, error) {
	all, err := n.Runtime.Pods(ctx, cri.Filter{Static: true})
	if err != nil {
		return nil, err
	}

	var found []cri.Pod
	for _, r := range all {
		for _, p := range pods {
			if n.has(p, r) {
				found = append(found, r)
				break
			}
		}
	}
	return found, nil
}

// Alive returns the pods that may still be running.
func (n *Node) Alive(ctx context.Context, pods ...Pod) ([]cri.Pod, error) {
	found, err := n.Find(ctx, pods...)
	if err != nil {
		return nil, err
	}
	var alive []cri.Pod
	for _, r := range found {
		if r.Alive() {
			alive = append(alive, r)
		}
	}
	return alive, nil
}

// ErrCrashed is returned for a pod that keeps crashing, so that waiting for it is pointless.
var ErrCrashed = errors.New("it is crash-looping")

// maxExits is the number of times that a container may exit before its pod counts as crashing.
const maxExits = 3

// Crashed returns ErrCrashed if the container of a pod has exited maxExits times. It returns nil if the
// runtime does not answer.
func (n *Node) Crashed(ctx context.Context, p Pod) error {
	pods, err := n.Find(ctx, p)
	if err != nil {
		return nil
	}

	var last cri.Container // the runtime also lists earlier containers
	for _, pod := range pods {
		for _, c := range pod.Containers {
			if c.Name == p.container() && cmp.Or(c.Started.Compare(last.Started), cmp.Compare(c.Attempt, last.Attempt)) >= 0 {
				last = c
			}
		}
	}

	if last.State != cri.Exited || last.Attempt+1 < maxExits {
		return nil
	}

	why := last.LastWords()
	if why == "" {
		why = strings.TrimSpace(fmt.Sprintf("exit code %d %s", last.ExitCode, last.Reason))
		if line := service.LogEnd(service.ContainerLog(last.Log)); line != "" {
			why += "; its log ends with: " + line
		}
	}
	return hint.New(fmt.Errorf("%w: its container has exited %d times, most recently: %s", ErrCrashed, last.Attempt+1, why),
		"check its log: %s", nodesetup.ContainerLog(p.container()))
}
