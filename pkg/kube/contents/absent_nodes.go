package contents

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// NodeState is the state of a Node before a restore.
type NodeState string

// The states.
const (
	NodeExpected NodeState = "expected" // nothing shows that it was absent
	NodeOff      NodeState = "off"      // it was not ready, or its kubelet did not renew its lease
	NodeRemoved  NodeState = "removed"  // only the snapshot has it
)

// NodeStates has the states of all Nodes that existed, by name.
type NodeStates map[string]NodeState

// NodeEvidence is what is known about the time before a restore.
type NodeEvidence struct {
	Begun  time.Time  // when the control plane was stopped; zero if unknown
	States NodeStates // nil if the old data cannot be read
}

// Of returns the state of a Node. notReadySince is from the restored Node, and zero if it is ready. e may be nil.
func (e *NodeEvidence) Of(name string, notReadySince time.Time) NodeState {
	switch {
	case e == nil:
		return NodeExpected
	case e.States[name] != "":
		return e.States[name]
	case e.States != nil:
		return NodeRemoved
	case !notReadySince.IsZero() && notReadySince.Before(e.Begun):
		return NodeOff
	}
	return NodeExpected
}

// maxLeaseAge is the age at which a lease shows that its kubelet is off. Kubelets renew their leases every ten seconds.
const maxLeaseAge = time.Minute

// ReadNodeStates returns the states of the Nodes in a database. It returns an error if no Node was running, because then the missing
// workers are a part of the disaster.
func ReadNodeStates(ctx context.Context, view *keyspace.View) (NodeStates, error) {
	index, err := kubeobject.Open(ctx, view, kubeobject.Options{})
	if err != nil {
		return nil, err
	}
	if err := index.OnePrefix(); err != nil {
		return nil, err
	}

	renewed, end, err := leases(index)
	if err != nil {
		return nil, err
	}

	states := NodeStates{}
	for name, at := range renewed {
		if end.Sub(at) <= maxLeaseAge { // even if its Node was deleted
			states[name] = NodeExpected
		}
	}

	running := false
	for e := range index.Of(schema.GroupResource{Resource: "nodes"}) {
		unready, err := isUnready(index, e)
		if err := errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}

		at, hasLease := renewed[e.Name]
		leaseExpired := hasLease && end.Sub(at) > maxLeaseAge
		if unready || leaseExpired {
			states[e.Name] = NodeOff
		} else {
			states[e.Name] = NodeExpected
			running = true
		}
	}

	if !running {
		return nil, errors.New("it has no Node that was running")
	}
	return states, nil
}

// leases returns when each kubelet has last renewed its lease, and when the control plane has. The clock of a worker may be
// wrong, so it must not decide about other workers. Encrypted leases are omitted.
func leases(index *kubeobject.Index) (kubelets map[string]time.Time, controlPlane time.Time, err error) {
	kubelets = map[string]time.Time{}
	for e := range index.Of(schema.GroupResource{Group: "coordination.k8s.io", Resource: "leases"}) {
		o, err := index.Object(e)
		switch {
		case kubeobject.IsOfValue(err):
		case err != nil:
			return nil, controlPlane, err
		case e.Namespace == corev1.NamespaceNodeLease:
			kubelets[e.Name] = kubeobject.Renewed(o)
		case e.Namespace == "kube-system" && e.Name == "kube-controller-manager":
			controlPlane = kubeobject.Renewed(o)
		}
	}
	return kubelets, controlPlane, nil
}

// isUnready returns false for an encrypted Node.
func isUnready(index *kubeobject.Index, e kubeobject.Entry) (bool, error) {
	o, err := index.Object(e)
	if kubeobject.IsOfValue(err) {
		return false, nil
	}
	var node corev1.Node
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(map[string]any{"status": o.Object["status"]}, &node)
	}
	return !kubeapi.IsNodeReady(&node), err
}
