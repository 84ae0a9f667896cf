package snapshotx

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archiveinput"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/plugins/internal/progress"
)

// NewCmdStatus returns the command "status".
func NewCmdStatus(streams Streams, opts *Options) *cobra.Command {
	o := &StatusOptions{Input: Input{Options: opts, streams: streams}}
	return &cobra.Command{
		Use:   "status FILE",
		Short: "Show revision, hash and size of a snapshot",
		Long: `Show hash, revision, number of live keys, size and storage version of a
snapshot, with the same field names and values as etcdutl. All pages are read,
and the command fails if one is damaged. FILE can also be a copy of
member/snap/db, compressed with zstd or gzip, or - for standard input. It is
never modified.

If the file is larger than 64 MiB, its SHA-256 is only checked with -w json;
otherwise a message says that it was not checked. -w json also shows the
SHA-256, members, alarms, authentication, leases, the compacted revision, and
whether the keys belong to a Kubernetes cluster.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Integrity, exitcode.Interrupted),
		Example: `  etcdctl-snapshot-x status snapshot.db -w table

  # Does the SHA-256 at the end of the file match?
  etcdctl-snapshot-x status snapshot.db -w json | jq -r .trailer`,
		GroupID:     groupOffline,
		Annotations: map[string]string{archiveinput.Whole: ""},
		Args:        oneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.File = args[0]
			return o.Run(cmd.Context())
		},
	}
}

// StatusOptions are the flags of status.
type StatusOptions struct {
	Input
}

// Run prints the status.
func (o *StatusOptions) Run(ctx context.Context) error {
	if url, moment, ok := archiveinput.Named(o.File); ok && moment == "" {
		return o.archiveStatus(ctx, url)
	}
	var st *snapshot.Status
	var damage error
	unhashed := false
	err := o.readSnapshot(ctx, func(f *snapshot.File, p *progress.Reporter) (err error) {
		digest := o.Format == output.JSON || f.Size() <= alwaysHashed
		if st, err = f.ReadStatus(ctx, snapshot.StatusOptions{Digest: digest, Progress: p}); err != nil {
			return err
		}
		if st.Trailer == snapshot.TrailerMismatched {
			damage = f.TrailerError(st.SHA256, st.Trailer)
		}
		unhashed = !f.HasTrailer()
		return nil
	})
	if err != nil {
		return err
	}
	if err := statusResult(st).Print(o.streams.Out, o.Format); err != nil || damage != nil {
		return cmp.Or(err, damage)
	}
	if st.RaisedFrom > 0 && o.Format != output.JSON {
		fmt.Fprintf(o.streams.ErrOut, "note: the revision was raised: the last change has revision %d, and a restore starts at %d or above\n", st.RaisedFrom, st.CurrentRevision)
	}
	switch {
	case unhashed:
		fmt.Fprintln(o.streams.ErrOut, "warning: there is no SHA-256, because this is a copy of member/snap/db or a truncated snapshot: changed bits in values cannot be detected")
	case st.Trailer == "":
		fmt.Fprintln(o.streams.ErrOut, "not checked: the SHA-256, because the file is large. To check it, run etcdctl-snapshot-x verify")
	}
	return nil
}

// alwaysHashed is the size in bytes up to which computing the SHA-256 takes no noticeable time.
const alwaysHashed = 64 << 20

// statusResult returns the status with the field names of etcdutl.
func statusResult(st *snapshot.Status) output.Result {
	return output.Result{
		JSON: st,
		Fields: []output.Field{
			{Name: "Hash", Column: "hash", Value: st.Hash, Text: fmt.Sprintf("%x", st.Hash)},
			{Name: "Revision", Column: "revision", Value: st.Revision},
			{Name: "Keys", Column: "total keys", Value: st.TotalKey},
			{Name: "Size", Column: "total size", Value: st.TotalSize, Text: output.Size(st.TotalSize)},
			{Name: "Version", Column: "version", Value: st.Version},
		},
	}
}

// archiveStatus is the output of status -w json for an archive.
type archiveStatus struct {
	URL     string          `json:"url"`
	Lines   []archiveLineOf `json:"lines"`             // the timelines of the archive, the oldest first
	Lost    []string        `json:"lost,omitempty"`    // objects that were overwritten or deleted in the store, and are read from earlier versions
	Damaged []string        `json:"damaged,omitempty"` // objects that are missing or damaged; nothing here depends on them
	Risks   []bucket.Risk   `json:"risks,omitempty"`   // settings of the store with which the archive can be lost, or that could not be read

	SoftDeleted  []string `json:"softDeleted,omitempty"`  // objects that were overwritten or deleted in the store, and can be read after archive repair
	Unchecked    int      `json:"unchecked,omitempty"`    // number of objects of a large archive that exist, but were not read
	WriteOnlyKey bool     `json:"writeOnlyKey,omitempty"` // the given key cannot restore anything
}

type archiveLineOf struct {
	Line        string          `json:"line"`  // name of the timeline
	First       time.Time       `json:"first"` // the first time that can be restored
	Last        time.Time       `json:"last"`  // the last time that can be restored; all between them can be, except for gaps and lost periods
	From        int64           `json:"fromRevision"`
	To          int64           `json:"toRevision"`
	Bases       int             `json:"bases"` // number of snapshots
	Size        int64           `json:"size"`  // bytes
	Gaps        []archive.Gap   `json:"gaps"`
	LostPeriods []silence       `json:"lostPeriods,omitempty"` // periods whose changes are missing or damaged: no time in them can be restored
	Silences    []silence       `json:"silences"`              // periods without an archiver: changes of that time have a later date
	Proven      *time.Time      `json:"proven,omitempty"`      // when a snapshot of another member last matched the archived changes
	Continues   *archive.Origin `json:"continues,omitempty"`   // the previous timeline, if there is one
	Unread      string          `json:"unread,omitempty"`      // why proven and continues may be missing
}

// archiveStatus prints the status of an archive.
func (o *StatusOptions) archiveStatus(ctx context.Context, url string) error {
	a, err := o.Archives.Open(ctx, url)
	if err != nil {
		return err
	}
	lines, damaged, err := a.Survey(ctx)
	if err != nil {
		return err
	}
	st := archiveStatus{URL: url, Lost: a.Lost(), SoftDeleted: a.SoftDeleted(), Risks: a.Risks(ctx, false), WriteOnlyKey: a.Key.Encrypts() && !a.Key.Reads()}
	for _, why := range damaged {
		st.Damaged = append(st.Damaged, why.Error())
	}
	for _, l := range lines {
		s := archiveLineOf{Line: l.Name, Bases: len(l.Bases), Gaps: append([]archive.Gap{}, l.Gaps()...), Silences: silences(l)}
		s.First, s.Last, s.From, s.To = l.Ends()
		for _, p := range l.LostPeriods() {
			s.LostPeriods = append(s.LostPeriods, silence{p[0], p[1]})
			s.Silences = slices.DeleteFunc(s.Silences, func(quiet silence) bool { return !quiet.From.Before(p[0]) && !quiet.To.After(p[1]) })
		}
		st.Unchecked += l.Unread()
		for i, f := range l.Bases {
			s.Size += f.Size
			b, err := a.ReadBase(ctx, f)
			if err != nil {
				s.Unread = err.Error()
				continue
			}
			if b.Proven {
				s.Proven = &b.Taken
			}
			if i == 0 {
				s.Continues = b.Continues
			}
		}
		st.Lines = append(st.Lines, s)
	}
	return st.result().Print(o.streams.Out, o.Format)
}

func (s archiveStatus) result() output.Result {
	first, last := s.Lines[0], s.Lines[len(s.Lines)-1]
	var all archiveLineOf
	for _, l := range s.Lines {
		all.Bases += l.Bases
		all.Size += l.Size
		all.Gaps = append(all.Gaps, l.Gaps...)
	}
	return output.Result{
		JSON: s, Simple: s.text(),
		Fields: []output.Field{
			{Name: "Histories", Column: "histories", Value: len(s.Lines)},
			{Name: "First", Column: "first", Value: first.First.Format(time.RFC3339)},
			{Name: "Last", Column: "last", Value: last.Last.Format(time.RFC3339)},
			{Name: "From revision", Column: "from revision", Value: first.From},
			{Name: "To revision", Column: "to revision", Value: last.To},
			{Name: "Snapshots", Column: "snapshots", Value: all.Bases},
			{Name: "Gaps", Column: "gaps", Value: len(all.Gaps)},
			{Name: "Size", Column: "size", Value: all.Size, Text: output.Size(all.Size)},
		},
	}
}

func (s archiveStatus) text() string {
	t := &factSheet{}
	for i, l := range s.Lines {
		if i > 0 {
			t.text.WriteString("\n")
		}
		if len(s.Lines) > 1 {
			t.add("timeline", l.Line)
		}
		t.add("restorable", "from "+l.First.Local().Format(localTime), "to   "+l.Last.Local().Format(localTime))
		t.add("revisions", fmt.Sprintf("%d to %d", l.From, l.To))
		for _, g := range l.Gaps {
			t.add("GAP", fmt.Sprintf("revisions %d to %d are missing", g.From, g.To))
		}
		for _, p := range l.LostPeriods {
			t.add("LOST", "from "+p.From.Local().Format(localTime), "to   "+p.To.Local().Format(localTime), "its changes are missing: no time in between can be restored")
		}
		if n := len(l.Silences); n > 0 {
			t.add("inactive", inactiveLines(l.Silences)...)
		}
		t.add("snapshots", fmt.Sprintf("%d, %s with all changes", l.Bases, output.Size(l.Size)))
		switch {
		case l.Unread != "":
			t.add("proof", output.Wrap("not read: "+l.Unread, 68)...)
		case l.Proven != nil:
			t.add("proof", "a snapshot matched all changes on "+l.Proven.Local().Format(localTime))
		default:
			t.add("proof", "no snapshot was compared with the changes yet; to do this now, run verify")
		}
		if l.Continues != nil {
			t.add("began", output.Wrap(fmt.Sprintf("because %s; %s ends at revision %d", l.Continues.Why, l.Continues.Line, l.Continues.Revision), 68)...)
		}
	}
	if n := len(s.Damaged); n > 0 {
		t.add("DAMAGED", output.Wrap(fmt.Sprintf("%s, such as %s", output.Count(n, "object"), s.Damaged[0]), 68)...)
	}
	if s.Unchecked > 0 {
		t.add("not read", fmt.Sprintf("%s without a sign of a change; verify reads everything", output.Count(s.Unchecked, "object")))
	}
	if s.WriteOnlyKey {
		t.add("key", "this key can only write: a restore needs "+archiveinput.ReadKeyFile)
	}
	for _, r := range s.Risks {
		if r.Text != "" {
			t.add("at risk", output.Wrap(r.Text+"; to fix this:", 68)...)
			t.add("", r.Fix)
		}
	}
	return strings.TrimSuffix(t.text.String(), "\n")
}

// localTime is the format of local times, with date and offset.
const localTime = "2006-01-02 15:04:05 -07:00"
