package cluster_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeserver"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// screenNode is a transport.Node that derives its answers from a report. A request that would change the node fails the test.
// Keep the list of its made-up answers in testdata/screens/README.md current.
type screenNode struct {
	*world
	host   string
	report *topology.Report // nil on a machine that is not a control-plane node
	runs   []topology.Run   // unfinished
	root   string           // directory with the last snapshot that the node has made
}

func (n *screenNode) Name() string { return n.host }
func (n *screenNode) Close() error { return nil }

func (n *screenNode) Leave(_ context.Context, j transport.Job) error { return n.unexpected(j.Args) }

func (n *screenNode) unexpected(args []string) error {
	n.t.Errorf("%s: unexpected request: %q", n.host, args)
	return errors.ErrUnsupported
}

func (n *screenNode) Run(ctx context.Context, c transport.Command) error {
	if n.report == nil {
		return nodeapi.ErrNoNode
	}

	words := fleettest.Words(c.Args)
	input := []byte(words[len(words)-1])
	if c.Stdin != nil {
		var err error
		if input, err = io.ReadAll(c.Stdin); err != nil {
			return err
		}
	}

	answer, err := n.answer(ctx, words, input)
	if err != nil {
		return err
	}
	return json.NewEncoder(c.Stdout).Encode(answer)
}

func (n *screenNode) answer(ctx context.Context, words []string, input []byte) (any, error) {
	switch name := words[1]; name {
	case "status":
		return n.status(), nil
	case "check":
		return n.facts(), nil
	case "fix":
		return n.previews(ctx, input)
	case "save":
		return n.save(words), nil
	case "plan":
		return n.plan(input)
	case "has":
		return false, nil
	case "drop":
		return nil, nil
	case "describe", "decide":
		work, err := nodeserver.Server{RootFS: n.root}.Accept(name, input)
		if err != nil {
			return nil, err
		}
		return work(ctx)
	}
	return nil, n.unexpected(words)
}

// status returns the report, with the evidence for its revision and the unfinished runs.
func (n *screenNode) status() nodeapi.Status {
	r := *n.report
	if r.Revision() > 0 {
		r.Evidence = []revision.Evidence{{Source: r.Data.Path, Revision: r.Revision(), MemberID: n.id(r.Data.MemberID)}}
	}

	status := nodeapi.Status{Report: r}
	for _, run := range n.runs {
		status.Runs.Unfinished = append(status.Runs.Unfinished, nodeapi.Run{
			Name: run.Name, State: run.State, Step: run.Step, Committed: run.Committed, RunPlan: &nodeapi.RunPlan{DecisionID: run.Decision},
		})
	}
	return status
}

// facts returns the facts for the checks. Situations have no leases, so all leases are current.
func (n *screenNode) facts() proof.Facts {
	r := n.report
	f := proof.Facts{Node: r.Hostname, Time: r.Time, DataDir: r.Data.Path, ForceNewCluster: r.Etcd.ForceNewCluster}
	f.Etcd = proof.Etcd{
		Error: r.Health.Error, MemberID: r.Data.MemberID, ClusterID: r.Data.ClusterID,
		Leader: r.Health.Leader, Term: r.Health.Term, Revision: r.Health.Revision, Alarms: r.Health.Alarms,
	}
	for _, m := range r.Data.Members {
		f.Etcd.Members = append(f.Etcd.Members, proof.Member{ID: m.ID, Name: m.Name, Peers: m.PeerURLs, Clients: m.PeerURLs, Learner: m.Learner})
	}
	f.Hashes = slices.DeleteFunc(slices.Clone(n.in.Hashes), func(h proof.Hash) bool { return h.Member != r.Data.MemberID })

	f.API = proof.API{
		Error: r.APIServer.ReadyError, Stale: r.APIServer.Stale, Revision: r.Health.Revision, DataDir: r.Data.Path,
		Admission: &proof.Admission{}, Controllers: []apiserver.Lease{{Name: "kube-scheduler", Renewed: r.Time}},
	}
	for _, k := range n.kubeNodes() {
		f.API.Nodes = append(f.API.Nodes, apiserver.Node{Name: k.Name, Ready: k.Ready})
		f.API.Kubelets = append(f.API.Kubelets, apiserver.Lease{Name: k.Name, Renewed: r.Time})
	}
	return f
}

// kubeNodes returns the Nodes of the situation, or else a ready one for each member.
func (n *screenNode) kubeNodes() (nodes []topology.KubeNode) {
	if k := n.in.Kubernetes; k != nil {
		return k.Nodes
	}
	for _, m := range n.members {
		nodes = append(nodes, topology.KubeNode{Name: m.Name, Ready: true})
	}
	return nodes
}

func (n *screenNode) previews(ctx context.Context, input []byte) (answer nodeapi.FixAnswer, err error) {
	var request nodeapi.FixRequest
	if err := json.Unmarshal(input, &request); err != nil {
		return answer, err
	}
	if request.Apply {
		return answer, n.unexpected([]string{"fix", string(input)})
	}
	for _, task := range request.Tasks {
		answer.Previews = append(answer.Previews, n.preview(ctx, task))
	}
	return answer, nil
}

// preview returns the real preview if a report is enough for that, and otherwise the name of the action.
func (n *screenNode) preview(ctx context.Context, task nodefix.Task) nodefix.Preview {
	if _, is := task.Do.(nodefix.Preflight); is {
		return nodefix.Preview{}
	}
	if err := n.report.CheckFix(task.Do); err != nil {
		return nodefix.Preview{Error: err.Error()}
	}
	if n.refuses {
		return nodefix.Preview{Error: "<refusal>"}
	}
	n.previewed.Store(true)

	restartsKubelet := (task.Do == decision.StartEtcd{} || task.Do == decision.RestartKubelet{}) && n.report.Kubelet.Running
	if restartsKubelet || task.Do == (decision.MoveAside{}) || task.Do == (decision.StopEtcd{}) {
		facts := &node.Facts{}
		facts.Runs.Path = n.t.TempDir()
		if started := n.report.Kubelet.Started; started != nil {
			facts.Kubelet.State.Started = *started
		}
		return (&nodefix.Node{Facts: facts, Report: n.report}).Preview(ctx, task)
	}

	traits := task.Do.Traits()
	effect := nodefix.Effect{Changes: []string{"<file>"}}
	switch task.Do.(type) {
	case decision.StartRuntime, decision.StartKubelet, decision.RestartKubelet, decision.StartEtcd:
		effect = nodefix.Effect{Programs: []nodefix.Program{{Name: "<program>", State: "stopped"}}}
	case decision.Restart, decision.EndLeftover:
		effect = nodefix.Effect{Programs: []nodefix.Program{{Name: "<program>", State: "running"}}}
	}
	return nodefix.Preview{Does: "<" + strings.TrimSpace(traits.Name+" "+traits.Arg) + ">", Effect: effect}
}

// save writes a snapshot with the revision of the report. A damaged database is repaired completely, and a damaged WAL loses its end.
func (n *screenNode) save(words []string) nodeapi.Saved {
	flag := func(name string) string {
		for _, word := range words {
			if value, found := strings.CutPrefix(word, "--"+name+"="); found {
				return value
			}
		}
		return ""
	}

	d := n.report.Data
	saved := nodeapi.Saved{From: flag("source"), Revision: n.report.Revision(), File: &nodeapi.LentFile{Path: "/snapshot.db"}}
	for _, dir := range d.Others {
		if dir.Path == flag("snapshot") {
			d = topology.Data{Path: dir.Path, Members: n.members}
			saved.Revision = dir.Revision
		}
	}
	if saved.From != nodeapi.FromLive {
		saved.Salvage = salvageOf(d)
	}

	n.root = n.t.TempDir()
	n.data(d.Members, saved.Revision, topologytest.Noon.Add(-time.Minute)).Save(filepath.Join(n.root, saved.File.Path))
	return saved
}

func salvageOf(d topology.Data) *nodeapi.Salvage {
	log := cmp.Or(d.Log, &topology.Log{})
	s := &nodeapi.Salvage{Dir: d.Path, Voters: len(d.Members), Given: 1, Tail: "include", Term: log.LastTerm, Index: log.LastIndex}
	switch {
	case d.Remains != nil:
		s.Damage = d.DatabaseError
	case d.ShortLog:
		s.Lost = d.Unchecked
	default:
		s.Lost = d.DatabaseError
	}
	s.Complete = s.Voters == 1 && s.Lost == ""
	return s
}

// plan accepts the plan of a restore without any check, and lets the data move to a new directory.
func (n *screenNode) plan(input []byte) (*noderestore.Plan, error) {
	var plan noderestore.Plan
	if err := json.Unmarshal(input, &plan); err != nil {
		return nil, err
	}
	old := n.report.Data.Path
	plan.Node = noderun.Part{Member: n.report.Etcd.Name, Mode: noderun.ModeManifest, OldData: old, NewData: fmt.Sprint(old, "-restored-", plan.Decision.ID)}
	return &plan, nil
}
