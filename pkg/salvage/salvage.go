package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Examine returns the result of the election, and leaves no file. It checks the databases as [Run] does. If they need a
// repair, or if a page is ahead of the chosen one, it tries the replay in a temporary file.
func Examine(ctx context.Context, cfg Config) (*Report, error) {
	cfg.Progress = noProgress{}
	cfg.Output = ""
	return salvageBest(ctx, cfg)
}

// DryRun is like [Examine], and also returns the errors with which [Run] refuses cfg.Output, or asks for a decision.
func DryRun(ctx context.Context, cfg Config) (*Report, error) {
	if err := checkOutput(cfg); err != nil {
		return nil, err
	}
	cfg.OutputInHints = cmp.Or(cfg.OutputInHints, cfg.Output)
	cfg.dryRun = true
	return Examine(ctx, cfg)
}

// Run writes a snapshot to cfg.Output. The file appears when it is complete, verified and synced. If an error
// occurs after the election, Run also returns the report.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	r, err := run(ctx, cfg)
	switch {
	case err == nil:
	case cfg.AllowPartial && !cfg.AllowDataLoss && reason.Has(err, reason.DataLoss):
		err = fmt.Errorf("%w; --allow-partial only accepts a damaged WAL, and this result needs --allow-data-loss", err)
	case cfg.AllowDataLoss && r != nil && slices.Contains(r.Needs, NeedPartial):
		err = fmt.Errorf("%w; --allow-data-loss does not accept a damaged WAL, and this result needs --allow-partial", err)
	}
	return r, err
}

func run(ctx context.Context, cfg Config) (*Report, error) {
	if cfg.Progress == nil {
		cfg.Progress = noProgress{}
	}

	if err := checkOutput(cfg); err != nil {
		return nil, err
	}
	return salvageBest(ctx, cfg)
}

// salvageBest chooses the data, and writes it unless cfg.Output is "".
func salvageBest(ctx context.Context, cfg Config) (*Report, error) {
	if isFile(cfg) {
		return salvageFile(ctx, cfg)
	}

	e, err := prepare(ctx, cfg)
	defer e.close()
	if err != nil {
		return salvageWithoutLog(ctx, cfg, err)
	}

	r := e.report(cfg)
	if err := e.checkUsable(); err != nil || cfg.onlyExamines() {
		return r, err
	}
	if err := e.missingDecision(cfg, r); err != nil || cfg.dryRun {
		return r, err
	}
	return r, e.write(ctx, cfg, r)
}

// checkOutput returns an error if the output exists, or if it is inside a data directory, which must not
// change.
func checkOutput(cfg Config) error {
	if err := durable.CheckTarget(cfg.Output, false); err != nil {
		return err
	}

	output := disk.Resolve(filepath.Dir(cfg.Output))
	for _, src := range cfg.Sources {
		files := datadir.MemberDirOf(src.Dir)
		for _, dir := range []string{src.Dir, cmp.Or(src.WALDir, files.WAL()), files.Snap()} {
			if disk.Inside(output, disk.Resolve(dir)) {
				return hint.New(fmt.Errorf("%w: the snapshot %s would be in the directory %s, which must not change", ErrConfig, cfg.Output, dir),
					"choose another directory for the snapshot")
			}
		}
	}
	return nil
}

func prepare(ctx context.Context, cfg Config) (*election, error) {
	switch {
	case len(cfg.Sources) == 0:
		return &election{}, fmt.Errorf("%w: no data directory was given", ErrConfig)
	case cfg.Tail != TailDefault && cfg.Tail != TailInclude && cfg.Tail != TailCommitted:
		return &election{}, fmt.Errorf("%w: the tail can be included or committed, not %q", ErrConfig, cfg.Tail)
	}

	e, err := electBest(ctx, cfg)
	if err == nil {
		err = e.checkFiltered(ctx)
	}
	if err == nil {
		err = e.checkReach(ctx, cfg)
	}
	if err == nil {
		err = e.checkShift(ctx, cfg)
	}
	if err == nil {
		err = e.checkWholeLog(ctx, cfg)
	}
	if err == nil && e.needsRepair() {
		err = e.repair(ctx, cfg)
	}

	if mismatch := errors.Is(err, ErrConflict) || isDamage(err); mismatch && e.base != nil && e.base.facts.Loss != nil {
		err = hint.New(fmt.Errorf("the base is the partial result of an earlier salvage, and may not match for that reason: %w", err),
			"give a snapshot from before the damage as --base, or none")
	}
	return e, err
}

// write publishes the result. It replays the log, unless a check or a repair has done that.
func (e *election) write(ctx context.Context, cfg Config, r *Report) error {
	if e.repaired != nil {
		return e.repaired.publish(ctx, cfg, r)
	}

	if e.draft.out == nil {
		if err := e.replay(ctx, cfg); err != nil {
			return err
		}
	}

	if e.uncompared() != nil || e.later != nil {
		r.Loss.Revision = e.draft.revision
		if err := repair.StoreLoss(e.draft.out.Part(), r.Loss); err != nil {
			return e.draft.out.Explain(err)
		}
	}

	r.Notes = append(r.Notes, e.laterPages(e.draft.revision)...)
	return e.draft.publish(ctx, cfg, r)
}

// replay replays the log on a copy of the winner's database, in e.draft.
func (e *election) replay(ctx context.Context, cfg Config) error {
	d, err := newDraft(cfg.Output)
	if err != nil {
		return err
	}
	e.draft = d

	if err := e.winner.copyTo(ctx, d.out, cfg.Progress); err != nil {
		return d.out.Explain(err)
	}

	e.draft.replayed, err = e.winner.replay(ctx, d.out.Part(), e.target(cfg), nil, cfg)
	if err == nil {
		return nil
	}
	if err = d.out.Explain(err); errors.Is(err, durable.ErrNoSpace) {
		return err
	}
	return explainReplay(err)
}

// explainReplay adds a hint to an error from replaying the log.
func explainReplay(err error) error {
	switch {
	case !errors.Is(err, ErrReplay):
		return addHint(err)
	case errors.Is(err, syscall.ENOMEM):
		return hint.New(err, "files are mapped into memory, so raise the limit: ulimit -v unlimited")
	}
	return hint.New(err, "nothing was changed; start etcd on a copy of one directory, and check its messages")
}

var (
	// ErrConflict is returned if the directories do not have the same history.
	ErrConflict = reason.New(reason.OtherHistory, "the directories do not belong together")
	// ErrNoMajority is returned if there are too few directories to prove that they contain every
	// acknowledged write, and the user has not decided what to do in this case.
	ErrNoMajority = reason.New(reason.NoMajority, "no majority of the voters")
	// ErrConfig is returned for invalid or conflicting settings.
	ErrConfig = errors.New("invalid settings")
	// ErrVersion is returned for data that a later etcd has written.
	ErrVersion = errors.New("written by a later etcd")
	// ErrReplay is returned if etcd's own packages cannot apply the log.
	ErrReplay = errors.New("the WAL cannot be replayed")
)

// Config describes a salvage.
type Config struct {
	Sources []Source
	Output  string // path of the snapshot to write
	Base    string // path of a snapshot on which the log is replayed; "": the best database in Sources

	Tail         Tail
	AllowPartial bool // if the log is damaged, use the entries before the damage
	KeepAlarms   bool // do not remove the alarms

	Progress Progress

	AllowDataLoss bool // if the database cannot be repaired completely, use what is left

	OutputInHints string // path for the commands in hints, if Output is an internal file; "": Output

	dryRun bool // Output is "", but a missing decision is an error
}

// onlyExamines reports whether a missing decision is no error, because no result is written or planned.
func (c Config) onlyExamines() bool { return c.Output == "" && !c.dryRun }

// Source is the data directory of a stopped member. A single source can also be a damaged snapshot.
type Source struct {
	Dir    string
	WALDir string // --wal-dir of the member; "": the log is in Dir
}

// Tail selects whether to include the entries that are not known to be committed.
type Tail string

// Values of Tail.
const (
	TailDefault   Tail = ""          // with a majority: include them; otherwise: return ErrNoMajority
	TailInclude   Tail = "include"   // include them, so that no acknowledged write is lost
	TailCommitted Tail = "committed" // omit them; etcd's --force-new-cluster keeps the same entries, or fewer
)

// Progress receives the progress of long operations, in bytes. It may be nil.
type Progress interface {
	Start(what string, total int64) // total is -1 if it is not known
	Add(n int64)
	Finish()
}

// noProgress ignores the progress.
type noProgress struct{}

func (noProgress) Start(string, int64) {}
func (noProgress) Add(int64)           {}
func (noProgress) Finish()             {}

// supervised calls work, which uses etcd's own packages. If these cannot continue, for example because the
// disk is full, they end the process through the logger, from any goroutine, and with locks held. supervised
// only ends that goroutine, and returns the logged message as an error. Files that remain open are not needed
// any more. It also does not wait for work after ctx has ended, because etcd takes a while to read all keys.
func supervised(ctx context.Context, work func(*zap.Logger) error) error {
	last := make(exitHook, 1)
	done := make(chan error, 1)
	lg := zap.New(zapcore.NewNopCore(), zap.WithPanicHook(last), zap.WithFatalHook(last))

	go func() {
		defer func() {
			switch r := recover().(type) {
			case nil:
			case error:
				done <- fmt.Errorf("%w: %w", ErrReplay, r)
			default:
				done <- fmt.Errorf("%w: %v", ErrReplay, r)
			}
		}()
		done <- work(lg)
	}()

	select {
	case err := <-done:
		return err
	case err := <-last:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// exitHook replaces the panic or exit of the logger. It receives the logged message as an error.
type exitHook chan error

// OnWrite implements zapcore.CheckWriteHook. It does not return.
func (h exitHook) OnWrite(entry *zapcore.CheckedEntry, fields []zapcore.Field) {
	err := errors.New(entry.Message)
	for _, f := range fields {
		if cause, ok := f.Interface.(error); ok && f.Type == zapcore.ErrorType {
			err = fmt.Errorf("%s: %w", entry.Message, cause)
		}
	}
	select {
	case h <- fmt.Errorf("%w: %w", ErrReplay, err):
	default: // another goroutine was faster
	}
	runtime.Goexit()
}
