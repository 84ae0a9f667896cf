package fleettest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// Rooted is a node in a directory of this machine.
type Rooted struct {
	transport.Node
	Root, state string
	Before      func(args []string) // called with the Words of each command; may be nil

	Amend func(*topology.Report) // sets the facts that a directory cannot have, such as a kubelet; may be nil

	Bytes *atomic.Int64 // of all requests and answers
}

// Run implements transport.Node.
func (r *Rooted) Run(ctx context.Context, c transport.Command) error {
	words := Words(c.Args)
	if r.Before != nil {
		r.Before(words)
	}

	c.Args = slices.Insert(slices.Clone(c.Args), 2, "--rootfs", r.Root, "--state-dir", r.state)
	r.Bytes.Add(int64(len(strings.Join(c.Args, " "))))
	if c.Stdin != nil {
		c.Stdin = io.TeeReader(c.Stdin, counter{r.Bytes})
	}
	if c.Stdout != nil {
		c.Stdout = io.MultiWriter(c.Stdout, counter{r.Bytes})
	}

	if words[1] == "status" {
		return r.runStatus(ctx, c)
	}
	return r.Node.Run(ctx, c)
}

// runStatus sends the request "status", and sets the privileges in its report, so that they do not depend on the user of the test.
// That user owns all files of the node, and so sees what root sees on a real one.
func (r *Rooted) runStatus(ctx context.Context, c transport.Command) error {
	var answer bytes.Buffer
	out := c.Stdout
	c.Stdout = &answer
	err := r.Node.Run(ctx, c)
	var status nodeapi.Status
	if json.Unmarshal(answer.Bytes(), &status) != nil {
		return err
	}
	status.Root = true
	if r.Amend != nil {
		r.Amend(&status.Report)
	}
	return errors.Join(err, json.NewEncoder(out).Encode(status))
}

type counter struct{ *atomic.Int64 }

func (c counter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

// Uploads returns the paths of the node's uploads.
func (r *Rooted) Uploads() []string {
	all, _ := filepath.Glob(filepath.Join(r.state, "uploads", "*")) // the pattern is valid
	return all
}

// Plane is a control plane in directories, with real members. The test binary runs the commands on its nodes, so
// TestMain has to run the program if it gets arguments.
type Plane struct {
	Nodes   []*Rooted
	Cluster *etcdtest.Cluster
}

// NewPlane starts three members.
func NewPlane(t *testing.T) *Plane {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	first := nodetest.New(t)
	p := &Plane{Cluster: etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 3, TLS: first.TLS(t)})}
	for i, m := range p.Cluster.Members {
		n := first
		if i > 0 {
			n = nodetest.New(t)
			if err := os.CopyFS(n.PKI(""), os.DirFS(first.PKI(""))); err != nil {
				t.Fatal(err)
			}
		}
		n.Host(t, p.Cluster, m)
		p.Nodes = append(p.Nodes, &Rooted{Bytes: new(atomic.Int64), Node: transport.NewLocal("host"+fmt.Sprint(i+1), program), Root: n.Root, state: filepath.Join(t.TempDir(), "state")})
	}

	p.Cluster.Start(t)
	return p
}

// Put writes n keys, and returns the last revision.
func (p *Plane) Put(t *testing.T, n int) (revision int64) {
	t.Helper()
	client := p.Cluster.Client(t)
	for i := range n {
		put, err := client.Put(t.Context(), fmt.Sprintf("/registry/pods/%d", i), "value")
		if err != nil {
			t.Fatal(err)
		}
		revision = put.Header.Revision
	}
	return revision
}

// All returns the connections to the nodes.
func (p *Plane) All() *fleet.Nodes {
	n := &fleet.Nodes{}
	for _, node := range p.Nodes {
		n.All = append(n.All, node)
	}
	return n
}

// CheckClean checks that no snapshot is left on any node.
func (p *Plane) CheckClean(t *testing.T) {
	t.Helper()
	for _, n := range p.Nodes {
		if left := n.Uploads(); len(left) > 0 {
			t.Errorf("left: %v", left)
		}
	}
}

// Destroy removes the data of a stopped member.
func (p *Plane) Destroy(t *testing.T, i int) {
	t.Helper()
	if err := os.RemoveAll(filepath.Join(p.Cluster.Members[i].DataDir, "member")); err != nil {
		t.Fatal(err)
	}
}

// Survey returns the state of the control plane.
func (p *Plane) Survey(t *testing.T) *topology.ControlPlane {
	t.Helper()
	c, err := New(p.All().All...).Survey(t.Context(), fleet.SurveyRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}
