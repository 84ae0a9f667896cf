package node

import (
	"context"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeserver"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeStatus returns the command "node status".
func NewCmdNodeStatus(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the state of this node and the next steps",
		Long: `Shows the manifests and containers, etcd's data and health, the kubelet,
certificates, and unfinished restores. On a node without etcd, it shows the
external etcd that the API server uses. No API server is needed.

Nothing is changed, and a running etcd is not disturbed. Facts that cannot be
determined, for example without root, are listed with the reason. The exit code
is 0 in all states. In JSON, verdict.state is healthy, degraded, down,
unfinished or unknown.`,
		Example: `  sudo kubectl etcd-restore node status

  # In a script
  sudo kubectl etcd-restore node status -o json | jq -r .verdict.state`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			facts, err := o.Diagnose(cmd.Context())
			if err != nil {
				return err
			}
			status, err := o.status(cmd.Context(), facts)
			if err != nil {
				return err
			}
			return o.Print(o.Streams.Out, status)
		},
	}
}

// status returns the result of node status. Its verdict is only healthy if no quick check fails.
func (o *NodeOptions) status(ctx context.Context, facts *node.Facts) (nodeStatus, error) {
	s := newNodeStatus(facts, o.Program)
	if s.Verdict.State != topology.StateHealthy || o.RootFS != "" {
		return s, nil
	}

	var all []proof.Facts
	if gathered, err := proof.Gather(ctx, proof.Request{Facts: facts, Node: o.Node(), Kubeconfigs: o.kubeconfigs()}); err == nil {
		all = append(all, gathered) // otherwise each check is unknown
	}
	s.Verdict = s.judge(o.Program, proof.Evaluate(all, proof.Scope{Quick: true}).ForVerdict())
	return s, ctx.Err()
}

// Here describes the role of this machine in a cluster.
type Here struct {
	Name      string
	Planeless bool // it has etcd, but no control plane
	Verdict   results.Verdict
}

// Locate returns [nodeapi.ErrNoNode] on a machine without a control plane and without etcd.
func Locate(ctx context.Context, o *NodeOptions) (Here, error) {
	facts, err := o.Diagnose(ctx)
	if err != nil {
		return Here{}, err
	}
	status, err := o.status(ctx, facts)
	return Here{Name: facts.Hostname, Planeless: facts.Planeless(), Verdict: status.Verdict}, err
}

// nodeStatus is the output of node status -o json.
type nodeStatus struct {
	cli.TypeMeta
	topology.Report
	Verdict results.Verdict `json:"verdict"`
	Runs    runsStatus      `json:"runs"`
}

type runsStatus struct {
	Path       string        `json:"path"`
	Error      string        `json:"error,omitempty"`
	Total      int           `json:"total"`
	Unfinished []nodeapi.Run `json:"unfinished"`
}

// newNodeStatus returns the result for these facts. program is the name of this program for the user.
func newNodeStatus(f *node.Facts, program string) nodeStatus {
	status := nodeserver.NewStatus(f)
	s := nodeStatus{
		TypeMeta: cli.Kind("NodeStatus"),
		Report:   status.Report,
		Runs:     runsStatus{Path: f.Runs.Path, Error: status.Runs.Error, Total: len(f.Runs.Runs), Unfinished: append([]nodeapi.Run{}, status.Runs.Unfinished...)},
	}
	s.Verdict = s.judge(program, topology.Checks{})
	return s
}

// judge returns the verdict on a node, with commands for this node.
func (s *nodeStatus) judge(program string, checks topology.Checks) results.Verdict {
	advice := s.Judge(nodeapi.UnfinishedRuns(s.Runs.Unfinished)).WithChecks(checks)
	v := results.Verdict{State: advice.State, Message: advice.Message, Next: []string{}, Unchecked: checks.Unchecked}
	for _, step := range (decision.Reader{}).List(advice.Steps) {
		v.Next = append(v.Next, s.command(hint.Target{Program: program}, step))
	}
	v.Next = slices.Compact(v.Next) // recover takes several steps
	return v
}

// command converts a step to a command on the node.
func (s *nodeStatus) command(t hint.Target, step decision.Step) string {
	save := hint.OnNode("save", hint.FreeName("snapshot.db", "snapshot-", ".db"))
	switch a := step.Do.(type) {
	case decision.Task:
		return "# " + a.Text + ":"
	case decision.Shell:
		return a.Command
	case decision.Elsewhere:
		return a.Command
	case decision.Status:
		if a.AsRoot {
			return "sudo " + hint.OnNode("status").For(t)
		}
		return hint.OnNode("status").For(t)
	case decision.Wait:
		return hint.OnNode("status").For(t)
	case decision.Check:
		return hint.OnNode("check").For(t)
	case decision.Save:

		return save.For(t)
	case decision.SalvageHere:
		return save.Flag("source", "data-dir").When(a.Partial, "allow-partial").For(t)
	case decision.Plan:
		return hint.OnNode("plan", "SNAPSHOT").For(t)
	case decision.RestoreHere:
		return hint.OnNode("restore", "SNAPSHOT").For(t)
	case decision.Resume:
		return hint.OnNode("resume", a.Run).For(t)
	case decision.Rollback:
		return hint.OnNode("rollback", a.Run).For(t)
	case decision.ShowRun:
		return hint.OnNode("runs", a.Run).For(t)
	case decision.FixPaths:
		return hint.OnNode("fix-paths").Switch("yes").For(t)
	}
	return hint.Plugin("recover").Via(" --local" + cli.OverSSH(s.otherHosts()...)).For(t)
}

// otherHosts returns the logins to the other members, if recover cannot decide without their reports.
func (s *nodeStatus) otherHosts() (logins []string) {
	var urls []string
	switch {
	case !s.Role.HasEtcd():
		urls = s.APIServer.EtcdServers
	case !s.Health.Serves:
		for _, m := range s.Data.Members {
			if m.ID != s.Data.MemberID && len(m.PeerURLs) > 0 {
				urls = append(urls, m.PeerURLs[0])
			}
		}
	}

	for _, raw := range urls {
		if u, err := url.Parse(raw); err == nil && u.Hostname() != "" && !notation.IsLoopback(u.Hostname()) {
			logins = append(logins, "root@"+u.Hostname())
		}
	}
	return logins
}

// Words returns the result as text that fits one screen. The verdict comes last, because the end of the
// output is always visible.
func (s nodeStatus) Words() string {
	var p output.Page
	results.NodeWords(&p, &s.Report)
	s.runWords(&p)
	results.FailureWords(&p, results.OwnFailure(&s.Report), s.Verdict.Message)
	s.Verdict.Words(&p)
	return p.String()
}

func (s nodeStatus) runWords(p *output.Page) {
	if s.Runs.Error == "" && len(s.Runs.Unfinished) == 0 {
		return
	}
	p.Section("UNFINISHED OPERATIONS in %s", s.Runs.Path)
	if s.Runs.Error != "" {
		p.Fold("  ", "  ", s.Runs.Error)
	}
	for _, r := range slices.Backward(s.Runs.Unfinished) {
		p.Fold("  ", "      ", r.Line())
	}
}
