package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Found is a data directory that was found without etcd's manifest.
type Found struct {
	Path, WAL string    // paths on the node; WAL is "" if the log is in Path
	Written   time.Time // when the database was last written
	Began     time.Time // when etcd or a restore created its content
	Source    evidence.Source

	Replaced  bool // a restore or a rejoin has given the node other data since it was written
	Unstarted bool // another program has restored it from a snapshot, and etcd has never written to it

	ByContent bool           // neither its name nor a run suggests that it belongs to the node's etcd
	Doubt     datacopy.Doubt // why it is in Data.Ignored
}

// search sets Found, Ignored and Searched. The first of Found is the directory that etcd used last. That need not be the
// default path, because a restore creates another directory.
func (l *inspector) search(ctx context.Context, d *Data) {
	places := l.places(d.Dir.Path)
	d.Searched = places.searched
	d.Found = nil
	d.Ignored = nil

	for path, wal := range places.logs {
		isCurrent := path == d.Dir.Path || path == places.current
		if isCurrent || !hasData(l.node.Path(path)) || places.isUnused(path) || l.storesEvents(ctx, path) {
			continue
		}

		f := l.found(ctx, path, wal)
		f.ByContent = !places.expected[path]
		f.Doubt = l.doubtAbout(&f, d.Dir.Path != "")
		if f.Doubt == "" {
			d.Found = append(d.Found, f)
		} else {
			d.Ignored = append(d.Ignored, f)
		}
	}

	markCopies(d.Found)
	d.Ignored = append(d.Ignored, l.renamedDatabases(ctx, d.Dir.Path)...)

	slices.SortFunc(d.Found, lastUsed)
	slices.SortFunc(d.Ignored, lastUsed)
}

// doubtAbout returns why a directory must not be chosen. One with an expected name may be chosen unless it lists only other
// members than the node's. Any other one needs a proof. If dirKnown is false, this directory may be the one of the node's etcd.
func (l *inspector) doubtAbout(f *Found, dirKnown bool) datacopy.Doubt {
	switch {
	case dirKnown && errors.Is(datadir.InUse(l.node.Path(f.Path)), datadir.ErrInUse):
		return datacopy.InUse
	case l.facts.member != nil:
		return datacopy.OnClaim
	case dirKnown && slices.Contains(rolledBack(l.runs().Runs), notation.IDField(f.Source.ClusterID)):
		return datacopy.RolledBack
	}

	own := schema.Member{Name: l.facts.Etcd.Name, PeerURLs: l.facts.Etcd.PeerURLs}
	doubt := datacopy.DoubtAbout(f.Source.Members, own)
	switch {
	case f.ByContent && !dirKnown:
		return datacopy.Unproven
	case f.ByContent && f.Source.Proven == 0:
		return datacopy.Unreadable
	case f.ByContent:
		return doubt
	case datacopy.ListsOnlyOthers(f.Source.Members, own) && !f.Unstarted: // without flags, etcdutl writes its default member
		return doubt
	}
	return ""
}

// rolledBack returns the IDs of the clusters that restores have created, and that "rollback --to-old-data" has replaced.
func rolledBack(runs []journal.Summary) (clusters []string) {
	created := map[string]string{} // by the ID of the restore
	var undone []string
	for _, r := range runs {
		var plan struct {
			Decision struct{ ID, ClusterID, RollbackOf string }
		}
		_ = json.Unmarshal(r.Plan, &plan) // plans of other kinds do not contain these fields
		created[plan.Decision.ID] = plan.Decision.ClusterID
		if r.State.Committed && plan.Decision.RollbackOf != "" {
			undone = append(undone, plan.Decision.RollbackOf)
		}
	}

	for _, id := range undone { // the names of runs do not show their order if the clock was set back, or within one second
		if cluster := created[id]; cluster != "" {
			clusters = append(clusters, cluster)
		}
	}
	return clusters
}

// markCopies marks the copies of replaced directories as replaced. Their files can have any time.
func markCopies(all []Found) {
	for i := range all {
		copied := all[i].Source
		contains := func(f Found) bool {
			sameMember := copied.MemberID != 0 && f.Source.MemberID == copied.MemberID && f.Source.ClusterID == copied.ClusterID
			return f.Replaced && sameMember && copied.ConsistentIndex <= f.Source.ConsistentIndex
		}
		all[i].Replaced = all[i].Replaced || slices.ContainsFunc(all, contains)
	}
}

// found reads a directory that has data.
func (l *inspector) found(ctx context.Context, path, wal string) Found {
	local := l.node.Path(path)
	f := Found{Path: path, WAL: wal, Written: written(local), Began: began(local)}
	log := ""
	if wal != "" {
		log = l.node.Path(wal)
	}
	f.Source, _ = evidence.FromRunning(ctx, local, log) // a database that cannot be read is still listed
	f.Unstarted = datacopy.Unstarted(f.Source.ConsistentIndex, len(f.Source.Members))

	for _, r := range l.runs().Runs {
		if r.State.Outcome == journal.Complete || r.State.Committed {
			current, _ := partOf(r).After()
			isNew := current == path
			f.Replaced = !isNew && f.Began.Before(r.State.Begun) && f.Written.Before(r.State.Changed)
			f.Unstarted = f.Unstarted && !isNew
		}
	}
	return f
}

// written returns when the database in a data directory was last written. Without a database, the WAL's directory counts.
func written(dir string) time.Time {
	files := datadir.MemberDirOf(dir)
	for _, path := range []string{files.DB(), files.WAL()} {
		if info, err := os.Stat(path); err == nil {
			return info.ModTime()
		}
	}
	return time.Time{}
}

// renamedDatabases returns the databases with keys that were moved aside within the directory "member".
func (l *inspector) renamedDatabases(ctx context.Context, dataDir string) (all []Found) {
	for _, path := range l.renamedFiles(dataDir) {
		info, err := os.Stat(l.node.Path(path))
		if err != nil {
			continue
		}

		f := Found{Path: path, Written: info.ModTime(), ByContent: true, Doubt: datacopy.OnlyDatabase}
		err = snapshot.Peek(ctx, l.node.Path(path), func(db *snapshot.File) (err error) {
			f.Source, err = evidence.Of(db)
			return err
		})
		if err == nil && f.Source.Proven > 1 {
			all = append(all, f)
		}
	}
	return all
}

// lastUsed sorts directories by when etcd last used them, newest first. If two directories contain data of
// the same member, one of them may be a copy with a newer time. So the one with the higher raft index comes
// first.
func lastUsed(a, b Found) int {
	switch {
	case a.Unstarted && !b.Unstarted:
		return 1
	case b.Unstarted && !a.Unstarted:
		return -1
	}
	if a.Source.MemberID != 0 && a.Source.MemberID == b.Source.MemberID && a.Source.ClusterID == b.Source.ClusterID {
		if c := cmp.Compare(b.Source.ConsistentIndex, a.Source.ConsistentIndex); c != 0 {
			return c
		}
		return cmp.Compare(a.Path, b.Path)
	}
	return cmp.Or(b.Written.Compare(a.Written), cmp.Compare(a.Path, b.Path))
}

// partOf returns etcd's directories from the plan of a run. Restores and rejoins store them in the same format.
func partOf(r journal.Summary) barrier.Dirs {
	var plan struct{ Node barrier.Dirs }
	_ = json.Unmarshal(r.Plan, &plan) // plans of other kinds do not contain these fields
	return plan.Node
}
