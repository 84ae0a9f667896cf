package keyundo

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// ErrUnsearched is returned with the error that has ended the search in an archive or in the cluster's history after a
// backup. A request for a whole state does not need that search.
var ErrUnsearched = errors.New("the search for deletions has failed")

// chooser opens and searches the sources of a request.
type chooser struct {
	Request
	cluster  *etcdclient.KV
	progress Progress

	untested bool // the endpoint is a proxy whose snapshot the user may not read

	// These are opened when they are first needed.
	live   source // etcd's own history
	backup *file  // the snapshot File
}

func (c *chooser) close() {
	if c.live != nil {
		c.live.close()
	}
	if c.backup != nil {
		c.backup.close()
	}
}

func (c *chooser) openLive(ctx context.Context) (_ source, err error) {
	if c.live == nil {
		c.live, err = openLive(ctx, c.cluster, c.Selection, c.progress)
	}
	return c.live, err
}

func (c *chooser) openBackup(ctx context.Context) (_ *file, err error) {
	if c.backup == nil {
		c.backup, err = openFile(ctx, c.File, c.progress)
	}
	return c.backup, err
}

// checkEndpoint refuses a proxy that changes the keys. Only its snapshot shows that, so openLive does the check.
func (c *chooser) checkEndpoint(ctx context.Context) error {
	if c.isLive() {
		return nil
	}
	if _, err := c.cluster.Revision(ctx, c.span().From); err != nil { // it finds a member that answers
		return err
	}
	proxied, err := c.cluster.Proxied(ctx, c.span().From)
	if proxied {
		_, err = c.openLive(ctx)
		_, c.untested = c.live.(liveKeys)
	}
	return err
}

// search searches the source, and the cluster's history after it, as far as the request needs them.
func (c *chooser) search(ctx context.Context) (*search, window, error) {
	s := newSearch(c.Selection)
	w := window{c.At, c.Until}
	if c.isLive() {
		live, err := c.openLive(ctx)
		if err != nil {
			return s, w, err
		}
		return s, w, live.search(ctx, s)
	}

	var origin undosource.Origin
	var err error
	if c.Archive != nil {
		origin, err = c.searchArchive(ctx, s, &w)
	} else {
		origin, err = c.searchFile(ctx, s)
	}
	if err != nil || w.passed(s.at) {
		return s, w, err
	}
	if err := origin.Check(); err != nil && !c.OtherCluster {
		return s, w, err
	}

	s.endBackup()
	if err := c.searchCluster(ctx, s, origin); err != nil {
		return s, w, fmt.Errorf("%.0wsearch etcd's history after the backup: %w", ErrUnsearched, err)
	}
	return s, w, nil
}

// searchFile searches a snapshot, and returns its origin.
func (c *chooser) searchFile(ctx context.Context, s *search) (o undosource.Origin, err error) {
	f, err := c.openBackup(ctx)
	if err != nil {
		return o, err
	}
	if err := f.search(ctx, s); err != nil {
		return o, err
	}
	return f.origin(ctx, c.cluster, c.Selection)
}

// searchArchive searches an archive. If it reaches the end, it returns the origin of the last timeline.
func (c *chooser) searchArchive(ctx context.Context, s *search, w *window) (o undosource.Origin, err error) {
	lines, err := c.Archive.LinesAt(ctx, archive.Moment{})
	if err != nil {
		return o, err
	}
	in := archiveSearch{search: s, archive: c.Archive.Archive, namesLines: len(lines) > 1, progress: c.progress}
	w.from.Line = in.nameOf(w.from.Line)
	in.window = *w
	if err := in.readLines(ctx, lines); err != nil {
		return o, fmt.Errorf("%.0w%w", ErrUnsearched, err)
	}
	if w.passed(s.at) {
		return o, nil
	}

	bases := lines[len(lines)-1].Bases
	base, err := c.Archive.OpenBase(ctx, bases[len(bases)-1], c.progress)
	if err != nil {
		return o, fmt.Errorf("%.0w%w", ErrUnsearched, err)
	}
	f, err := newFile(base, c.progress)
	if err != nil {
		return o, err
	}
	defer f.close()

	o, err = f.origin(ctx, c.cluster, c.Selection)
	o.Source.Revision = s.at.Revision
	return o, err
}

// searchCluster continues the search after the end of a backup. The history of another cluster is unrelated to the
// backup, and some users cannot read the history. Then only the keys that the cluster lacks count.
func (c *chooser) searchCluster(ctx context.Context, s *search, origin undosource.Origin) error {
	if !origin.Continued() {
		err := s.readPresent(ctx, c.cluster)
		s.resume = 0
		return err
	}

	live, err := c.openLive(ctx)
	if err != nil {
		return err
	}
	err = live.search(ctx, s)
	if errors.Is(err, etcdclient.ErrNoProgress) {
		return s.readPresent(ctx, c.cluster)
	}
	return err
}
