package snapshotx

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdVerify returns the command "verify".
func NewCmdVerify(streams Streams, opts *Options) *cobra.Command {
	o := &VerifyOptions{Input: Input{Options: opts, streams: streams}}
	return &cobra.Command{
		Use:   "verify FILE",
		Short: "Check a snapshot for damage, without a server",
		Long: `The checks cover the SHA-256 at the end of the file, every page, the order and
format of the revisions, leases, members and other data. Each value must be
decodable and match its revision. The output lists each finding as an error or a
warning. If there is an error, do not restore the file.

FILE can also be a copy of member/snap/db, which has no SHA-256, compressed with
zstd or gzip, or - for standard input. It is never modified.

For the URL or directory of a continuous backup (an archive), verify reads all
snapshots and changes. The exit code is 1 if the key cannot read all of them.

The exit code is 6 if the data is intact, but a restore would refuse it: it has
the alarm CORRUPT, or the newest state of the archive is ambiguous, or has lost
nearly all keys or its authentication.`,
		Example: `  etcdctl-snapshot-x verify snapshot.db

  # In a backup job: 5 means damaged, 6 refused, and 1 not checked
  etcdctl-snapshot-x verify snapshot.db --progress=none ||
    mail -s "snapshot.db: verify ended with exit code $?" ops`,
		GroupID:     groupInspect,
		Annotations: map[string]string{archivecmd.Whole: ""},
		Args:        command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.File = args[0]
			return o.Run(cmd.Context())
		},
	}
}

// VerifyOptions are the flags of verify.
type VerifyOptions struct {
	Input
}

const useAnother = "use another snapshot, or copy this one again from its source"

// Errors of verify, which has already printed the findings.
var (
	errFindings        = errors.New("the snapshot should not be restored")
	errArchiveFindings = errors.New("parts of the archive cannot be restored")
	errUnchecked       = errors.New("not all of the archive could be checked")
)

// Run verifies the file.
func (o *VerifyOptions) Run(ctx context.Context) error {
	if url, moment, ok := archivecmd.Named(o.File); ok && moment == "" {
		return o.verifyArchive(ctx, url)
	}

	var report *snapshot.Report
	var verdict error
	err := o.readSnapshot(ctx, func(f *snapshot.File, p *output.Progress) (err error) {
		if report, err = f.Verify(ctx, p); err != nil {
			return err
		}
		state, err := soundness.OfFile(ctx, f)
		if state.Damage == nil && !report.OK() {
			state.Damage = output.WithHint(fmt.Errorf("%s: %w", o.name(), errFindings), useAnother)
		}
		if state.Damage == nil && err != nil { // otherwise the damage is the cause
			return err
		}
		verdict = state.Check(soundness.Restore)
		return nil
	})
	if err != nil {
		return err
	}

	if o.Format != output.JSON {
		fmt.Fprint(o.streams.Out, findings(report))
	}

	if err := verifyResult(o.name(), report, verdict == nil).Print(o.streams.Out, o.Format); err != nil {
		return err
	}
	return verdict
}

// verifyJSON is the output of verify -w json.
type verifyJSON struct {
	Path string `json:"path"`
	OK   bool   `json:"ok"`
	*snapshot.Report
}

// findings returns the findings as text, one per line.
func findings(r *snapshot.Report) string {
	var b strings.Builder
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "%-7s %s: %s\n", f.Severity, output.Clean(f.Where), output.Clean(f.What))
	}
	if r.Truncated {
		fmt.Fprintf(&b, "and more: only the first %d are listed\n", len(r.Findings))
	}
	return b.String()
}

func verifyResult(name string, r *snapshot.Report, ok bool) output.Result {
	verdict := "OK"
	if !ok {
		verdict = "NOT OK"
	}

	return output.Result{
		JSON: verifyJSON{name, ok, r},
		Simple: fmt.Sprintf("%s: %s, trailer %s, records: %d, leases: %d\nsha256 %s",
			name, verdict, r.Trailer, r.Records, r.Leases, r.SHA256),
		Fields: []output.Field{
			{Name: "OK", Column: "ok", Value: ok},
			{Name: "Findings", Column: "findings", Value: len(r.Findings)},
			{Name: "Records", Column: "records", Value: r.Records},
			{Name: "Leases", Column: "leases", Value: r.Leases},
			{Name: "Trailer", Column: "trailer", Value: string(r.Trailer)},
			{Name: "SHA256", Column: "sha256", Value: r.SHA256},
		},
	}
}

// verifiedArchive is the output of verify -w json for an archive.
type verifiedArchive struct {
	URL     string         `json:"url"`
	OK      bool           `json:"ok"`                // everything was checked and is intact, and the newest state can be restored
	Damaged bool           `json:"damaged,omitempty"` // at least one snapshot is damaged; without this, ok and unrestorable, some could not be checked
	Bases   []verifiedBase `json:"bases"`

	Unrestorable string `json:"unrestorable,omitempty"` // why a restore of the newest state would fail, although no snapshot is damaged

	stale string // a line with a warning about the age of the archive, or ""
}

type verifiedBase struct {
	archive.Verdict
	Error  string     `json:"error,omitempty"` // the damage, or why it was not checked
	Result baseResult `json:"result"`          // ok, damaged, otherKey (the key cannot read it) or unchecked (it is not known whether it is damaged)
}

// baseResult is the result for a snapshot with its changes.
type baseResult string

const (
	baseOK        baseResult = "ok"
	baseDamaged   baseResult = "damaged"
	baseOtherKey  baseResult = "otherKey"  // the key cannot read it
	baseUnchecked baseResult = "unchecked" // it is not known whether it is damaged
)

func resultOf(v archive.Verdict) baseResult {
	switch {
	case v.Err == nil:
		return baseOK
	case errors.Is(v.Err, archive.ErrKey):
		return baseOtherKey
	case errors.Is(v.Err, archive.ErrForged), errors.Is(v.Err, archive.ErrGap):
		return baseDamaged
	}
	return baseUnchecked
}

// verifyArchive rebuilds all states in an archive, and prints a result for each snapshot with its changes.
func (o *VerifyOptions) verifyArchive(ctx context.Context, url string) error {
	a, err := o.Archives.Open(ctx, url)
	if err != nil {
		return err
	}

	reporter := o.Reporter(o.streams)
	defer reporter.Finish()
	report := verifiedArchive{URL: url, OK: true, Bases: []verifiedBase{}}
	var unchecked error // the first reason

	notes := openVerifyNotes(url, a.Key)
	defer notes.close()
	if n := len(notes.done); n > 0 {
		fmt.Fprintf(o.streams.ErrOut, "continuing a verify that was interrupted: it has checked %s since %s. To check them again, delete %s\n",
			output.Count(n, "snapshot"), notes.began.Local().Format(archivecmd.LocalTime), output.Quote(notes.path))
	}

	err = a.VerifyRest(ctx, notes.done, reporter, func(v archive.Verdict) {
		notes.add(v)
		b := verifiedBase{Verdict: v, Result: resultOf(v)}
		if v.Err != nil {
			b.Error = v.Err.Error()
		}

		report.OK = report.OK && b.Result == baseOK
		report.Damaged = report.Damaged || b.Result == baseDamaged
		if b.Result == baseUnchecked && unchecked == nil {
			unchecked = v.Err
		}
		report.Bases = append(report.Bases, b)
	})
	if err != nil {
		return err
	}

	if unchecked == nil {
		notes.remove()
	}

	var refusal error
	if !report.Damaged && unchecked == nil {
		switch err := a.CheckRestore(ctx, url, reporter); {
		case archive.IsVerdict(err):
			refusal = err
			report.OK = false
			report.Unrestorable = err.Error()
		case err != nil && report.OK:
			unchecked = err
			report.OK = false
		}
	}
	reporter.Finish()
	if err := ctx.Err(); err != nil {
		return err
	}

	if report.OK {
		report.stale = o.staleWarning(ctx, url)
	}

	if err := report.result().Print(o.streams.Out, o.Format); err != nil {
		return err
	}

	switch {
	case report.Damaged:
		return output.WithHint(fmt.Errorf("%s: %w", url, errArchiveFindings), "to list what can still be restored: %s", hint.Archive("status", url))
	case refusal != nil:
		return refusal
	case unchecked != nil:
		err := fmt.Errorf("%s: %w: %w", url, errUnchecked, unchecked)
		if output.HintOf(err) != "" {
			return err
		}
		return output.WithHint(err, "this is not a sign of damage: try again")
	case !report.OK:
		return output.WithHint(fmt.Errorf("%s: %w: this key cannot read some snapshots", url, errUnchecked),
			"this is not a sign of damage: check them with the key that they were encrypted for, in --archive-key")
	}
	return nil
}

// staleWarning returns a line with a warning unless the archive is known to be recent.
func (o *VerifyOptions) staleWarning(ctx context.Context, url string) string {
	_, end, err := o.Archives.End(ctx, url)
	if err != nil {
		return fmt.Sprintf("warning: the age of the newest backup is not known: %s\n", output.Clean(err.Error()))
	}
	return archivecmd.StaleWarning(url, end)
}

func (r verifiedArchive) result() output.Result {
	t := &output.FactSheet{}
	var bad, snapshots, unread int
	for _, b := range r.Bases {
		if b.Base != "" {
			snapshots++
		}
		switch b.Result {
		case baseOK:
			t.Add("ok", fmt.Sprintf("revisions %d to %d, hash %x at revision %d matches a member's", b.From, b.To, b.HashKV, b.Compared))
		case baseDamaged:
			bad++
			t.Add("BAD", output.Wrap(fmt.Sprintf("revisions %d to %d: %s", b.From, b.To, b.Error), 68)...)
		case baseOtherKey:
			unread++
			t.Add("not read", output.Wrap(fmt.Sprintf("from revision %d: %s", b.From, b.Error), 68)...)
		case baseUnchecked:
			t.Add("unchecked", output.Wrap(fmt.Sprintf("from revision %d: %s", b.From, b.Error), 68)...)
		}
	}

	if r.Unrestorable != "" {
		bad++
		t.Add("NEWEST", output.Wrap("the newest state cannot be restored: "+r.Unrestorable, 68)...)
	}

	verdict := "OK"
	switch {
	case r.Damaged, r.Unrestorable != "":
		verdict = "NOT OK"
	case unread > 0:
		verdict = fmt.Sprintf("NOT ALL READ (another key is needed for %d)", unread)
	case !r.OK:
		verdict = "NOT ALL CHECKED"
	}

	t.WriteString(r.stale)
	fmt.Fprintf(t, "%s: %s, snapshots with their changes: %d", r.URL, verdict, snapshots)
	return output.Result{
		JSON: r, Simple: t.String(),
		Fields: []output.Field{
			{Name: "OK", Column: "ok", Value: r.OK},
			{Name: "Snapshots", Column: "snapshots", Value: snapshots},
			{Name: "Findings", Column: "findings", Value: bad},
		},
	}
}
