package noderestore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
)

// ErrNotCommitted is returned if the old data of a run that is not committed is requested: etcd uses that
// data, or will use it again after a rollback.
var ErrNotCommitted = errors.New("the restore is not committed")

// ErrNoOldData is returned if a host has no old data because etcd runs on other hosts.
var ErrNoOldData = errors.New("this host runs no etcd, and so has no old data")

// wayBack returns the command that restores the old data of a committed run.
func wayBack(plan *Plan, run string) hint.Command {
	return hint.Func(func(t hint.Target) string {
		if t.Node != "" || plan.Node.OldData == "" { // the command for the cluster finds etcd's hosts
			return hint.Plugin("rollback", plan.Decision.ID).Switch("to-old-data").For(t)
		}
		return hint.OnNode("rollback", run).Switch("to-old-data").For(t)
	})
}

// Abandon ends a committed run that cannot be finished, so that another run can begin. It moves all
// manifests back into the kubelet's directory, and unlocks the data if the new cluster answers.
func Abandon(run *journal.Run, o noderun.Options) error {
	m, err := open(run, o)
	if err != nil {
		return err
	}
	defer m.Close()
	m.tryUnlock()
	return m.abandon(context.Background()) // does not wait for anything, so it needs no timeout
}

func (m *machine) abandon(ctx context.Context) error {
	if m.runsEtcd() {
		if err := m.NewEtcd().Enable(ctx); err != nil {
			return err
		}
	}
	if err := m.NewClients().Each(ctx, noderun.Component.Enable); err != nil {
		return err
	}
	if err := m.Part.RemoveManifest(m.Run, m.FS); err != nil {
		return err
	}
	return m.Run.Finish(journal.Abandoned)
}

// OldData is the data directory that a committed run has replaced.
type OldData struct {
	Mode     noderun.Mode
	Replaced string // ID of the restore, if it has also replaced manifests; otherwise ""
	run      string
	dir, wal string
	file     string // path for a snapshot of the old data
}

// OldDataOf returns the old data of a committed run. A run that is not committed can simply be rolled back.
func OldDataOf(run *journal.Run) (OldData, error) {
	plan, err := Decode(run.Plan())
	if err != nil {
		return OldData{}, err
	}

	if plan.Node.OldData == "" {
		return OldData{}, hint.New(fmt.Errorf("%w: run %s", ErrNoOldData, run.Name), "restore the old data of the whole cluster: %s", wayBack(plan, run.Name))
	}
	if state := run.State(); !state.Committed {
		return OldData{}, hint.New(fmt.Errorf("%w: run %s", ErrNotCommitted, run.Name), "roll the restore back to use the old data again: %s", hint.OnNode("rollback", run.Name))
	}

	old := OldData{Mode: plan.Node.Mode, run: run.Name, file: filepath.Join(filepath.Dir(run.Dir()), "old-data-"+run.Name+".db")}
	old.dir, old.wal = noderun.OldDirs(&plan.Node, plan.Decision.ID)
	if plan.Decision.Replaces() {
		old.Replaced = plan.Decision.ID
	}

	later, err := journal.List(filepath.Dir(run.Dir()))
	for _, l := range later {
		if l.Name > run.Name {
			old.dir = movedBy(l, old.dir)
		}
	}

	if err == nil && old.dir == barrier.Read(later).Data && !noderun.IsThere(old.file) { // a rejoin has returned to the path
		return OldData{}, hint.New(fmt.Errorf("the old data of run %s: %w: etcd uses %s again", run.Name, fs.ErrNotExist, old.dir),
			"list the old data that is kept: %s", hint.OnNode("prune"))
	}
	return old, err
}

// OldDataDir returns the directory of this node that contains the old data after the commit point.
func (p *Plan) OldDataDir() string {
	dir, _ := noderun.OldDirs(&p.Node, p.Decision.ID)
	return dir
}

// movedBy returns where a directory was after a later run: a rejoin may have moved it because it needed the
// same path.
func movedBy(run journal.Summary, dir string) string {
	var rejoin struct {
		Aside string
		Node  noderun.Part
	}
	if err := json.Unmarshal(run.Plan, &rejoin); err == nil && rejoin.Aside != "" && rejoin.Node.NewData == dir && noderun.IsThere(rejoin.Aside) {
		return rejoin.Aside
	}
	return dir
}

// Dirs returns the data directory, and the directory of its log if that is separate.
func (o OldData) Dirs() (data, wal string) { return o.dir, o.wal }

// Snapshot writes a snapshot of the old data, including all entries in its log, next to the runs, and
// returns its path. If an earlier call has already written it, that file is used again.
func (o OldData) Snapshot(ctx context.Context, p salvage.Progress) (string, error) {
	if _, err := os.Stat(o.file); err == nil {
		return o.file, nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	const file = "old-data.db"
	report, err := salvage.Run(ctx, salvage.Config{
		Sources: []salvage.Source{{Dir: o.dir, WALDir: o.wal}}, Output: o.file, OutputInHints: file, Progress: p,
	})
	if errors.Is(err, salvage.ErrNoMajority) {
		return "", hint.New(err, "collect the old data directories of all members, and restore their combined content: %s; %s",
			hint.SnapshotX("salvage", "DIR...").Flag("o", "FILE"), hint.OnNode("plan", "FILE"))
	}
	if err != nil && report != nil && len(report.Needs) > 0 {
		save := hint.OnNode("save", file).Flag("old-data-of", o.run).Flag("tail", "include").Switch("allow-partial").Switch("allow-data-loss")
		return "", hint.New(err, "the old data is damaged; to accept that loss, save the rest and restore it: %s; %s", save, hint.OnNode("restore", file))
	}
	return o.file, err
}
