package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// The files of the cron job.
const (
	CronScript = "/etc/etcd-backup/run"
	Crontab    = "/etc/cron.d/etcd-backup"
	readKey    = "/etc/etcd-backup/archive-read.key"
)

// Writer is what writes a backup.
type Writer string

// The writers.
const (
	ByArchiver Writer = "archiver"
	ByCron     Writer = "cron"
)

// Target is the place to which a writer on a node stores its backups.
type Target struct {
	By    Writer `json:"by"`              // archiver or cron
	URL   string `json:"url,omitempty"`   // a directory of the node, or a bucket; absent if it is not known
	Found bool   `json:"found,omitempty"` // the node has this directory, and can read it
	Error string `json:"error,omitempty"` // why the directory or its content is not known

	Network   bool `json:"network,omitempty"`   // the directory is known to be on a network file system
	Unmounted bool `json:"unmounted,omitempty"` // the disk of the directory is not mounted; error has the details

	Content *archive.Outline `json:"content,omitempty"` // only for an archiver's directory on a disk of the node; absent if it is empty or cannot be read

	// Only for a cron job:
	Newest      time.Time `json:"newest,omitzero"`       // of the last snapshot; absent if it is not known
	Revision    int64     `json:"revision,omitempty"`    // the highest one in the directory
	Unscheduled bool      `json:"unscheduled,omitempty"` // /etc/cron.d/etcd-backup does not start the job
	Unsure      bool      `json:"unsure,omitempty"`      // it is not known whether the node has a job at all
	ReadKey     string    `json:"readKey,omitempty"`     // path of the private key, if it is still on the node
}

// LocalPath returns where this program finds a path of the node.
type LocalPath func(path string) string

// Find returns the targets of the node's cron job and, if it is a directory, of its archiver. archiverURL may be "".
// A file system that does not answer before ctx ends is an Error of its target.
func (n LocalPath) Find(ctx context.Context, archiverURL string) (all []Target) {
	if dir := directoryOf(archiverURL); dir != "" {
		all = append(all, n.inspect(ctx, Target{By: ByArchiver, URL: archiverURL}, dir))
	}

	job, exists := n.cronJob()
	if !exists {
		return all
	}
	if dir := directoryOf(job.URL); dir != "" {
		job = n.inspect(ctx, job, dir)
	}
	return append(all, job)
}

// directoryOf returns the absolute path in a URL, or "" if it has none.
func directoryOf(url string) string {
	dir, err := bucket.Directory(url)
	if err != nil {
		return ""
	}
	if !path.IsAbs(dir) {
		return ""
	}
	return path.Clean(dir)
}

// cronJob reads the files of the job.
func (n LocalPath) cronJob() (job Target, exists bool) {
	crontab, err := n.read(Crontab)
	scheduled := startsScript(crontab)
	isKnown := err == nil || errors.Is(err, fs.ErrNotExist)
	job = Target{By: ByCron, Unscheduled: isKnown && !scheduled}
	if _, err := os.Stat(n(readKey)); err == nil {
		job.ReadKey = readKey
	}

	script, err := n.read(CronScript)
	if errors.Is(err, fs.ErrNotExist) && !scheduled {
		return job, false
	}
	if err != nil {
		job.Error = err.Error()
		job.Unsure = !scheduled
		return job, true
	}

	if job.URL, err = targetIn(script); err != nil {
		job.Error = fmt.Sprintf("%s: %v", CronScript, err)
	}
	return job, true
}

// startsScript reports whether a line of a crontab that is not a comment names the script.
func startsScript(crontab string) bool {
	for line := range strings.Lines(crontab) {
		active, _, _ := strings.Cut(line, "#")
		if strings.Contains(active, path.Dir(CronScript)) {
			return true
		}
	}
	return false
}

// maxScript is the maximum size of a script in bytes.
const maxScript = 1 << 20

// read returns the text of a small regular file.
func (n LocalPath) read(name string) (string, error) {
	info, err := n.stat(name)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() || info.Size() > maxScript {
		return "", fmt.Errorf("%s is not a text file of at most %d MiB", name, maxScript>>20)
	}

	file, err := os.Open(n(name))
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxScript))
	return string(text), err
}

// stat does not return fs.ErrNotExist for a path that a confined helper pod cannot see.
func (n LocalPath) stat(name string) (fs.FileInfo, error) {
	info, err := os.Stat(n(name))
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return info, err
	case disk.IsHidden(n(name)):
		return nil, disk.HiddenError(name)
	}
	return nil, fmt.Errorf("%s does not exist%.0w", name, err)
}

// checkDirectory returns an error unless the node has a directory.
func (n LocalPath) checkDirectory(dir string) error {
	info, err := n.stat(dir)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return fmt.Errorf("%s is not a directory", dir)
	}
	return nil
}

// inspect returns t with the facts about its directory. It does not wait for a network file system that hangs.
func (n LocalPath) inspect(ctx context.Context, t Target, dir string) Target {
	done := make(chan Target, 1)
	go func(t Target) {
		if err := n.describe(ctx, &t, dir); err != nil {
			t.Error = err.Error()
			t.Unmounted = errors.Is(err, disk.ErrNotMounted)
			if next := hint.Of(err); t.Unmounted && next != "" {
				t.Error += "; " + next
			}
		}
		done <- t
	}(t)

	select {
	case t = <-done:
	case <-ctx.Done():
		t.Error = "the file system of " + dir + " does not answer in time"
	}
	return t
}

// describe sets the facts about the directory of t. They are in the names of its files, so it needs no key.
func (n LocalPath) describe(ctx context.Context, t *Target, dir string) error {
	err := n.checkDirectory(dir)
	if visible := err == nil || errors.Is(err, fs.ErrNotExist); visible {
		err = cmp.Or(n.checkDisk(ctx, dir), err)
	}
	if err != nil {
		return err
	}
	t.Network = disk.OnNetwork(n(dir))
	t.Found = t.By == ByArchiver
	if t.Found && t.Network { // the nodes share it, and the archiver reports its end
		return nil
	}

	files, err := bucket.Open(ctx, n(dir), bucket.S3Options{})
	if err != nil {
		return err
	}
	if t.By == ByArchiver {
		outline, err := (&archive.Archive{Bucket: files}).Outline(ctx)
		if errors.Is(err, disk.ErrNotMounted) {
			return err
		}
		if err == nil { // a command that reads the archive reports other errors
			t.Content = &outline
		}
		return nil
	}

	lines, err := (&archive.Archive{Bucket: files}).LinesAt(ctx, archive.Moment{})
	if errors.Is(err, archive.ErrEmpty) {
		return fmt.Errorf("%s contains no snapshot", dir)
	}
	if err != nil {
		return err
	}

	t.Found = true
	t.Revision = archive.Highest(lines)
	for _, l := range lines {
		if _, last, _, _ := l.Ends(); last.After(t.Newest) {
			t.Newest = last
		}
	}
	return nil
}
