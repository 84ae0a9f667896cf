package nodevolume

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// stagedFile has the plan while the new data is complete and not in place.
const stagedFile = "staged.json"

// Stage writes the new data of the member from a snapshot. etcd may be running, so the priority is low unless urgent is set.
func (r *Run) Stage(ctx context.Context, plan *noderestore.Plan, snapshot string, urgent bool) error {
	used := hint.New(fmt.Errorf("%w: %s exists", restore.ErrTarget, r.file()), "a plan can only be used once: make a new one")
	if err := r.expect(r.file(node.PlanFile), missing, used); err != nil {
		return err
	}
	if err := r.CheckPlan(plan); err != nil {
		return err
	}

	d := &plan.Decision
	cluster, err := d.Cluster()
	if err != nil {
		return err
	}
	text, err := plan.Encode()
	if err != nil {
		return err
	}

	if err := r.beginNew(); err != nil {
		return err
	}
	into := restore.Target{Member: r.member.Flag("name"), DataDir: r.file("new"), WALDir: r.logOf("new")}
	if r.fs.Owner != nil {
		if into.Like, err = r.like(); err != nil {
			return err
		}
	}

	defer task.LowerPriorityUnless(urgent)()
	done, err := restore.Run(ctx, restore.Config{
		Path: snapshot, Cluster: cluster, Targets: []restore.Target{into},
		ExpectSHA256: d.Snapshot.SHA256, SkipHashCheck: d.Snapshot.SkipHashCheck, AllowCorrupt: d.Snapshot.Corrupt,
		Bump: restore.Bump{Mode: restore.BumpBy, By: d.Proof.Bump}, MarkCompacted: true, TargetVersion: d.TargetVersion,
	})
	if err != nil {
		return err
	}

	if got := done.Revision.Restored; got != d.Revision {
		return hint.New(fmt.Errorf("%w: its snapshot and bump result in revision %d instead of %d", noderestore.ErrPlan, got, d.Revision), "make a new plan")
	}
	return r.write(r.file(stagedFile), text)
}

// beginNew removes the new data of an interrupted process, and creates the directories of the run.
func (r *Run) beginNew() error {
	if err := r.Unstage(); err != nil {
		return err
	}
	return r.makeDirs(r.dirs()...)
}

// dirs returns the directories of the run: one on each claim of the member.
func (r *Run) dirs() []string {
	if r.member.WAL == nil || r.member.WAL.Runs() == r.member.Data.Runs() {
		return []string{r.file()}
	}
	return []string{r.file(), filepath.Dir(r.logOf("new"))}
}

// Unstage removes the new data that is not in place.
func (r *Run) Unstage() error {
	errs := []error{
		r.fs.RemoveAll(r.file(stagedFile)), r.fs.RemoveAll(r.file("part")), r.fs.RemoveAll(r.file("new")),
	}
	if log := r.logOf("new"); log != "" {
		errs = append(errs, r.fs.RemoveAll(log))
	}
	run, err := r.inspect(r.file())
	if run == directory {
		err = restore.Sweep(r.fs, restore.Target{DataDir: r.file("new"), WALDir: r.logOf("new")})
	}
	r.removeEmpty()
	return errors.Join(append(errs, err)...)
}

// removeEmpty removes the directories of the run if they are empty.
func (r *Run) removeEmpty() {
	for _, dir := range r.dirs() {
		// Remove fails for a directory that is not empty.
		_ = os.Remove(dir)
		_ = os.Remove(filepath.Dir(dir))
	}
}

// Prove checks that a barrier is in place, that the new data is complete, and that it starts above the revision of the old
// data (I5).
func (r *Run) Prove(ctx context.Context) error {
	if err := r.expect(r.live(), file, r.errNoBarrier()); err != nil {
		return err
	}
	plan, err := r.plan(stagedFile)
	if err != nil {
		return err
	}
	dir, wal := r.OldData()
	old, err := evidence.FromDataDir(ctx, dir, wal)
	if err != nil { // the log may be damaged or missing. Without any data, the plan has used the clock
		old, _ = evidence.FromRunning(ctx, dir, wal)
	}
	return errors.Join(ctx.Err(), hint.New(old.Evidence().ClearedBy(plan.Decision.Revision), "make a new plan"))
}

func (r *Run) errNoBarrier() error {
	return fmt.Errorf("%w: another program has removed the barrier %s", ErrVolume, r.live())
}

func (r *Run) plan(name string) (*noderestore.Plan, error) {
	text, err := bounded.ReadFile(r.file(name), bounded.File)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: the new data is missing in %s", ErrVolume, r.file())
	}
	if err != nil {
		return nil, err
	}
	return noderestore.Decode(text)
}

// Place replaces the barrier by the staged data.
func (r *Run) Place(ctx context.Context) error {
	if err := r.move(r.file(stagedFile), r.file(node.PlanFile)); err != nil {
		return err
	}

	plan, err := r.plan(node.PlanFile)
	if err != nil {
		return err
	}
	cluster, err := plan.Decision.Cluster()
	if err != nil {
		return err
	}

	own, _ := cluster.Member(r.member.Flag("name")) // Stage has found it
	if live, _ := evidence.FromRunning(ctx, r.member.Data.Path, r.liveLog()); live.ClusterID == cluster.ID {
		return r.Unstage() // it is in place, or a script has let the member join
	}

	gone := fmt.Errorf("%w: another program has removed the new data from %s", ErrVolume, r.member.Data.Path)
	if err := r.expect(r.file("new", "member"), directory, gone); err != nil {
		return err
	}
	return r.place(ctx, own.ID)
}

// place puts the new data in place. The directory member comes last, because etcd can start from then on.
func (r *Run) place(ctx context.Context, id uint64) error {
	live, err := r.inspect(r.live())
	if live == directory {
		err = r.SetAside(ctx)
	}
	if err != nil {
		return err
	}

	if err := errors.Join(r.makeDirs(r.member.Data.Path), r.move(r.logOf("new"), r.liveLog())); err != nil {
		return err
	}
	if r.member.Scripts { // the newer scripts ignore the file
		if err := r.write(filepath.Join(r.member.Data.Path, memberID), []byte(notation.IDField(id)+"\n")); err != nil {
			return err
		}
	}

	if err := r.unblock(r.file("new", "member")); err != nil {
		return err
	}
	if err := r.expect(r.file("new", "member"), missing, r.errNoBarrier()); err != nil {
		return err
	}

	_ = os.Remove(r.file("old")) // only if there was no old data
	return r.Unstage()
}
