package archivecmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Whole is an annotation for commands that read whole archives themselves. Only moments of an archive are
// replaced by snapshots.
const Whole = "takes whole archives"

// Itself is an annotation for commands that also read moments of an archive themselves.
const Itself = "reads archives itself"

// TakesKeys is an annotation for commands that read archives themselves, and whose other arguments are keys of etcd. A key
// can look like any URL.
const TakesKeys = "takes keys"

// History is an annotation for commands that also need the revisions before a moment.
const History = "wants the history"

// Late is an annotation for commands that may not need a snapshot file. They call [Access.Past] or
// [Access.Write].
const Late = "writes it itself"

// Schemes is an annotation for commands whose arguments can be the URLs of servers. Its value lists their schemes.
const Schemes = "takes URLs of servers"

// OnNodes is an annotation for commands whose arguments can be files on nodes.
const OnNodes = "takes files on nodes"

// Fetcher replaces each moment of an archive in the arguments of a command by a temporary snapshot. The
// command does not notice this. In its output, the user sees the URL with the revision instead of the path.
type Fetcher struct {
	streams  output.Streams
	access   *Access
	program  string // name of the running program
	progress func() archive.Progress
	cache    string        // directory for downloads; "" unless the command is Cached
	restores bool          // the command plans, runs or tests a restore
	use      soundness.Use // of the states by the command
	piped    []string      // the pipes that were read, and "-"

	logged     sync.Once // the user was informed which key is used
	notedCache sync.Once // the user was informed about unencrypted downloads

	mu    sync.Mutex // a command can print and fetch at the same time
	dir   *scratch.Dir
	names []string                 // pairs: the path of a file, and its name for the user
	pasts map[string]*archive.Past // by path
	urls  map[string]string        // URLs of the archives, by path
	pins  map[string]Pin           // by path
	tars  map[string][]byte        // the input of Unpack, by directory

	opened map[*archive.Archive]string // URLs of the archives that were opened for reading
}

// NewFetcher returns a Fetcher, and the streams for the output of its commands.
func NewFetcher(streams output.Streams) (*Fetcher, output.Streams) {
	f := &Fetcher{streams: streams}
	named := streams
	named.Out = output.Filter(streams.Out, f.rename)
	named.ErrOut = output.Filter(streams.ErrOut, f.rename)
	return f, named
}

// Close removes all temporary files. It prints a warning if an archive was read from earlier versions of its objects.
func (f *Fetcher) Close() {
	warnings := map[string]string{} // by URL
	for a, url := range f.opened {
		root, _ := archive.SplitLine(url)
		n := len(a.Lost())
		result := "earlier versions were read instead"
		if soft := len(a.SoftDeleted()); soft > 0 {
			n += soft
			result = fmt.Sprintf("soft delete keeps %d of them, and they cannot be read yet", soft)
		}
		if warning := fmt.Sprintf("warning: somebody has overwritten or deleted %s of the archive; %s. Find out who did this, then bring them back: %s",
			output.Count(n, "object"), result, hint.Archive("repair", output.Clean(root)).For(f.access.hints())); n > 0 {
			warnings[root] = max(warnings[root], warning) // a command may open an archive twice
		}
	}
	for _, root := range slices.Sorted(maps.Keys(warnings)) {
		fmt.Fprintln(f.streams.ErrOut, warnings[root])
	}

	for _, past := range f.pasts {
		past.Close()
	}
	if f.dir == nil {
		return
	}
	if err := f.dir.Remove(); err != nil {
		fmt.Fprintf(f.streams.ErrOut, "warning: a temporary copy of the archive's data remains: %v\nhint: delete it: rm -rf %s\n", err, output.Quote(f.dir.Path))
	}
}

func (f *Fetcher) noteOpened(a *archive.Archive, url string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.opened == nil {
		f.opened = map[*archive.Archive]string{}
	}
	f.opened[a] = url
}

// Serve adds the Fetcher to all commands below root. access contains the settings for opening archives.
func (f *Fetcher) Serve(root *cobra.Command, access *Access, progress func() archive.Progress) {
	f.access = access
	f.program = root.DisplayName()
	f.progress = progress
	access.fetcher = f
	f.serve(root)
}

// serve validates the arguments before it fetches anything, and again afterwards.
func (f *Fetcher) serve(cmd *cobra.Command) {
	if check := cmd.Args; check != nil && cmd.HasParent() {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return err
			}

			typed := slices.Clone(args)
			fetched, err := f.replace(cmd, args)
			if err != nil {
				return suggestCommand(cmd, typed, err)
			}
			if !fetched {
				return nil
			}
			return check(cmd, args)
		}
	}

	if run := cmd.RunE; run != nil { // handle archives in flags, too
		cmd.RunE = func(cmd *cobra.Command, args []string) error { return suggestCommand(cmd, args, run(cmd, args)) }
	}
	for _, below := range cmd.Commands() {
		f.serve(below)
	}
}

// replace replaces each moment of an archive by the path of a snapshot.
func (f *Fetcher) replace(cmd *cobra.Command, args []string) (fetched bool, err error) {
	_, itself := cmd.Annotations[Itself]
	_, whole := cmd.Annotations[Whole]
	_, onNodes := cmd.Annotations[OnNodes]
	f.restores = slices.Contains([]string{"plan", "restore", "recover", "rebuild", "drill"}, cmd.Name())
	f.use = useBy(cmd)
	if _, cached := cmd.Annotations[Cached]; cached {
		f.cache = cacheDir()
	}

	if _, takesKeys := cmd.Annotations[TakesKeys]; takesKeys {
		return false, CheckURL(args[0])
	}

	for i, arg := range args {
		if onNodes && notation.IsNodePath(arg) {
			continue
		}
		url, moment, ok := f.access.Named(arg)
		if ok && isOtherURL(url) && !f.access.isAttached(url) {
			if takesURL(cmd, url) {
				continue
			}
			return false, CheckURL(arg)
		}

		wholeArchive := whole && moment == ""
		if !ok || itself || wholeArchive {
			continue
		}
		if cmd.Name() == "save" {
			return false, exitcode.Usage(output.WithHint(fmt.Errorf("save writes a file, not into the archive %s", url),
				"to archive a cluster: %s", hint.Either(hint.Plugin("archive install").Switch("help"), hint.SnapshotX("archive").Switch("help"))))
		}

		_, history := cmd.Annotations[History]
		if args[i], err = f.recall(cmd.Context(), f.access, url, moment, history); err != nil {
			return false, err
		}
		if _, late := cmd.Annotations[Late]; !late {
			if err := f.access.Write(cmd.Context(), args[i]); err != nil {
				return false, err
			}
		}
		fetched = true
	}
	return fetched, nil
}

// useBy returns what a command does with a state. Unless it is listed here, it gets the verdict of a restore.
func useBy(cmd *cobra.Command) soundness.Use {
	switch cmd.Name() {
	case "ls", "get", "diff", "log", "hashkv", "check-encryption":
		return soundness.Read
	case "undo":
		return soundness.Undo
	}
	return soundness.Restore
}

// takesURL reports whether a command takes the URL of a server. Hidden commands get peer URLs and whole command lines
// from the workstation.
func takesURL(cmd *cobra.Command, url string) bool {
	scheme, _, _ := strings.Cut(strings.ToLower(url), ":")
	return cmd.Hidden || cmd.Parent().Hidden || slices.Contains(strings.Fields(cmd.Annotations[Schemes]), scheme)
}

// File returns the path of a snapshot: arg itself or, if arg is a pipe or a moment of an archive, a temporary file. It
// is for flags and plans, because arguments are already replaced.
func (a *Access) File(ctx context.Context, arg string) (string, error) {
	if a.fetcher != nil && isPipe(arg) {
		return a.fetcher.receive(ctx, arg, false)
	}
	return a.fetch(ctx, arg, false)
}

// FileWithHistory is File for a moment of an archive whose snapshot also needs the earlier revisions.
func (a *Access) FileWithHistory(ctx context.Context, arg string) (string, error) {
	return a.fetch(ctx, arg, true)
}

func (a *Access) fetch(ctx context.Context, arg string, history bool) (string, error) {
	url, moment, ok := a.Named(arg)
	if !ok || a.fetcher == nil {
		return arg, nil
	}
	path, err := a.fetcher.recall(ctx, a, url, moment, history)
	if err != nil {
		return "", err
	}
	return path, a.Write(ctx, path)
}

// End returns the highest revision and the last time in an archive, whose URL may have a moment. It only lists objects.
func (a *Access) End(ctx context.Context, arg string) (revision int64, last time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	url, _, _ := a.Named(arg)
	place, err := a.Open(ctx, cmp.Or(url, arg))
	if err != nil {
		return 0, last, err
	}

	lines, err := place.LinesAt(ctx, archive.Moment{})
	for _, l := range lines {
		if _, end, _, _ := l.Ends(); end.After(last) {
			last = end
		}
	}
	return archive.Highest(lines), last, err
}

// Past returns the state for the snapshot at path, or nil if path is not a moment of an archive.
func (a *Access) Past(path string) *archive.Past {
	if a.fetcher == nil {
		return nil
	}
	a.fetcher.mu.Lock()
	defer a.fetcher.mu.Unlock()
	return a.fetcher.pasts[path]
}

// Write creates the snapshot at path if it is a moment of an archive.
func (a *Access) Write(ctx context.Context, path string) error {
	past := a.Past(path)
	if past == nil {
		return nil
	}

	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	defer past.Close() // delete the changes now, because they can need as much space as the snapshot

	err = past.Write(ctx, file)
	if (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) && output.HintOf(err) == "" {
		err = output.WithHint(fmt.Errorf("no space for a snapshot in %s: %w", os.TempDir(), err), "set TMPDIR to a directory with enough space for the database and all changes")
	}
	return err
}

// Later returns the highest revision in the archive, if it is higher than the one in the snapshot at path.
// Otherwise it returns 0.
func (a *Access) Later(path string) int64 {
	if past := a.Past(path); past != nil && past.State.Highest > past.State.Revision {
		return past.State.Highest
	}
	return 0
}

// URL returns the URL of the archive from which the snapshot at path comes, or "" for any other file.
func (a *Access) URL(path string) string {
	if a.fetcher == nil {
		return ""
	}
	a.fetcher.mu.Lock()
	defer a.fetcher.mu.Unlock()
	root, _ := archive.SplitLine(a.fetcher.urls[path])
	return root
}

// VisitLatest is [archive.Archive.VisitLatest] for the archive of the snapshot at path. It does nothing unless that
// snapshot is an earlier moment of an archive.
func (a *Access) VisitLatest(ctx context.Context, path string, visit func(*snapshot.File) error) (lost, err error) {
	if a.Later(path) == 0 {
		return nil, nil
	}
	place, err := a.Open(ctx, a.URL(path))
	if err != nil {
		return nil, err
	}
	return place.VisitLatest(ctx, a.Past(path).State.Until, a.fetcher.progress(), visit)
}

// Name returns the name of the snapshot at path for the user. It also works as an argument, to fetch the
// snapshot again.
func (a *Access) Name(path string) string {
	if a.fetcher != nil {
		names := a.fetcher.fetchedNames()
		if i := slices.Index(names, path); i >= 0 && i%2 == 0 {
			path = names[i+1]
			if abs, err := filepath.Abs(path); err == nil && path != stdin && !bucket.IsURL(path) && !notation.IsNodePath(path) {
				path = abs
			}
		}
	}
	return path
}

// recall finds the state at a moment, and returns the path for a snapshot of it.
func (f *Fetcher) recall(ctx context.Context, access *Access, url, text string, history bool) (string, error) {
	moment, err := Moment(text)
	if err != nil {
		return "", err
	}

	a, err := access.Open(ctx, url)
	if err != nil {
		return "", err
	}
	a.Sure = text != ""
	a.ReadsEmptied = true // the findings decide
	f.useCache(a, url)

	recall := a.Recall
	if history {
		recall = a.RecallHistory
	}
	past, err := recall(ctx, moment, f.progress())
	if err != nil {
		return "", ExplainKey(ctx, access, a, url, err)
	}

	findings := past.Findings(url)
	if err := findings.Check(f.use); err != nil {
		past.Close()
		return "", err
	}

	path, err := f.reserve(past, url)
	if err != nil {
		return "", err
	}

	fmt.Fprintf(f.streams.ErrOut, "%s: %s\n", output.Clean(url), past.State)
	WarnOfDoubts(f.streams.ErrOut, findings)
	warnOfChanges(f.streams.ErrOut, past, moment)
	if f.restores {
		describeUsers(f.streams.ErrOut, past.Users)
	}
	f.notePlainCache(a)

	exact := exactURL(url, past, moment)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pins[path] = Pin{URL: exact, Moving: isMoving(text)}
	if output.Quote(exact) == exact { // otherwise the name would not work in every command and document
		f.names = append(f.names, path, exact)
	}
	return path, nil
}

// reserve returns the path for a snapshot of a state.
func (f *Fetcher) reserve(past *archive.Past, url string) (path string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.makeDir(); err != nil {
		past.Close()
		return "", fmt.Errorf("%s: %w", url, err)
	}
	path = filepath.Join(f.dir.Path, archive.StateFileName(len(f.pasts), past.State.Until))
	f.pasts[path] = past
	f.urls[path] = url
	return path, nil
}

func (f *Fetcher) makeDir() (err error) {
	if f.dir != nil {
		return nil
	}
	if f.dir, err = scratch.New(""); err != nil {
		return output.WithHint(fmt.Errorf("create a temporary directory: %w", err), "set TMPDIR to a directory that you may write to")
	}
	f.pasts = map[string]*archive.Past{}
	f.urls = map[string]string{}
	f.pins = map[string]Pin{}
	return nil
}

// fetchedNames returns the pairs in names.
func (f *Fetcher) fetchedNames() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.names
}

// rename replaces the paths of temporary snapshots in the output.
func (f *Fetcher) rename(text []byte) []byte {
	names := f.fetchedNames()
	for i := 0; i < len(names); i += 2 {
		text = bytes.ReplaceAll(text, []byte(names[i]), []byte(names[i+1]))
	}
	return text
}
