package proof

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
)

// NodeProblem describes a Node whose kubelet does not report to the cluster.
type NodeProblem struct {
	Name    string `json:"name"`
	Worker  bool   `json:"worker"`
	State   State  `json:"state"` // ok if it was absent before the restore
	Message string `json:"message"`

	Before contents.NodeState `json:"before,omitempty"` // off or removed, if it was absent before the restore
}

// shownWorkers is the number of workers that the evidence names for each kind of problem.
const shownWorkers = 3

// nodes checks that every kubelet reports to the cluster.
func (e *evaluation) nodes(f *finding) {
	n, ok := e.witness(f, func(a API) string { return a.NodesError })
	if !ok {
		return
	}

	for _, name := range e.unregistered(n.API.Nodes) {
		f.fail("%s is not registered as a node: its kubelet registers it when it starts", name)
		f.next = "restart it there: systemctl restart kubelet; then, there too: " + n.Setup.Kubectl("label node "+hint.Path(name)+" node-role.kubernetes.io/control-plane=")
	}
	e.clocks(f, n)

	leases := map[string]time.Time{}
	for _, l := range n.API.Kubelets {
		leases[l.Name] = e.by(n, moment{l.Renewed, l.Name})
	}

	ready := 0
	for _, node := range n.API.Nodes {
		p := NodeProblem{Name: node.Name, Worker: !node.ControlPlane && !e.asked(node.Name)}
		p.State, p.Message = e.kubelet(n, node, leases)
		switch {
		case slices.Contains(e.scope.Excluded, node.Name):
			f.see("%s is excluded", node.Name)
		case p.State == OK:
			ready++
		default:
			if before := e.scope.Before.Of(node.Name, node.Since); p.Worker && before != contents.NodeExpected {
				p.State = OK
				p.Before = before
			}
			e.problems = append(e.problems, p)
		}
	}

	if ready > 0 {
		f.see("%d of %d ready, their leases renewed", ready, len(n.API.Nodes))
	}
	summarize(f, e.problems)
}

// kubelet judges one Node. n is the node that has listed it, and the times of the leases are by the clock of n.
func (e *evaluation) kubelet(n Facts, node apiserver.Node, leases map[string]time.Time) (_ State, message string) {
	renewed, has := leases[node.Name]
	age := n.Time.Sub(renewed)
	switch {
	case !node.Ready:
		return Failed, node.Name + ": " + cmp.Or(node.Message, "not ready")
	case !has:
		return Failed, node.Name + " has no lease"
	case age > patience && !e.asked(node.Name): // the API server reports it as ready, so it renews the lease
		return Unknown, fmt.Sprintf("%s is ready, but its lease is from %s ago: its clock may be behind", node.Name, round(age))
	case age > patience:
		return Failed, fmt.Sprintf("%s last renewed its lease %s ago", node.Name, round(age))
	case e.run != nil && renewed.Before(e.by(n, e.served)):
		return Failed, node.Name + " has not renewed its lease since the restore"
	}
	return OK, ""
}

// summarize adds the problems of all control-plane nodes and of the first workers to the evidence, and counts the others.
func summarize(f *finding, problems []NodeProblem) {
	for _, kind := range []struct {
		state      State
		report     func(string, ...any)
		rest, next string
	}{
		{Failed, f.fail, "are not ready or do not renew their leases", "start the machine, or delete its Node if it is gone; if it runs, check its kubelet's log: journalctl -u kubelet"},
		{Unknown, f.doubt, "are ready with an old lease", compareClocks},
	} {
		workers := 0
		for _, p := range problems {
			if p.State != kind.state {
				continue
			}
			f.next = cmp.Or(f.next, kind.next)
			if p.Worker {
				workers++
			}
			if !p.Worker || workers <= shownWorkers {
				kind.report("%s", p.Message)
			}
		}
		if workers > shownWorkers {
			kind.report("%d workers in all %s (-o json lists them)", workers, kind.rest)
		}
	}

	absent := map[contents.NodeState][]string{}
	for _, p := range problems {
		absent[p.Before] = append(absent[p.Before], p.Name)
	}
	if names := absent[contents.NodeOff]; len(names) > 0 {
		f.note("already off or not ready before: %s", notation.Some(names, shownWorkers))
	}
	if names := absent[contents.NodeRemoved]; len(names) > 0 {
		f.note("removed since the snapshot, so delete their Nodes if the machines are gone: %s", notation.Some(names, shownWorkers))
	}
}

// unregistered returns nodes that answer and that the API server does not know, because they joined
// after the snapshot was taken. If members have other names than their nodes, this cannot be
// determined, and the result is empty.
func (e *evaluation) unregistered(known []apiserver.Node) (missing []string) {
	for _, n := range e.apis {
		name := cmp.Or(n.KubeNode, n.Node)
		if !slices.ContainsFunc(known, func(k apiserver.Node) bool { return k.Name == name }) {
			missing = append(missing, name)
		}
	}
	if len(missing) == len(e.apis) {
		return nil
	}
	return missing
}
