package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/internal/answer"
	"github.com/etcd-restore/etcd-restore/internal/runstate"
	"github.com/etcd-restore/etcd-restore/pkg/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/transport/pod"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// errSilent is returned if a node does not answer in time.
var errSilent = errors.New("no answer")

// ChoiceOptions contains the flags for cases in which the sources disagree.
type ChoiceOptions struct {
	ExcludeNode []string
	Members     string
}

// AddFlags adds the flags to fs.
func (o *ChoiceOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringArrayVar(&o.ExcludeNode, "exclude-node", nil, "exclude this `NODE` (repeatable)")
	fs.StringVar(&o.Members, "members", "", "etcd members with their peer URLs, as `NAME=URL,...`, if the sources disagree")
}

// Choice returns the value of the flags.
func (o *ChoiceOptions) Choice() topology.Choice {
	return topology.Choice{Exclude: o.ExcludeNode, Members: o.Members}
}

// survey asks all nodes and the API server concurrently. Missing answers are not an error, see
// topology.ControlPlane.
func survey(ctx context.Context, o *shared.ClusterOptions, nodes *shared.Nodes, patience time.Duration, choice topology.Choice) (*topology.ControlPlane, error) {
	told, err := hear(ctx, o, nodes, nil, patience)
	if err != nil {
		return nil, err
	}
	return topology.New(told, choice)
}

// hear returns the answers of the nodes and the API server.
func hear(ctx context.Context, o *shared.ClusterOptions, nodes *shared.Nodes, snapshots []string, patience time.Duration) (topology.Input, error) {
	told := topology.Input{Time: time.Now().UTC().Truncate(time.Second), Answers: make([]topology.Answer, len(nodes.All), len(nodes.All)+len(nodes.Failed))}
	var all sync.WaitGroup
	for i, n := range nodes.All {
		all.Go(func() { told.Answers[i] = ask(ctx, n, patience) })
	}
	all.Go(func() { told.Kubernetes, told.KubernetesErr = o.AskKubernetes(ctx) })
	all.Go(func() { told.Snapshots = readSnapshots(snapshots) })
	all.Wait()
	if err := ctx.Err(); err != nil {
		return told, err
	}
	told.Err, told.ThroughKubernetes = nodes.Why, len(o.SSH) == 0 && !o.Local
	for _, f := range nodes.Failed {
		switch {
		case f.Pod:
			f.Err = fmt.Errorf("%w: %w", topology.ErrNoPod, f.Err)
		case errors.Is(f.Err, transport.ErrSilent):
			f.Err = fmt.Errorf("%w: %w", topology.ErrSilent, f.Err)
		}
		told.Answers = append(told.Answers, topology.Answer{Host: f.Name, Err: f.Err})
	}
	return told, nil
}

// toldStatus contains the fields of node status -o json that are used here.
type toldStatus struct {
	topology.Report
	Runs struct {
		Error      string
		Unfinished []runstate.Run
	}
}

// ask asks a node for its status.
func ask(ctx context.Context, n transport.Node, patience time.Duration) topology.Answer {
	a := topology.Answer{Host: n.Name()}
	bounded, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	out, err := answer.Of(bounded, n, transport.Command{Args: []string{"node", "status", "-o", "json"}})
	var status toldStatus
	switch {
	case err != nil && bounded.Err() != nil && ctx.Err() == nil:
		a.Err = fmt.Errorf("%w within %s", errSilent, patience)
	case err != nil && strings.Contains(err.Error(), shared.ErrNoNode.Error()): // the error arrives as text
		a.Err = fmt.Errorf("%s: %w", n.Name(), topology.ErrBare)
	case err != nil:
		a.Err = err
	default:
		a.Err = json.Unmarshal(out, &status)
	}
	if a.Err != nil {
		return a
	}
	a.Report = &status.Report
	a.Report.RunsError = status.Runs.Error
	a.Runs = runstate.Unfinished(status.Runs.Unfinished)
	return a
}

// readSnapshots reads the revision and the members of the snapshots. It does not check their hashes.
func readSnapshots(paths []string) (all []topology.Snapshot) {
	for _, path := range paths {
		s := topology.Snapshot{Path: path}
		info, err := os.Stat(path)
		if err != nil {
			s.Err = err
			all = append(all, s)
			continue
		}
		s.Time = noderestore.TakenAt(path, info)
		source, err := evidence.FromSnapshot(path)
		if err != nil {
			s.Err = err
		}
		s.Revision = source.Changed()
		if source.RaisedFrom > 0 {
			s.RaisedTo = source.Proven
		}
		for _, m := range source.Members {
			s.Members = append(s.Members, strconv.FormatUint(m.ID, 16))
		}
		all = append(all, s)
	}
	return all
}

// reachNodes connects to the nodes for commands that have useful output even if no node can be reached.
// In that case, Nodes.Why is set. An invalid kubeconfig is an error.
func reachNodes(ctx context.Context, o *shared.ClusterOptions) (*shared.Nodes, error) {
	nodes, err := connect(ctx, o)
	if err == nil || ctx.Err() != nil || shared.LocalMistake([]error{err}) != nil || errors.Is(err, transport.ErrProgram) && !errors.Is(err, shared.ErrNoWay) ||
		errors.Is(err, shared.ErrKubeconfig) {
		return nodes, err
	}
	if nodes == nil {
		nodes = &shared.Nodes{}
	}
	nodes.Why = err
	return nodes, nil
}

// remedy returns the steps in the hint of an error if an API server denies access to the nodes.
func remedy(why error) (steps []string) {
	if !slices.ContainsFunc([]error{helperpod.ErrCredentials, helperpod.ErrFull, helperpod.ErrForbidden, helperpod.ErrAdmission}, func(known error) bool { return errors.Is(why, known) }) {
		return nil
	}
	for _, part := range strings.FieldsFunc(output.HintOf(why), func(r rune) bool { return r == ';' || r == '\n' }) {
		words, command, found := strings.Cut(part, "kubectl ")
		if words = strings.TrimSpace(words); words != "" {
			steps = append(steps, "# "+words)
		}
		if found {
			steps = append(steps, "kubectl "+command)
		}
	}
	return steps
}

// askJSON runs a command on a node and decodes its output.
func askJSON(ctx context.Context, n transport.Node, args []string, into any) error {
	out, err := answer.Of(ctx, n, transport.Command{Args: args})
	if err != nil {
		return err
	}
	return json.Unmarshal(out, into)
}

// askAll runs a command on all nodes concurrently. The answers and errors are in the order of the
// nodes.
func askAll[T any](ctx context.Context, nodes []transport.Node, args ...string) (answers []T, errs []error) {
	answers, errs = make([]T, len(nodes)), make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { errs[i] = askJSON(ctx, n, args, &answers[i]) })
	}
	all.Wait()
	return answers, errs
}
