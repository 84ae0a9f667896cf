package undo

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubelog"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Search finds the deleted objects of a selection that one state of an archive cannot restore. Like Cluster.Lost, it ignores
// the objects of controllers. Its memory grows with the number of selected objects, and not with their changes.
type Search struct {
	Any       bool          // a selected object was deleted, even if it has come back
	Gaps      []kubelog.Gap // the periods between the archive's beginning and its end that it lacks
	Timelines int           // number of timelines in the archive
	Compacted int64         // etcd has compacted the changes from the archive's end up to this revision; 0: none

	state    Snapshot
	want     Selection
	end      archive.State
	releases map[release]bool // those with a record in state
	removed  map[kubeobject.Path]removal
}

// removal is the last deletion of an object.
type removal struct {
	kubeobject.Path
	line    string    // the timeline; "": etcd's history
	time    time.Time // zero in etcd's history
	created int64     // the revision; 0: unknown
	begun   int64     // the revision at which the deletion was requested
}

// Deletion is a group of objects that were deleted together.
type Deletion struct {
	Paths    []kubeobject.Path
	Line     string    // the timeline of the archive; "": only etcd's history has the deletion
	Time     time.Time // zero in etcd's history
	Revision int64     // the last one that has all of Paths
}

// NewSearch returns a search for the objects that s lacks. s is from an archive whose newest state is end.
func (s Snapshot) NewSearch(want Selection, end archive.State) *Search {
	releases := map[release]bool{}
	for e := range s.Index.All() {
		if r, _, is := recordOf(e.Path); is {
			releases[r] = true
		}
	}
	return &Search{state: s, want: want, end: end, releases: releases, removed: map[kubeobject.Path]removal{}}
}

// InArchive searches all timelines of the archive. After an error, the search keeps what it has found.
func (s *Search) InArchive(ctx context.Context, a *archive.Archive, o kubeobject.Options, progress archive.Progress) error {
	log, err := kubelog.Open(ctx, a, kubelog.Options{
		Since: time.Unix(0, 0), Lifetimes: true, Wanted: s.want.Wanted, Prefix: s.state.Index.Prefix, Decrypter: o.Decrypter, Progress: progress,
	})
	if err != nil {
		return err
	}
	defer log.Close()

	s.Timelines = log.Histories
	return log.Read(ctx, &follower{Search: s, created: map[kubeobject.Path]int64{}, going: map[kubeobject.Path]bool{}})
}

// follower is the kubelog.Visitor of a Search.
type follower struct {
	*Search
	created map[kubeobject.Path]int64 // the revisions at which the existing objects were created, if they are known
	going   map[kubeobject.Path]bool  // the objects whose deletion is in progress
}

// Change records the beginning of each deletion.
func (f *follower) Change(c kubelog.Change) error {
	if c.Op == kubelog.Created {
		f.created[c.Path] = c.Revision
		delete(f.going, c.Path)
		return nil
	}

	if !f.going[c.Path] && f.isMissed(c) {
		f.Any = true
		if _, has := f.find(c.Path); !has {
			f.removed[c.Path] = removal{Path: c.Path, line: c.Line, time: c.Time, created: f.created[c.Path], begun: c.Revision}
		}
	}
	f.going[c.Path] = true
	if c.Op == kubelog.Deleted {
		delete(f.created, c.Path)
		delete(f.going, c.Path)
	}
	return nil
}

// Gap records a gap, unless it is the time before the archive.
func (f *follower) Gap(g kubelog.Gap) error {
	if !g.After.IsZero() {
		f.Gaps = append(f.Gaps, g)
	}
	return nil
}

// Pause does nothing.
func (*follower) Pause() error { return nil }

// isMissed reports whether a deleted object is selected, and a user would miss it. An object that cannot be read may be.
func (s *Search) isMissed(c kubelog.Change) bool {
	if isFleeting(c.Resource) || s.isPruned(c.Path) {
		return false
	}
	if c.Object == nil {
		return c.Err != nil
	}
	c.Object.SetDeletionTimestamp(nil)
	selected := !s.want.byLabels() || s.want.Labels.Matches(labels.Set(c.Object.GetLabels()))
	return selected && isWorthRestoring(c.Object) && !isHook(c.Object)
}

// isPruned reports whether a deleted object is a record of a release that still exists. Helm deletes old records itself.
func (s *Search) isPruned(path kubeobject.Path) bool {
	r, _, is := recordOf(path)
	return is && s.releases[r]
}

// find returns the entry of an object, if the state has it and the selection includes it.
func (s *Search) find(path kubeobject.Path) (kubeobject.Entry, bool) {
	e, found := s.state.find(path)
	return e, found && s.state.selects(s.want, e)
}

// InHistory searches a new snapshot of the cluster for deletions after the archive's end. They also count if the state has the
// object, but not the content that it had last.
func (s *Search) InHistory(ctx context.Context, live Snapshot) error {
	if live.Index.Compacted > s.end.Revision {
		s.Compacted = live.Index.Compacted
	}
	events, _, err := live.events(ctx, s.want)
	if errors.Is(err, kubeobject.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}

	for _, p := range events {
		later := p.until > max(s.end.Revision, live.Index.Compacted)
		if !later || live.rankOf(p) != rankMissing || !p.whole || p.from >= p.until || s.isPruned(p.Path) {
			continue
		}
		s.Any = true
		if e, has := s.find(p.Path); !has || s.isOutdated(e, p) {
			s.removed[p.Path] = removal{Path: p.Path, created: p.from, begun: p.until}
		}
	}
	return nil
}

// isOutdated reports whether an object was changed between the archive's end and its deletion p. e is its entry in the state.
func (s *Search) isOutdated(e kubeobject.Entry, p *past) bool {
	if p.written <= s.end.Revision || p.written >= p.until {
		return false
	}
	o, err := s.state.Index.Object(e)
	return err != nil || digestOf(o) != p.last
}

// Compare removes the objects that the cluster has from the result. Call it before the plan is applied.
func (s *Search) Compare(ctx context.Context, p *Plan) error {
	var mu sync.Mutex
	return each(ctx, slices.Collect(maps.Keys(s.removed)), nil, func(ctx context.Context, path kubeobject.Path) error {
		lacks, err := p.cluster.lacks(ctx, path)
		if !lacks {
			mu.Lock()
			defer mu.Unlock()
			delete(s.removed, path)
		}
		return err
	})
}

// Deletions returns the result, the latest deletion first. p is the plan from the state, or nil if there is none.
//
// If the plan creates a namespace, the user wants it as it was when it was deleted. So the objects that had left it before are no
// other candidates for the mistake, and are returned as earlier.
func (s *Search) Deletions(p *Plan) (candidates, earlier []Deletion) {
	var open, settled []removal
	for _, r := range s.removed {
		before := r.line != "" && (r.line != s.end.Line || r.begun <= s.state.Index.Revision)
		if before && p != nil && p.createsNamespace(r.Namespace) {
			settled = append(settled, r)
		} else {
			open = append(open, r)
		}
	}
	return grouped(open), grouped(settled)
}

func (p *Plan) createsNamespace(name string) bool {
	i := p.byPath[namespaceOf(name)]
	return i != nil && i.Action == Create
}

// grouped joins the removals that follow each other without a pause, and returns the latest group first.
func grouped(all []removal) (groups []Deletion) {
	slices.SortFunc(all, func(a, b removal) int {
		if (a.line == "") != (b.line == "") { // etcd's history comes last
			return cmp.Compare(b.line, a.line)
		}
		return cmp.Or(cmp.Compare(a.line, b.line), cmp.Compare(a.begun, b.begun), cmp.Compare(a.Name, b.Name))
	})

	for n, r := range all {
		follows := n > 0 && r.line == all[n-1].line && r.time.Sub(all[n-1].time) <= undosource.LongestPause
		if !follows || r.created > groups[len(groups)-1].Revision {
			groups = append(groups, Deletion{Line: r.line, Time: r.time, Revision: r.begun - 1})
		}
		group := &groups[len(groups)-1]
		group.Paths = append(group.Paths, r.Path)
	}
	slices.Reverse(groups)
	return groups
}
