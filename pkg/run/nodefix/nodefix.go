// Package nodefix carries out single actions of the diagnosis on this node, such as the start of its kubelet.
//
// Each type of action has a row in table.go. The row makes a [Plan] from the node's own facts, once for the preview and again
// before the work. So an action that no longer fits is refused, and an interrupted one can be repeated without a journal.
//
// A plan first copies each file that it replaces. It changes that file last by which the diagnosis recognizes the problem,
// so that recover finds the problem again after an interruption.
package nodefix

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/collect"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// ErrRefused is returned if the facts of the node do not determine a change, or if it would not be safe. Nothing was changed then.
var ErrRefused = errors.New("recover cannot do this")

// Plan describes an action, and can carry it out.
type Plan struct {
	Does  string    // in the imperative, without the node: "start the kubelet"
	State string    // of the thing that it changes, such as "stopped"; "" if it has none
	Since time.Time // when State began; zero if that is not known
	Lines []string  // details that the user reads first, such as the text of a new file
	Effect

	// Do does the work. keep is an empty directory for copies of the files that it changes, or "" without the risk Reconfigure.
	Do func(ctx context.Context, keep string) error
}

// Preview describes a plan, or says why there is none.
type Preview struct {
	Does  string    `json:"does,omitempty"`
	State string    `json:"state,omitempty"` // of the thing that the action changes, such as stopped
	Since time.Time `json:"since,omitzero"`  // when that state began, by the node's clock; absent if it is not known
	Lines []string  `json:"lines,omitempty"` // details, such as the text of a new file
	Effect
	Risks []Risk `json:"risks,omitempty"` // of that effect

	Digest string `json:"digest,omitempty"` // of does and lines
	Error  string `json:"error,omitempty"`  // why the action was refused, or has failed
	Hint   string `json:"hint,omitempty"`   // for that error
}

// Node is the node on which this program runs.
type Node struct {
	*node.Facts // with Failure
	Report      *topology.Report
	Host        kubeadm.Node
	ClusterID   string // of the cluster that the diagnosis is about, in hexadecimal; "" if it is not known

	Circumstances // of the task that is being planned
}

// NewNode returns the node with these facts.
func NewNode(facts *node.Facts, host kubeadm.Node, clusterID string) *Node {
	return &Node{Facts: facts, Report: new(collect.NewReport(facts, nil)), Host: host, ClusterID: clusterID}
}

// Preview describes a task. It changes nothing.
func (n *Node) Preview(ctx context.Context, t Task) Preview {
	p, err := n.plan(ctx, t)
	if err == nil {
		err = n.checkUseless(p)
	}
	if err != nil {
		return Preview{Error: err.Error(), Hint: hint.Of(err)}
	}
	return Preview{Does: p.Does, State: p.State, Since: p.Since.UTC().Truncate(time.Second), Lines: p.Lines, Effect: p.Effect, Risks: p.Consents(), Digest: p.digest()}
}

// Do carries out a task. It returns the directory with the copies of changed files, also after an error, or "" if there are none.
func (n *Node) Do(ctx context.Context, t Task) (kept string, err error) {
	runs, err := journal.Open(n.Runs.Path, journal.Options{}) // the lock prevents a new run
	if err != nil {
		return "", err
	}
	defer runs.Close()

	p, err := n.plan(ctx, t)
	if errors.Is(err, ErrRefused) {
		return "", err
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if p.digest() != t.Digest {
		return "", fmt.Errorf("%w: the node has changed since the preview, and it would now %s", ErrRefused, p.Does)
	}
	if p.Loses != "" && !t.AcceptsLoss { // not in the digest, because a running etcd changes the revisions in the text
		return "", fmt.Errorf("%w: the node has changed since the preview, and the cluster would now lose %s", ErrRefused, p.Loses)
	}

	kept, err = p.carryOut(ctx, runs.Path)
	if err != nil && ctx.Err() == nil && t.Do.Traits().Starts { // other actions can fail for causes outside the node
		_ = n.NoteUseless(ctx, []Task{t}) // without the record, the start is only offered again
	}
	return kept, err
}

// carryOut does the work. It keeps copies of changed files below the directory runs.
func (p *Plan) carryOut(ctx context.Context, runs string) (kept string, err error) {
	if !slices.Contains(p.Consents(), Reconfigure) {
		return "", p.Do(ctx, "")
	}

	keep := filepath.Join(runs, node.KeptPrefix+notation.RandomRunID(time.Now()))
	if err := errors.Join(durable.FS{}.Mkdir(keep), durable.FS{}.SyncDir(runs)); err != nil {
		return "", fmt.Errorf("create a directory for copies: %w", err)
	}
	err = p.Do(ctx, keep)
	if empty := os.Remove(keep) == nil; empty {
		return "", err
	}
	return keep, err
}

// plan applies the rules for all actions, and returns the plan of the task's row.
func (n *Node) plan(ctx context.Context, t Task) (*Plan, error) {
	row, err := rowNamed(t.Do.Traits().Name)
	if err != nil {
		return nil, err
	}
	if err := n.check(t.Do); err != nil {
		return nil, err
	}

	forTask := *n
	forTask.Circumstances = t.Circumstances
	p, err := row.plan(ctx, &forTask, t.Do)
	if err != nil {
		return nil, err
	}

	choosesData := slices.Contains([]decision.Reach{decision.RepointsEtcd, decision.IfFileIsEtcd}, t.Do.Traits().Etcd) // its plan compares the directory that it chooses
	if !choosesData && n.Report.MayStartEtcd(t.Do) {
		p.Loses = n.laterWrites(n.Data.Source)
	}
	return p, nil
}

// check returns why the state of the node forbids an action.
func (n *Node) check(a decision.Action) error {
	if err := checkNoRun(n.Runs.Path); err != nil {
		return err
	}
	if err := n.Report.CheckFix(a); err != nil {
		return err
	}
	if a.Traits().Etcd == decision.ThroughKubelet { // not in CheckFix, because only a preview shows its reason
		return n.Report.CheckEventsStart()
	}
	return nil
}

// checkNoRun returns an error unless all runs in a directory are known to be finished. A run stops programs on purpose.
func checkNoRun(dir string) error {
	runs, err := journal.List(dir)
	if err != nil {
		return fmt.Errorf("it is not known whether a restore is unfinished: %w", err)
	}
	for _, run := range runs {
		if err := run.Unfinished(); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) digest() string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q %q %t %t %t", p.Does, p.Lines, len(p.Programs) > 0, len(p.Changes) > 0, p.Weakens)))
}
