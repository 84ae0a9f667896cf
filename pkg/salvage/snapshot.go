package salvage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
)

// isFile reports whether the only source is a snapshot or a db without a log.
func isFile(cfg Config) bool {
	if len(cfg.Sources) != 1 || cfg.Sources[0].WALDir != "" {
		return false
	}
	path := disk.Resolve(cfg.Sources[0].Dir)
	dir := filepath.Join(path, "..", "..", "..")
	if log, _ := os.ReadDir(datadir.WALDir(dir)); len(log) > 0 && path == datadir.DBPath(dir) {
		return false // the user must give the directory, because its log has more
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// errOnlyDatabase marks the error about the log of the only directory, if its database has keys.
var errOnlyDatabase = reason.New(reason.DataLoss, "only the database is left")

// salvageWithoutLog rebuilds the database of the only directory, if err allows that and the user accepts a loss. Otherwise
// it returns err.
func salvageWithoutLog(ctx context.Context, cfg Config, err error) (*Report, error) {
	if !cfg.AllowDataLoss || !errors.Is(err, errOnlyDatabase) {
		return nil, err
	}
	cfg.Sources = []Source{{Dir: datadir.MemberDirOf(cfg.Sources[0].Dir).DB()}}
	r, fileErr := salvageFile(ctx, cfg)
	if r != nil && errors.Is(err, ErrConflict) {
		r.Notes = append(r.Notes, fmt.Sprintf("the WAL is not used: %v", err))
	}
	return r, fileErr
}

// salvageFile rebuilds a database that has no log. It only examines it if cfg.Output is "".
func salvageFile(ctx context.Context, cfg Config) (*Report, error) {
	m := &member{own: database{db: cfg.Sources[0].Dir}}
	damage := checkFile(ctx, m.own.db)
	if damage != nil && !isDamage(damage) {
		return nil, addHint(damage)
	}

	remains := repair.New()
	defer remains.Close()
	if err := scan(ctx, m.own.db, remains.Add); err != nil {
		return nil, addHint(err)
	}
	if err := tryBase(ctx, cfg.Base); err != nil {
		return nil, addHint(err)
	}

	doubt := ""
	if damage != nil {
		doubt = "no hash confirms the values, and no WAL adds later writes"
		if !remains.HasRecords() {
			return nil, nothingLeft(damage)
		}
	}

	if err := addOlder(ctx, remains, cfg.Base); err != nil {
		return nil, err
	}

	done, err := m.rebuild(ctx, cfg, remains, 0, doubt)
	if err != nil {
		return nil, err
	}
	defer done.discard()
	done.damage = damage

	r := &Report{
		Directories: []Directory{}, Configurations: []Configuration{}, Needs: []Need{}, Notes: []string{},
		CommittedIndex: m.applied(), LastIndex: m.applied(), AppliedIndex: m.applied(),
		Base: Base{m.own.db, m.applied(), m.revision, true}, Loss: m.facts.Loss,
	}
	r.setRepair(done)
	if done.loss != nil && !cfg.AllowDataLoss {
		r.Needs = append(r.Needs, NeedDataLoss)
	}

	switch {
	case len(r.Needs) > 0 && !cfg.onlyExamines():
		return r, done.needsConsent(command(cfg, r.Needs))
	case cfg.Output == "":
		return r, nil
	}
	return r, done.publish(ctx, cfg, r)
}

// checkFile returns an error unless the file at path is an intact snapshot with a hash.
func checkFile(ctx context.Context, path string) error {
	f, err := snapshot.OpenContext(ctx, path)
	if err != nil {
		return err
	}
	defer f.Close()
	report, err := f.Verify(ctx, nil)
	if err != nil {
		return err
	}

	if err := report.Verdict(true); err != nil {
		return err
	}
	return report.Verdict(false)
}

// scan calls add with the database at path. It unwraps a wrapped one as far as it can be read.
func scan(ctx context.Context, path string, add func(context.Context, string, *os.File) error) error {
	src, err := snapshot.OpenStream(path)
	switch {
	case errors.Is(err, snapshot.ErrWrongFile):
		return nil // it has no pages
	case isDamage(err):
		return scanWrapped(ctx, path, add)
	case err != nil:
		return err
	}
	defer src.Close()

	if file, plain := src.Reader.(*os.File); plain {
		return add(ctx, path, file)
	}
	return scanWrapped(ctx, path, add)
}

// scanWrapped calls add with a temporary copy of what is left inside the wrappings of the file at path.
func scanWrapped(ctx context.Context, path string, add func(context.Context, string, *os.File) error) error {
	source, err := os.Open(path)
	if err != nil {
		return err
	}
	defer source.Close()

	remains, err := wrapping.Remains(path, source)
	if isDamage(err) {
		return nil // it has no pages
	}
	if err != nil {
		return err
	}
	defer remains.Close()

	file, err := durable.Nameless("etcd-snapshot-*.db")
	if err != nil {
		return err
	}
	defer file.Close()

	if err := copyBytes(ctx, file, remains, noProgress{}); err != nil && !errors.Is(err, snapshot.ErrCorrupt) {
		return err
	}
	return add(ctx, path, file)
}

// isDamage reports whether err is about the content of a file.
func isDamage(err error) bool {
	unreadable := errors.Is(err, snapshot.ErrNotSnapshot) && !errors.Is(err, snapshot.ErrWrongFile)
	return unreadable || errors.Is(err, snapshot.ErrCorrupt) || errors.Is(err, snapshot.ErrNoTrailer)
}

// nothingLeft returns the error for inputs without any key.
func nothingLeft(damage error) error {
	return hint.New(fmt.Errorf("no page and no WAL entry has a key: %w", damage),
		"look for other members, snapshots, and kubeadm's copy in %s", nodesetup.UpgradeDir)
}

// needsConsent returns the error for a partial result that the user has not accepted.
func (r *repaired) needsConsent(command hint.Command) error {
	damage := r.damage
	if damage == nil {
		damage = snapshot.ErrCorrupt
	}
	err := fmt.Errorf("the database cannot be repaired completely: %w", damage)
	return hint.New(reason.With(err, reason.DataLoss), "another snapshot as --base may fill the holes; or accept the loss: %s", command)
}
