package remedy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
)

// Result is what has become of an action.
type Result string

// The results.
const (
	Planned Result = "planned" // it has not begun
	Refused Result = "refused" // by its preview, so nothing was changed
	Done    Result = "done"
	Failed  Result = "failed"
)

// Action is an action of the diagnosis that a node carries out.
type Action struct {
	Node   string `json:"node"`
	Name   string `json:"action"`        // such as "start kubelet"
	Arg    string `json:"arg,omitempty"` // such as the name of a component
	Result Result `json:"result"`        // planned, refused, done or failed
	nodefix.Preview
	Kept string `json:"kept,omitempty"` // directory on the node with copies of the changed files

	NodeTime time.Time `json:"-"` // of the node's report, with which Since can be compared

	step decision.Step
}

// newAction returns the action for a fix.
func newAction(s decision.Step) *Action {
	traits := s.Do.Traits()
	return &Action{Node: s.On, Name: traits.Name, Arg: traits.Arg, Result: Planned, step: s}
}

// Step returns the action as the diagnosis has it.
func (a *Action) Step() decision.Step { return a.step }

// stepsOf returns the steps of some actions.
func stepsOf(actions []*Action) (steps []decision.Step) {
	for _, a := range actions {
		steps = append(steps, a.step)
	}
	return steps
}

// Text returns what the action does, after the name of its node. An action for the whole cluster has no node.
func (a *Action) Text() string {
	if a.Node == "" {
		return a.Does
	}
	return a.Node + ": " + a.Does
}

// preview asks the nodes what the actions would do. It drops those that a node refuses, with all that depend on them, and returns
// the refused ones. It changes nothing.
func (r *Remedy) preview(ctx context.Context, c Cluster) (refused []*Action) {
	byHost := map[string][]*Action{}
	var hosts []string
	for _, a := range r.Actions {
		host := r.performer(a).Host
		if byHost[host] == nil {
			hosts = append(hosts, host)
		}
		byHost[host] = append(byHost[host], a)
	}
	task.Map(hosts, func(host string) struct{} {
		r.previewOn(ctx, c, host, byHost[host])
		return struct{}{}
	})

	var waiting held
	r.Actions = slices.DeleteFunc(r.Actions, func(a *Action) bool {
		if !waiting.has(a.step) && a.Error != "" {
			a.Result = Refused
			refused = append(refused, a)
			waiting.add(a.step)
		}
		return waiting.has(a.step)
	})
	if !r.has(r.mayStartEtcd) {
		r.Effect.SetAside = nil
	}
	return refused
}

// previewOn fills in the previews of the actions that one node carries out.
func (r *Remedy) previewOn(ctx context.Context, c Cluster, host string, actions []*Action) {
	request := nodeapi.FixRequest{ClusterID: r.Plane.ClusterID}
	for _, a := range actions {
		request.Tasks = append(request.Tasks, r.task(a))
	}

	answer, err := c.Fix(ctx, host, request)
	if err == nil && len(answer.Previews) != len(actions) {
		err = fmt.Errorf("%s has described %d of %d actions", host, len(answer.Previews), len(actions))
	}
	for i, a := range actions {
		if err != nil {
			a.Error, a.Hint = err.Error(), hint.Of(err)
			continue
		}
		a.Preview = answer.Previews[i]
		a.NodeTime = r.performer(a).Report.Time
	}
}

// act carries out the actions one at a time, and returns their errors. After a failure it only continues with starts on other
// nodes, and only if a start has failed: the other members may be enough for a quorum.
func (r *Remedy) act(ctx context.Context, c Cluster, u User) error {
	var failed []string
	var errs []error
	for _, a := range r.Actions {
		isStart := a.step.Do.Traits().Starts
		if slices.Contains(failed, a.Node) {
			continue
		}
		if len(failed) > 0 && !isStart {
			break
		}

		u.Note(a.Text())
		err := r.carryOut(ctx, c, a)
		if err == nil {
			continue
		}
		failed = append(failed, a.Node)
		errs = append(errs, err)
		if !isStart || ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

// carryOut sends an action to its node, and records the result.
func (r *Remedy) carryOut(ctx context.Context, c Cluster, a *Action) error {
	request := nodeapi.FixRequest{ClusterID: r.Plane.ClusterID, Tasks: []nodefix.Task{r.task(a)}, Apply: true}
	answer, err := c.Fix(ctx, r.performer(a).Host, request)
	a.Kept = answer.Kept
	a.Result = Done
	if err != nil {
		a.Result = Failed
		a.Error = err.Error()
		a.Hint = hint.Of(err)
	}
	return err
}

func (r *Remedy) task(a *Action) nodefix.Task {
	earlier := stepsOf(r.Actions[:slices.Index(r.Actions, a)])
	t := nodefix.Task{Do: a.step.Do, Digest: a.Digest}
	t.Peers = r.peersOf(a.Node)
	t.AfterKubelet = decision.Step{On: a.Node, Do: decision.RestartKubelet{}}.IsIn(earlier)
	t.AfterRenewal = decision.Step{On: a.Node, Do: decision.RenewCertificates{}}.IsIn(earlier)
	t.AcceptsLoss = slices.ContainsFunc(r.Actions, func(other *Action) bool { return other.Node == a.Node && other.Loses != "" })
	t.MustBeDown = decision.Is[decision.RemoveMember](a.step) && !r.Plane.Node(a.Node).ReportsOnMember()
	return t
}

// performer returns the node that carries out an action.
func (r *Remedy) performer(a *Action) *topology.Node { return r.Plane.Performer(a.step) }
