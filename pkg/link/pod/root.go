package pod

import (
	"context"
	"errors"
	"fmt"
	"io"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// hostRoot is the root directory of the node, for a pod in the node's process namespace.
const hostRoot = "/proc/1/root"

// errNoRoot marks a helper pod in which the program cannot change its root directory to the node's.
var errNoRoot = errors.New("no access to the root directory of the node")

// Root returns the directory in which commands find all files of the node. It is / unless the helper pod is confined. A
// confined pod needs Options.HostPID for files outside its mounts.
func (n *Node) Root() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.target.confined() {
		return hostRoot
	}
	return "/"
}

// confined reports whether the commands in the pods of a node only see the mounts of these pods.
func (t *Target) confined() bool { return t.fallback && !t.podless }

// checkRoot returns errNoRoot if the program in a new pod cannot use the root directory of the node. AppArmor, SELinux or a
// mutating webhook can prevent that.
func (n *Node) checkRoot(ctx context.Context) error {
	if n.checked || n.target.confined() {
		return nil
	}

	program := n.opts.Program.Path()
	out := transport.NewOutcome(n.Name(), io.Discard)
	harmless := transport.Command{Args: []string{"node", "request", "machine"}}
	code, err := n.cluster.container(n.name).Agent(ctx, program, harmless, out)
	if err := n.cluster.notRun(ctx, program, code, err); err != nil {
		return fmt.Errorf("%s: %w", n.Name(), err)
	}

	err = out.Err(code)
	if errors.Is(err, transport.ErrProtocol) { // a confined pod would get the same program
		return err
	}
	if err != nil {
		return hint.New(fmt.Errorf("%.0w%.0w%s", ErrNotStarted, errNoRoot, err.Error()), "%s", n.target.overSSH())
	}
	return nil
}

// tryFallback calls attempt, which starts and checks the helper pod. If the cluster forbids a pod for the whole node, it
// calls attempt again for a pod with mounts. If that one works, later pods on the node are like it.
func (n *Node) tryFallback(attempt func() error) error {
	err := attempt()
	if n.checked || n.target.fallback || !forbidsWholeNode(err) {
		return err
	}
	if n.target.pathsErr != nil {
		return hint.New(fmt.Errorf("%w; %w", err, n.target.pathsErr), "%s", n.target.overSSH())
	}

	n.discardPod()
	n.target.fallback = true
	err = attempt()
	if err != nil { // an API server that has just started refuses all pods
		n.discardPod()
		n.target.fallback = false
	}
	return err
}

// forbidsWholeNode reports whether a pod with fewer privileges may avoid an error.
func forbidsWholeNode(err error) bool {
	if apierrors.IsInternalError(err) { // a webhook that does not answer would delay the next pod, too
		return false
	}
	// ErrForbidden counts, because the message of a policy can look like an RBAC error.
	return errors.Is(err, errNoRoot) || errors.Is(err, ErrAdmission) || errors.Is(err, ErrForbidden)
}

// overSSH returns the hint for a node that helper pods cannot access.
func (t *Target) overSSH() hint.Advice {
	return hint.Advise("connect to all control-plane nodes over ssh: %s", t.ssh)
}
