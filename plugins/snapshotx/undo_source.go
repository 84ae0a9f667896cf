package snapshotx

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/keyundo"
	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// undoState is the state that undo restores from.
type undoState struct {
	keyundo.Choice
	command hint.Command // selects this state again, also after more deletions
}

// undoSearch finds the state that the arguments of undo select.
type undoSearch struct {
	*UndoOptions
	cluster  *etcdclient.KV
	progress *output.Progress
}

// isSource reports whether an argument names something that undo can read.
func (o *UndoOptions) isSource(arg string) bool {
	_, _, isArchive := o.Archives.Named(arg)
	info, err := os.Stat(arg)
	isFile := err == nil && !info.IsDir()
	return isArchive || isFile || arg == undosource.Live || arg == stdin
}

// find returns the state, which has at least one key. The caller must close it.
func (s undoSearch) find(ctx context.Context) (undoState, error) {
	request, err := s.request(ctx)
	if err != nil {
		return undoState{}, err
	}

	choice, err := keyundo.Choose(ctx, s.cluster, request, s.progress)
	if err == nil {
		return undoState{choice, s.commandAt(choice.At, choice.Until)}, nil
	}
	if url, _, isArchive := s.Archives.Named(s.Source); isArchive {
		err = archivecmd.ExplainKey(ctx, &s.Archives, request.Archive.Archive, url, err)
	}
	return undoState{}, s.explainChoice(ctx, choice, err)
}

// request returns the arguments and flags as a request.
func (s undoSearch) request(ctx context.Context) (r keyundo.Request, err error) {
	r = keyundo.Request{
		Selection: s.Selection, At: keyundo.Point{Revision: s.Revision}, Until: s.DeletedUntil,
		Force: s.Overwrite.Force, OtherCluster: s.OtherCluster,
	}
	if undosource.IsLive(s.Source) {
		return r, nil
	}
	url, moment, isArchive := s.Archives.Named(s.Source)
	if !isArchive {
		r.File, err = s.Archives.File(ctx, s.Source)
		return r, err
	}

	if s.Revision > 0 {
		moment = archive.Moment{Revision: s.Revision}.String()
	}
	if moment != "" {
		if r.File, r.At, err = s.fetchMoment(ctx, url, moment); err != nil {
			return r, err
		}
		url, _ = archive.SplitLine(url) // the next timeline can show a deletion after the end of this one
	}
	r.Archive, err = s.openArchive(ctx, url)
	return r, err
}

// fetchMoment returns the path of a snapshot for a point in time of an archive, and its state.
func (s undoSearch) fetchMoment(ctx context.Context, url, moment string) (path string, at keyundo.Point, err error) {
	if path, err = s.Archives.File(ctx, url+"@"+moment); err != nil {
		return "", at, err
	}
	state := s.Archives.Past(path).State
	return path, keyundo.Point{Line: state.Line, Revision: state.Revision}, nil
}

func (s undoSearch) openArchive(ctx context.Context, url string) (*keyundo.Archive, error) {
	a, err := s.Archives.Open(ctx, url)
	fetch := func(ctx context.Context, at keyundo.Point, history bool) (string, error) {
		if history {
			return s.Archives.FileWithHistory(ctx, pointURL(url, at))
		}
		return s.Archives.File(ctx, pointURL(url, at))
	}
	return &keyundo.Archive{Archive: a, Fetch: fetch}, err
}

// commandAt returns the user's command for a state of its source; the zero Point lets undo find one. until is the value of
// --deleted-until.
func (o *UndoOptions) commandAt(at keyundo.Point, until int64) hint.Command {
	url, _, isArchive := o.Archives.Named(o.Source)
	switch {
	case !isArchive:
		return o.commandUntil(o.Source, at.Revision, until)
	case at == keyundo.Point{}:
		return o.command(url, 0)
	}
	return o.commandUntil(pointURL(url, at), 0, until)
}

// pointURL returns the argument that selects a state of an archive.
func pointURL(url string, p keyundo.Point) string {
	if p.Line != "" {
		root, _ := archive.SplitLine(url)
		url = strings.TrimSuffix(root, "/") + "/" + p.Line
	}
	return fmt.Sprintf("%s@%s", url, archive.Moment{Revision: p.Revision})
}
