// Package fleettest contains nodes and a workstation for the tests of procedures and of their commands.
package fleettest

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// Node is a transport.Node with fixed answers.
type Node struct {
	Host string
	// Answer returns the output for the Words of a command: a string as it is, anything else as JSON.
	Answer func(args []string) (any, error)
	Jobs   []transport.Job // that were started
}

// Words returns the arguments of a command without the word "request", so that the second one is the name of the command or
// of the request.
func Words(args []string) []string {
	return slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "request" })
}

// Name implements transport.Node.
func (n *Node) Name() string { return n.Host }

// Close implements transport.Node.
func (n *Node) Close() error { return nil }

// Leave implements transport.Node.
func (n *Node) Leave(_ context.Context, j transport.Job) error {
	n.Jobs = append(n.Jobs, j)
	return nil
}

// Run implements transport.Node.
func (n *Node) Run(_ context.Context, c transport.Command) error {
	answer, err := n.Answer(Words(c.Args))
	if transport.IsDrop(err) && !slices.Contains(c.Args, "follow") { // so that tests do not wait for the end of an outage
		return transport.Lasting(err)
	}
	if err != nil {
		return err
	}
	if c.Stdout == nil {
		return nil
	}

	if lines, ok := answer.(string); ok {
		_, err = io.WriteString(c.Stdout, lines)
		return err
	}
	return json.NewEncoder(c.Stdout).Encode(answer)
}

// Facts returns the facts about a member of a cluster of two, without a restore.
func Facts(name, id string) proof.Facts {
	now := time.Now().UTC()
	return proof.Facts{
		Node: name, Time: now, DataDir: nodesetup.DefaultDataDir,
		Etcd: proof.Etcd{MemberID: id, ClusterID: "c1", Leader: "a1", Term: 2, Revision: 100, Members: []proof.Member{
			{ID: "a1", Name: "cp1", Clients: []string{"https://10.0.0.1:2379"}}, {ID: "a2", Name: "cp2", Clients: []string{"https://10.0.0.2:2379"}},
		}},
		API: proof.API{
			Revision: 100, DataDir: nodesetup.DefaultDataDir, Controllers: []apiserver.Lease{{Name: "kube-scheduler", Renewed: now}},
			Kubelets: []apiserver.Lease{{Name: "cp1", Renewed: now}, {Name: "cp2", Renewed: now}},
			Nodes:    []apiserver.Node{{Name: "cp1", Ready: true}, {Name: "cp2", Ready: true}},
		},
	}
}
