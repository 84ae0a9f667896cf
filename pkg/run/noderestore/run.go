package noderestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// Run carries out a plan as a new run in folder. If a step fails before the commit point, all steps are
// undone. See workflow.Run for the errors.
func Run(ctx context.Context, folder *journal.Folder, plan *Plan, o noderun.Options) (*journal.Run, error) {
	if plan.Node.Empty() {
		return nil, fmt.Errorf("%w: it has no part for a node", ErrPlan)
	}
	if err := checkTargets(&plan.Node); err != nil {
		return nil, err
	}
	text, err := plan.Encode()
	if err != nil {
		return nil, err
	}
	return noderun.Begin(ctx, folder, text, o, prepare)
}

// checkTargets checks that the new directories do not exist. A run treats data of the plan's cluster as the
// remains of an interrupted process, and removes it. If the plan was carried out before, that would be the
// data that etcd is using (I3).
func checkTargets(p *noderun.Part) error {
	for _, dir := range []string{p.NewData, p.NewWAL} {
		if dir == "" {
			continue
		}
		_, err := os.Lstat(dir)
		if err == nil {
			return hint.New(fmt.Errorf("%w: %s exists", restore.ErrTarget, dir), "a plan can only be used once: make a new one")
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Resume continues an interrupted run, or its rollback.
func Resume(ctx context.Context, run *journal.Run, o noderun.Options) error {
	return noderun.Resume(ctx, run, o, prepare)
}

// Rollback undoes a run. It returns workflow.ErrCommitted after the commit point.
func Rollback(ctx context.Context, run *journal.Run, o noderun.Options) error {
	return noderun.Rollback(ctx, run, o, prepare)
}

// phases returns all steps of a restore in order. The journal identifies them by their names, which must
// not change: otherwise an interrupted run could not be resumed.
func (m *machine) phases() []workflow.Phase {
	if !m.runsEtcd() {
		return m.clientPhases()
	}

	stage := m.stagePhase()
	stop := workflow.Phase{Name: "stop", Steps: []workflow.Step{
		m.disabling(),
		{Name: "containers", Do: m.halt},
		{Name: "prove", Do: m.prove},
		{Name: "others", Do: m.meet, MayUndo: m.abortMeeting},
	}}
	start := workflow.Phase{Name: "start", Steps: []workflow.Step{
		{Name: "etcd", Do: m.startEtcd, Done: m.serves, MayUndo: m.preventCommit, Undo: m.StopEtcd},
		{Name: "commit", Do: m.commitServed, Done: m.committed, Commit: true},
		{Name: "control-plane", Do: m.startClients},
	}}
	cutover := workflow.Phase{Name: "cutover", Steps: []workflow.Step{m.cutover()}}

	return append([]workflow.Phase{m.abortable(stage), m.abortable(stop), m.abortable(cutover), m.abortable(start)}, m.checks()...)
}

// disabling returns the first step of the phase stop.
func (m *machine) disabling() workflow.Step {
	if m.plan.StopFirst { // another program may have enabled a component since StepHalt, whose Undo starts them all
		return workflow.Step{Name: "manifests", Do: m.Disable}
	}
	return workflow.Step{Name: "manifests", Do: m.takeOut, Undo: m.serveAgain}
}

// stagePhase returns the steps before the signal to continue. The old cluster keeps running, unless the plan has StopFirst.
func (m *machine) stagePhase() workflow.Phase {
	steps := []workflow.Step{{Name: "keep-manifests", Do: m.Keep}}
	if len(m.Part.Replacements) > 0 {
		steps = append(steps, workflow.Step{Name: "replacements", Do: m.stageReplacements, Undo: m.RemoveReplacements})
	}
	if m.plan.StopFirst && m.runsEtcd() {
		steps = append(steps, workflow.Step{Name: "halt", Do: m.beginHalt, Undo: m.serveAgain})
	}
	if m.plan.AwaitsSnapshot {
		steps = append(steps, workflow.Step{Name: "snapshot", Do: m.awaitSnapshot})
	}
	if m.runsEtcd() {
		steps = append(steps, workflow.Step{Name: "data", Do: m.stage, Done: m.staged, Undo: m.unstage})
	}
	if m.plan.HoldSeconds > 0 {
		steps = append(steps, workflow.Step{Name: "go", Do: m.awaitGo})
	}
	return workflow.Phase{Name: "stage", Steps: steps}
}

// checks returns the phases after the new data is being served.
func (m *machine) checks() []workflow.Phase {
	if m.Server == "" { // the API servers run on other hosts, which do the rest
		return []workflow.Phase{
			{Name: "verify", Steps: []workflow.Step{{Name: "revision", Do: m.checkRevision}, {Name: "old-watches", Do: m.checkWatches}}},
			{Name: "post-restore", Steps: append(m.barrier(), workflow.Step{Name: "tidy", Do: m.tidy})},
		}
	}

	return []workflow.Phase{
		{Name: "verify", Steps: []workflow.Step{
			{Name: "ready", Do: m.WaitReady},
			{Name: "revision", Do: m.checkRevision},
			{Name: "old-watches", Do: m.checkWatches},
		}},
		{Name: "post-restore", Steps: append(m.barrier(), []workflow.Step{
			{Name: "nodes", Do: m.reviveNodes},
			{Name: "kubeadm-config", Do: m.updateConfig},
			{Name: "endpoints", Do: m.cleanEndpoints},
			{Name: "helper-pods", Do: m.removeHelpers},
			{Name: "tidy", Do: m.tidy},
		}...)},
	}
}

// barrier returns the step that blocks the earlier paths of etcd's data (I11), if the node has an etcd.
func (m *machine) barrier() []workflow.Step {
	if !m.runsEtcd() {
		return nil
	}
	return []workflow.Step{{Name: "barrier", Do: m.PutBarriers}}
}

// These steps show other programs how far a node is. A rejoin has the last two, too.
const (
	StepHalt      = noderun.StepHalt      // the control plane is being stopped early; when this is undone, it is running again
	StepSnapshot  = "stage/snapshot"      // the node waits for the snapshot, and checks it
	StepGo        = "stage/go"            // the node has staged and waits for journal.Go
	StepManifests = noderun.StepManifests // the control plane is being stopped; when this is undone, it is running again
	StepReady     = "verify/ready"        // the API server is ready again
)

// Steps returns the names of all steps of a restore, as recorded in the journal. A run has only one of the
// two cutover steps. Only a run that exchanges manifests has stage/replacements, and only that of a cluster that is down
// has stage/halt and stage/snapshot.
func Steps() []string {
	steps := func(mode noderun.Mode) []string {
		etcd := []noderun.Manifest{{Component: controlplane.Etcd, File: "etcd.yaml"}}
		part := &noderun.Part{Mode: mode, Manifests: etcd, Replacements: []noderun.Replacement{{Component: controlplane.Etcd}}}
		m := &machine{plan: &Plan{HoldSeconds: 1, StopFirst: true, AwaitsSnapshot: true}, Machine: &noderun.Machine{Server: "the node's own", Part: part}}
		return workflow.Names(m.phases())
	}
	all := steps(noderun.ModeManifest)
	for i, step := range steps(noderun.ModeSwap) {
		if !slices.Contains(all, step) {
			all = slices.Insert(all, i, step)
		}
	}
	return all
}

// Downtime contains when a node's control plane was stopped, and when its API server was ready again. A
// time is zero if the journal does not contain it.
type Downtime struct{ Stopped, Ready time.Time }

// Take applies the next event of the journal.
func (d *Downtime) Take(step string, event journal.Event, at time.Time) {
	disables := step == StepHalt || step == StepManifests
	switch {
	case (disables || step == "stop/pods") && event == journal.Intent && d.Stopped.IsZero():
		d.Stopped = at
	case step == StepReady && event == journal.Done:
		d.Ready = at
	case disables && event == journal.Undone: // a rollback
		d.Ready = at
	}
}
