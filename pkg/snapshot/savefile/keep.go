package savefile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// ErrKept is returned if the new snapshot has not got the target's name, because its data may be wrong, or the target may
// have better data. It is saved under a second name.
var ErrKept = reason.New(reason.SnapshotKept, "was not replaced")

// secondName returns the path for a snapshot that must not replace the target. It is the same in each run, so that a
// job does not fill the disk. It keeps the extension of the compression, but a pattern such as *.db does not match it.
func (t Target) secondName() string {
	extension := ""
	if t.Compressed() {
		extension = filepath.Ext(t.Path)
	}
	return strings.TrimSuffix(t.Path, extension) + ".rejected" + extension
}

// publishBeside gives file the second name, and returns ErrKept with the reason why.
func (t Target) publishBeside(ctx context.Context, file *durable.NewFile, why error) error {
	kept := fmt.Errorf("%s %w: %w", t.Path, ErrKept, why)
	if !t.replaces() {
		kept = fmt.Errorf("%s was not created%.0w: %w", t.Path, ErrKept, why)
	}
	second := Target{Path: t.secondName(), Force: true, Input: t.Input}
	err := second.Check()
	if err == nil && secretpath.Check(ctx, t.Path) == nil { // otherwise the user has chosen a place that git tracks
		err = secretpath.Check(ctx, second.Path)
	}
	if err == nil {
		err = file.ReplaceAt(second.Path)
	}
	if err != nil {
		return hint.New(fmt.Errorf("%w; the new snapshot was not saved: %w", kept, err), "save it under another name")
	}

	command := fmt.Sprintf("mv %s %s", hint.Path(second.Path), hint.Path(t.Path))
	if t.replaces() {
		command = fmt.Sprintf("mv %s %s && %s", hint.Path(t.Path), hint.Path(hint.Aside(t.Path)), command)
	}
	return hint.New(fmt.Errorf("%w; the new snapshot is in %s", kept, second.Path),
		"check the cluster, because it may have lost data. If the new snapshot is the right one: %s", command)
}

// reasonToKeep returns why the snapshot saved must not get the target's name, or nil. Of existing files, only an intact
// snapshot is kept, and a file that cannot be read, because it may be one. keys is only set if a file would be replaced.
func (t Target) reasonToKeep(ctx context.Context, saved *snapshot.Status, keys *census) error {
	state := soundness.State{Alarms: saved.Alarms, Member: t.Member}
	if state.Corrupt() && !t.AllowCorrupt {
		return errors.New("the new snapshot may have wrong data, because the cluster has the alarm CORRUPT")
	}
	if keys == nil {
		return nil
	}

	var why error
	err := t.withOld(ctx, saved.TotalSize, func(old *snapshot.File) (err error) {
		if why, err = objection(ctx, old, saved, keys); why == nil {
			return err
		}
		return checkIntact(ctx, old)
	})
	switch {
	case err == nil:
		return why
	case errors.Is(err, snapshot.ErrCorrupt), errors.Is(err, snapshot.ErrNotSnapshot), errors.Is(err, snapshot.ErrWrongFile):
		return nil
	}
	return fmt.Errorf("it cannot be compared with the new snapshot: %w", err)
}

// objection returns why saved, which has these keys, is worse than old, or nil.
func objection(ctx context.Context, old *snapshot.File, saved *snapshot.Status, keys *census) (why, err error) {
	facts, err := old.Facts()
	if err != nil {
		return nil, err
	}
	view, err := old.Keyspace()
	if err != nil {
		return nil, err
	}

	// A raised revision says nothing about the age of the data, so the revisions of the last changes are compared.
	was, is := cmp.Or(view.RaisedFrom(), view.Revision()), cmp.Or(saved.RaisedFrom, saved.CurrentRevision)
	sameMembers := shareMember(facts.Members, saved.Members)
	if is < was && sameMembers {
		return fmt.Errorf("it has revision %d, but the new snapshot of the same cluster only has revision %d", was, is), nil
	}

	// A restored member has a new ID. If it loses its data, it starts again with the ID that its flags give it.
	sameHosts := shareAddress(facts.Members, saved.Members)
	if saved.CurrentRevision < view.Revision() && sameHosts {
		return fmt.Errorf("it has revision %d, but the new snapshot of the same hosts only has revision %d", view.Revision(), saved.CurrentRevision), nil
	}

	had, err := keys.compare(ctx, view, was)
	startedAgain := had.forked && (sameMembers || sameHosts) // its revision may have caught up since
	switch {
	case err != nil:
		return nil, err
	case soundness.Unobserved.Empties(had.permanent, keys.permanent):
		return fmt.Errorf("it has %d keys without a lease, but the new snapshot only has %d", had.permanent, keys.permanent), nil
	case startedAgain && 2*had.remaining < had.permanent:
		return fmt.Errorf("the cluster has another history now, with only %d of the file's %d keys without a lease", had.remaining, had.permanent), nil
	}
	return nil, nil
}

// shareMember reports whether two lists have a member in common. One is enough, because a member that lags, or that has
// started again without its data, does not know the later members.
func shareMember(a, b []schema.Member) bool {
	return slices.ContainsFunc(a, func(m schema.Member) bool {
		return slices.ContainsFunc(b, func(n schema.Member) bool { return m.ID == n.ID })
	})
}

// shareAddress reports whether two lists of members have a peer URL in common.
func shareAddress(a, b []schema.Member) bool {
	var urls []string
	for _, m := range a {
		urls = append(urls, m.PeerURLs...)
	}
	return slices.ContainsFunc(b, func(m schema.Member) bool {
		return slices.ContainsFunc(m.PeerURLs, func(url string) bool { return slices.Contains(urls, url) })
	})
}

// checkIntact returns snapshot.ErrCorrupt if a page of f is damaged, or its SHA-256 is wrong.
func checkIntact(ctx context.Context, f *snapshot.File) error {
	status, err := f.ReadStatus(ctx, snapshot.StatusOptions{Digest: true})
	if err != nil || status.Trailer != snapshot.TrailerMismatched {
		return err
	}
	return f.TrailerError(status.SHA256, status.Trailer)
}

// withOld calls use with the snapshot in the target. A compressed one is unpacked to where the new snapshot, of size
// bytes, has had room, because TMPDIR may be too small.
func (t Target) withOld(ctx context.Context, size int64, use func(*snapshot.File) error) error {
	_, compressed, err := Measure(t.Path)
	if err != nil {
		return err
	}

	path := t.Path
	if compressed {
		plain := t.inTempDir(size)
		if plain == nil {
			if plain, err = scratch.NewFile(t.Path); err != nil {
				return err
			}
		}
		defer plain.Discard()
		if err := copyFile(ctx, plain.OS(), t.Path); err != nil {
			return plain.Explain(err)
		}
		path = plain.Part()
	}

	old, err := snapshot.OpenAs(t.Path, path)
	if err != nil {
		return err
	}
	defer old.Close()
	return use(old)
}
