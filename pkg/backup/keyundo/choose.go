package keyundo

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

var (
	// ErrNoKey is returned if the chosen state has none of the selected keys.
	ErrNoKey = reason.New(reason.NoSuchKey, "no such key")
	// ErrNoDeletion is returned if the source has no deletion of the selected keys.
	ErrNoDeletion = reason.New(reason.NoSuchKey, "no deletion")
	// ErrSeveral is returned if the user has to choose what to restore.
	ErrSeveral = reason.New(reason.SeveralDeletions, "several deletions")
	// ErrBehind is returned if etcd's history has later values of the deleted keys than the backup.
	ErrBehind = reason.New(reason.NotArchived, "the backup is behind")
)

// Request specifies what the user wants to restore. Without File and Archive, the source is etcd's own history.
type Request struct {
	Selection
	File    string   // the path of a snapshot. With Archive, it has the state At, or is "" if there is no At
	Archive *Archive // nil: the source is not an archive

	At    Point // the state that the user has chosen; zero: Choose finds it
	Until int64 // with At: only restore the keys that were deleted up to this revision; 0: the whole state

	Force        bool // the values of a snapshot may replace newer ones
	OtherCluster bool // the source does not have to be from this cluster
}

// Archive is an archive as a source.
type Archive struct {
	*archive.Archive
	// Fetch returns the path of a snapshot with a state. With history, it also has the revisions since its base snapshot.
	Fetch func(ctx context.Context, at Point, history bool) (path string, err error)
}

func (r Request) isLive() bool { return r.File == "" && r.Archive == nil }

// Choice is the result of Choose.
type Choice struct {
	*State // nil after an error

	// At and Until select the same values in another Request, also after more deletions.
	At    Point
	Until int64

	Deletion *Deletion // that is undone; nil: the whole state At is restored
	History  *History  // nil if the user has chosen the state
}

// Choose returns the values to restore. The caller must close the state.
//
// Unless the request names a state, Choose searches all of the source, and the cluster's history after it. It only decides
// if that leaves one answer. Otherwise it returns ErrSeveral or ErrBehind, and the Choice has the deletions between which
// the user must choose, and the backup's newest state as At. With ErrNoKey and ErrNoDeletion, it has the same fields.
func Choose(ctx context.Context, cluster *etcdclient.KV, r Request, p Progress) (Choice, error) {
	c := &chooser{Request: r, cluster: cluster, progress: p}
	defer c.close()

	choice, err := c.choose(ctx)
	if err != nil {
		return choice, err
	}
	choice.State, err = c.load(ctx, choice)
	if errors.Is(err, ErrNoKey) && r.Archive != nil && choice.History != nil {
		err = ErrNoDeletion
	}
	return choice, err
}

func (c *chooser) choose(ctx context.Context) (Choice, error) {
	if err := c.checkEndpoint(ctx); err != nil {
		return Choice{}, err
	}
	if c.At != (Point{}) && c.Until == 0 {
		return Choice{At: c.At}, nil
	}

	s, w, err := c.search(ctx)
	switch {
	case err != nil:
		return Choice{At: cmp.Or(c.At, s.end)}, err
	case c.Until > 0:
		return c.inWindow(s, w), nil
	case c.Archive == nil && c.File != "":
		return c.newestState(s)
	}
	return c.onlyDeletion(s)
}

// inWindow chooses the deletions that the user has named. There is none if an earlier undo has restored keys whose deletion
// no history shows.
func (c *chooser) inWindow(s *search, w window) Choice {
	choice := Choice{At: c.At, Until: c.Until}
	chosen := slices.DeleteFunc(s.transactions, func(d Deletion) bool { return !w.has(d) })
	if len(chosen) > 0 {
		choice.Deletion = new(join(chosen, s.oldest))
	}
	return choice
}

// onlyDeletion chooses in an archive, or in etcd's own history. An archive without any deletion gives its newest state, so
// that a second run succeeds after a deletion that only the missing keys have shown.
func (c *chooser) onlyDeletion(s *search) (Choice, error) {
	choice := Choice{At: s.end, History: s.history()}
	switch n := len(choice.History.Deletions); {
	case n > 1:
		return choice, ErrSeveral
	case n == 0 && c.isLive():
		return choice, ErrNoDeletion
	case n == 0:
		return choice, nil
	}

	d := choice.History.Deletions[0]
	switch {
	case !d.Live:
		choice.At = d.Before
	case slices.ContainsFunc(d.removed, func(r removal) bool { return !s.inBackup(r) }):
		return choice, ErrBehind
	}
	choice.Deletion = &d
	choice.Until = d.Until
	return choice, nil
}

// newestState chooses in a snapshot. Its newest state is only the answer if it has the last value of every deleted key that
// the cluster lacks. A deletion before the snapshot is never undone unasked, because the user may have saved its result.
func (c *chooser) newestState(s *search) (Choice, error) {
	h := s.history()
	last := map[string]removal{} // of the keys that the cluster lacks
	for _, d := range s.transactions {
		for _, r := range d.removed {
			_, exists := s.existing[r.key]
			_, saved := s.backup[r.key]
			recreated := saved && r.before < s.end.Revision
			if !exists && !recreated {
				last[r.key] = r
			}
		}
	}

	var earlier, newer bool
	for key, r := range last {
		_, saved := s.backup[key]
		accepted := s.inBackup(r) || saved && c.Force
		earlier = earlier || !accepted && !r.live
		newer = newer || !accepted && r.live
	}

	isUndone := func(d Deletion) bool {
		return !slices.ContainsFunc(d.removed, func(r removal) bool { return last[r.key] == r })
	}
	h.Deletions = slices.DeleteFunc(h.Deletions, isUndone)
	h.Runs = slices.DeleteFunc(h.Runs, isUndone)

	choice := Choice{At: s.end, History: h}
	switch {
	case earlier && len(s.backup) == 0:
		return choice, ErrNoKey
	case earlier:
		return choice, ErrSeveral
	case newer:
		return choice, ErrBehind
	}
	return choice, nil
}
