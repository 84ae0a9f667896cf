package noderestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

var (
	// ErrHeld is returned if a run does not receive the signal to continue in time.
	ErrHeld = errors.New("this node received no signal to continue")
	// ErrToldBack is returned if a run receives the signal to abort.
	ErrToldBack = reason.New(reason.AbortedOnRequest, "received the signal to abort the restore")

	errNoSnapshot = errors.New("the snapshot has not arrived")
	errUnchecked  = errors.New("the restore was interrupted before it had checked the snapshot")
)

const (
	signalInterval = 100 * time.Millisecond // at which a working run checks for signals
	holdInterval   = 20 * time.Millisecond  // at which a run checks whether it can continue; the cluster may be down meanwhile
)

// awaitGo waits for journal.Go, which is sent when all nodes have staged.
func (m *machine) awaitGo(ctx context.Context) error {
	return m.hold(ctx, StepGo, ErrHeld, func() (bool, error) { return m.Run.Told(journal.Go) })
}

// awaitSnapshot waits for the upload of the snapshot, and checks it. The checks need the facts from before the control
// plane was disabled, so another process cannot repeat them.
func (m *machine) awaitSnapshot(ctx context.Context) error {
	if m.CheckSnapshot == nil {
		return hint.New(errUnchecked, "start the restore again")
	}

	arrived := func() (bool, error) { return isUploaded(m.plan.Decision.Snapshot.Path) }
	if err := m.hold(ctx, StepSnapshot, errNoSnapshot, arrived); err != nil {
		return err
	}
	return m.CheckSnapshot(ctx)
}

// isUploaded reports whether a file exists, and its upload has ended. An upload gets its name when it is complete, but keeps
// its lock until that name is on disk. A reader would take that lock for the one of an etcd.
func isUploaded(path string) (bool, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer durable.Release(file)
	return !errors.Is(durable.LockShared(file), durable.ErrLocked), nil
}

// hold waits until arrived reports true, or returns late after the plan's time limit. That limit begins when the step first
// began, even if the process was restarted since then.
func (m *machine) hold(ctx context.Context, step string, late error, arrived func() (bool, error)) error {
	limit := time.Duration(m.plan.HoldSeconds) * time.Second
	end := m.firstBegun(step).Add(limit)
	for {
		if is, err := arrived(); err != nil || is {
			return err
		}

		if ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Now().After(end) {
			return hint.New(fmt.Errorf("%w within %s", late, limit), "check the other nodes, and start the restore again")
		}
		task.Wait(ctx, holdInterval)
	}
}

// firstBegun returns when a step first began.
func (m *machine) firstBegun(step string) time.Time {
	for _, r := range m.Run.Records() {
		if r.Step == step && r.Event == journal.Intent {
			return r.Time
		}
	}
	return time.Now()
}

// abortable makes the steps of a phase end as soon as the run receives journal.Abort. It does not change
// the steps after the commit point.
func (m *machine) abortable(phase workflow.Phase) workflow.Phase {
	for i := range phase.Steps {
		do := phase.Steps[i].Do
		phase.Steps[i].Do = func(ctx context.Context) error { return m.abortOnSignal(ctx, do) }
		if phase.Steps[i].Commit {
			break
		}
	}
	return phase
}

// abortOnSignal calls do with a context that ends when the run receives journal.Abort.
func (m *machine) abortOnSignal(ctx context.Context, do func(context.Context) error) error {
	if m.Run.State().Committed {
		return do(ctx)
	}

	watched, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if m.abortRequested() {
		return ErrToldBack
	}

	go func() {
		for watched.Err() == nil {
			if m.abortRequested() {
				stop(ErrToldBack)
			}
			task.Wait(watched, signalInterval)
		}
	}()

	err := do(watched)
	if errors.Is(err, context.Canceled) && errors.Is(context.Cause(watched), ErrToldBack) {
		return ErrToldBack // without context.Canceled, which is not the cause
	}
	return err
}

// abortRequested reports whether the run has received journal.Abort. It returns false if the signal cannot
// be read.
func (m *machine) abortRequested() bool {
	received, err := m.Run.Told(journal.Abort)
	return err == nil && received
}

// turnTimeout is how long a node waits for each member that starts before it, in addition to the time for
// opening the database. After that, the node starts anyway, because the other member may never start.
const turnTimeout = 8 * time.Second

// openingRate is how many bytes of a database etcd opens and checks per second on a slow machine.
const openingRate = 256 << 20

// awaitTurn waits until the members before this one answer their peers.
//
// kubeadm configures etcd to check at its start that its data is the same as its peers' data
// (InitialCorruptCheck). Before etcd is ready, it requests a hash from one peer after the other. A peer
// that is not running refuses immediately. A peer that is running this check itself does not answer, which
// costs 7 s (etcd's Config.ReqTimeout; initialCheck in server/etcdserver/corrupt.go). So three members that
// start simultaneously take 14 s each. If they start one after the other, each takes one or two seconds.
// A member without that check does not wait.
func (m *machine) awaitTurn(ctx context.Context) error {
	before := m.earlierMembers()
	in, err := m.NewEtcd().Enabled()
	if err != nil {
		return err
	}
	if in || len(before) == 0 {
		return nil
	}
	if !m.MayCheckPeers() {
		return nil
	}

	client, err := m.newClient()
	if err != nil {
		return err
	}

	limited, cancel := context.WithTimeout(ctx, (m.turnTimeout+m.opening())*time.Duration(len(before)))
	defer cancel()

	var peers []string
	for _, e := range before {
		peers = append(peers, e.PeerURLs[0])
	}
	err = client.Wait(limited, peers, func(answers []rendezvous.Answer) (bool, error) {
		all := true
		for i, a := range answers {
			if m.isRollingBack(before[i].Name, a) {
				return false, fmt.Errorf("%w: %s", ErrAborted, before[i].Name)
			}
			all = all && m.inNewCluster(a)
		}
		return all, nil
	})

	if errors.Is(err, ErrAborted) || ctx.Err() != nil {
		return err
	}
	return nil
}

// opening estimates how long etcd takes to open the new database. It returns 0 if the file cannot be read,
// because etcd will report the error.
func (m *machine) opening() time.Duration {
	largest := int64(0)
	for _, dir := range []string{m.Part.NewData, m.Part.OldData} { // the directories may have been exchanged already
		if info, err := os.Stat(datadir.DBPath(dir)); err == nil {
			largest = max(largest, info.Size())
		}
	}
	return time.Duration(largest/openingRate) * time.Second
}

// earlierMembers returns the members before this one, in the order of the decision, which is the same on
// all nodes.
func (m *machine) earlierMembers() []membership.Member {
	cluster, err := m.plan.Decision.Cluster()
	if err != nil { // impossible: Decode has checked it
		return nil
	}
	at := slices.IndexFunc(cluster.Members, func(e membership.Member) bool { return e.Name == m.Part.Member })
	return cluster.Members[:max(at, 0)]
}

// ErrTooLate is returned for a signal that can no longer have an effect.
var ErrTooLate = errors.New("it is too late")

// Tell sends a signal to a run in the directory path. It does nothing if the run has already reached the
// state that the signal requests. It returns ErrTooLate if the run can no longer do that. A signal may also
// arrive too late after Tell has returned: check the outcome of the run.
func Tell(path string, run journal.Summary, signal journal.Signal) error {
	if run.Err != nil {
		return fmt.Errorf("run %s: %w", run.Name, run.Err)
	}

	s := run.State
	back := s.GoingBack || s.Outcome == journal.RolledBack
	switch signal {
	case journal.Go:
		if s.Committed { // if there was an abort signal, it came too late
			return nil
		}
		if received, err := journal.Told(path, run.Name, journal.Abort); err != nil {
			return err
		} else if received || back {
			return tooLate(run, "is rolling back, or has rolled back")
		}
	case journal.Abort:
		if s.Committed {
			return tooLate(run, "is committed")
		}
	}

	if s.Outcome != "" || back {
		return nil // nothing is left to do
	}
	return journal.Tell(path, run.Name, signal)
}

func tooLate(run journal.Summary, why string) error {
	return hint.New(fmt.Errorf("%w: run %s %s", ErrTooLate, run.Name, why), "check its state: %s", hint.OnNode("runs", run.Name))
}
