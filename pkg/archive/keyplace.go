package archive

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// maxSearched limits the files and directories in which CheckKeyApart searches, because the directory may have any data.
const maxSearched = 1000

// CheckKeyApart returns secretpath.ErrExposed if the archive is a directory without a timeline that has a reading key, under
// any name. Each copy of that directory would open the archive. It accepts an existing archive, because a refusal would
// stop the backup. It ignores errors of the directory, which the first write reports.
func (a *Archive) CheckKeyApart(ctx context.Context) error {
	url := a.Bucket.URL()
	if dir, err := bucket.Directory(url); err == nil && dir == "" {
		return nil
	}

	queue := a.entriesOf(ctx, "")
	if slices.ContainsFunc(queue, isTimeline) {
		return nil
	}
	for i := 0; i < min(len(queue), maxSearched); i++ {
		switch entry := queue[i]; {
		case isTimeline(entry): // of another archive
		case entry.Folder():
			queue = append(queue, a.entriesOf(ctx, entry.Name)...)
		case a.isReadingKey(ctx, entry):
			err := fmt.Errorf("%w: %s has the reading key %s, so each copy of this directory would open the archive", secretpath.ErrExposed, url, entry.Name)
			return hint.New(err, "move that key to a safe place outside this directory, or give another directory for the archive")
		}
	}
	return nil
}

// entriesOf returns the entries of a folder that can be listed.
func (a *Archive) entriesOf(ctx context.Context, folder string) (entries []bucket.Entry) {
	for entry, err := range a.Bucket.List(ctx, folder, "") {
		if err != nil {
			break
		}
		entries = append(entries, entry)
	}
	return entries
}

func isTimeline(entry bucket.Entry) bool {
	_, line := SplitLine("/" + entry.Name)
	return entry.Folder() && line != ""
}

func (a *Archive) isReadingKey(ctx context.Context, entry bucket.Entry) bool {
	if entry.Size == 0 || entry.Size > int64(bounded.ArchiveKey) { // a pipe or a device has no size
		return false
	}
	file, err := a.Bucket.Get(ctx, entry.Name)
	if err != nil {
		return false
	}
	defer file.Close()

	key, err := ParseKey(file)
	return err == nil && key.Reads()
}
