package remedy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/save"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// movedLog returns the best complete replay of a directory with an empty database, or nil. etcd creates such a database in the
// place of a deleted one, so only a replay shows whether the directory has data.
func (s *Search) movedLog(ctx context.Context, given *Source) (best *Source) {
	for _, dir := range s.directoriesAt(emptyRevision) {
		from, err := s.saveDirectory(ctx, dir, given)
		if err != nil {
			continue
		}
		if !from.covers(emptyRevision + 1) {
			continue
		}
		if err := s.describeDirectory(ctx, from, dir); err != nil {
			s.pass(dir.name, err)
			continue
		}
		best = s.better(best, s.offer(from))
	}
	return best
}

// promisingDirectories returns the readable directories that are useful, the best one first.
func (s *Search) promisingDirectories(own *Source, useful func(datacopy.Copy) bool) (all []data) {
	nodes, dirs := s.Plane.BestDirectories(s.Argument != "")
	for i, dir := range dirs {
		mayBeLatest := own == nil && !dir.Replaced && !dir.Copy().AbandonedFor(datacopy.Copy{Written: s.Plane.Time}) // its WAL may reach further than its database
		if !mayBeLatest && !useful(datacopy.Copy{Revision: dir.Revision}) {
			break
		}
		all = append(all, directoryData(nodes[i], dir))
	}
	return all
}

// damagedDirectories returns the directories with an unreadable database, the last one first. People move a damaged database
// aside, and only a repair shows how far it reaches.
func (s *Search) damagedDirectories() []data {
	all := s.directoriesAt(unreadableRevision)
	slices.SortStableFunc(all, func(a, b data) int { return b.Written.Compare(a.Written) })
	return all
}

// firstUsable returns the salvage of the first directory that can be used, or nil. given may be nil.
func (s *Search) firstUsable(ctx context.Context, dirs []data, given *Source) *Source {
	for _, dir := range dirs {
		from, err := s.directory(ctx, dir, given)
		if err == nil {
			return from
		}
		s.pass(dir.name, err)
	}
	return nil
}

// The revisions that a survey reports for databases without keys.
const (
	unreadableRevision = 0
	emptyRevision      = 1
)

// directoriesAt returns the other directories whose database has a revision, unless a run has replaced them.
func (s *Search) directoriesAt(revision int64) (all []data) {
	for _, n := range s.Plane.Nodes {
		if n.Report == nil {
			continue
		}
		for _, f := range slices.Concat(n.Report.Data.Others, n.Report.Data.Ignored) {
			mayBeOwn := f.Doubt == "" || f.Doubt == datacopy.Unreadable
			if f.Revision == revision && !f.Replaced && mayBeOwn {
				all = append(all, directoryData(n.Name, f))
			}
		}
	}
	return all
}

// directory returns the salvage of a directory on a node. given may be nil.
func (s *Search) directory(ctx context.Context, dir data, given *Source) (*Source, error) {
	from, err := s.saveDirectory(ctx, dir, given)
	if err != nil {
		return nil, err
	}
	if err := s.describeDirectory(ctx, from, dir); err != nil {
		return nil, err
	}
	return s.offer(from), nil
}

// describeDirectory sets the facts of a salvaged directory.
func (s *Search) describeDirectory(ctx context.Context, from *Source, dir data) error {
	if err := s.describe(ctx, from); err != nil {
		return err
	}
	if doubt := s.doubtAbout(from, dir); doubt != "" {
		return errors.New(doubt.Words())
	}

	dir.Members = from.data.Members
	dir.Revision = from.Revision
	dir.Restored = datacopy.Point{Revision: from.Revision, Index: from.data.Committed}.FollowsRestore()
	from.data = dir
	from.Time = dir.Written
	from.Undated = false
	return nil
}

// doubtAbout returns why a salvaged directory must not be chosen. A salvage shows the members and the CA, even if the node could
// not read the database.
func (s *Search) doubtAbout(from *Source, dir data) datacopy.Doubt {
	etcd := s.Plane.Node(dir.node).Report.Etcd
	own := schema.Member{Name: etcd.Name, PeerURLs: etcd.PeerURLs}
	doubt := datacopy.DoubtAbout(from.listed, own)
	switch {
	case dir.directory.ByContent && from.OtherCA:
		return datacopy.OtherCluster
	case dir.directory.ByContent:
		return doubt
	case dir.Revision == unreadableRevision && datacopy.ListsOnlyOthers(from.listed, own):
		return doubt
	}
	return ""
}

// saveDirectory replays the log of a directory on the user's backup, if its own database cannot be repaired.
func (s *Search) saveDirectory(ctx context.Context, dir data, given *Source) (*Source, error) {
	alone, err := s.save(ctx, save.Request{From: dir.name})
	repaired := err == nil && !alone.Partial()
	if repaired || dir.Revision > emptyRevision || given == nil || given.facts().OtherCA {
		return alone, err
	}

	replayed, replayErr := s.save(ctx, save.Request{From: dir.name, Base: given.Path})
	if replayErr != nil || replayed.Partial() {
		return alone, err
	}
	replayed.Base = given.Name
	return replayed, nil
}

// Ignored describes the data on the nodes that may have keys, and that the search has not read.
func (s *Search) Ignored() (texts []string) {
	for _, n := range s.Plane.Nodes {
		if n.Report == nil {
			continue
		}
		for _, f := range n.Report.Data.Ignored {
			if f.Revision > emptyRevision {
				texts = append(texts, fmt.Sprintf("%s has revision %d, and is not used: %s", directoryData(n.Name, f).name, f.Revision, f.Doubt.Words()))
			}
		}
	}
	return texts
}
