package snapshotx

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// revisionReport prints the result of "revision".
type revisionReport struct{ *survey }

// print writes the report. In the formats table and fields, the sources come before the result.
func (r revisionReport) print(w io.Writer, format output.Format) error {
	switch format {
	case output.Table:
		if err := output.WriteTable(w, sourceHeader(), r.rows()); err != nil {
			return err
		}
	case output.Fields:
		for _, s := range r.sources {
			if err := (output.Result{Fields: sourceFields(s)}).Print(w, format); err != nil {
				return err
			}
		}
		for _, u := range r.failed {
			fields := []output.Field{{Name: "Source", Value: u.source}, {Name: "Error", Value: u.err.Error()}}
			if err := (output.Result{Fields: fields}).Print(w, format); err != nil {
				return err
			}
		}
	}
	return r.result().Print(w, format)
}

func (r revisionReport) result() output.Result {
	highest := r.highest()
	fields := []output.Field{
		{Name: "Sources", Column: "sources", Value: len(r.sources)},
		{Name: "Failed", Column: "failed", Value: len(r.failed)},
		{Name: "Highest", Column: "highest", Value: highest.Highest()},
		{Name: "Highest from", Column: "highest from", Value: highest.String()},
	}
	if p := r.proof; p != nil {
		fields = append(fields,
			output.Field{Name: "Snapshot revision", Column: "snapshot revision", Value: p.Snapshot},
			output.Field{Name: "Missing", Column: "missing", Value: strings.Join(p.Missing, ",")},
			output.Field{Name: "Bump", Column: "bump", Value: p.Bump},
			output.Field{Name: "First revision", Column: "first revision", Value: p.First})
	}
	return output.Result{Fields: fields, Simple: r.text(), JSON: r.json()}
}

// highest returns the source with the highest revision. If several have the same one, it prefers a source
// that is not a snapshot, as the proof does.
func (r revisionReport) highest() evidence.Source {
	return slices.MaxFunc(r.sources, func(a, b evidence.Source) int {
		return cmp.Or(cmp.Compare(a.Highest(), b.Highest()), cmp.Compare(notCopy(a), notCopy(b)))
	})
}

func notCopy(s evidence.Source) int {
	if s.Kind == evidence.Snapshot {
		return 0
	}
	return 1
}

func sourceHeader() []string { return []string{"kind", "proven", "at most", "source"} }

// rows returns a row for each source, including those that could not be read.
func (r revisionReport) rows() [][]string {
	var rows [][]string
	for _, s := range r.sources {
		rows = append(rows, []string{string(s.Kind), fmt.Sprint(proven(s)), atMost(s), output.Clean(s.Name)})
	}
	for _, u := range r.failed {
		rows = append(rows, []string{"failed", "-", "-", output.Clean(u.source)})
	}
	return rows
}

// proven returns the revision that the cluster has certainly reached. If the revision of a snapshot was raised,
// that is the last change in it.
func proven(s evidence.Source) int64 {
	if s.Kind == evidence.Snapshot {
		return s.Changed()
	}
	return s.Proven
}

func atMost(s evidence.Source) string {
	switch s.Open {
	case "":
		return fmt.Sprint(s.Highest())
	case evidence.OpenTorn:
		return "open: torn WAL"
	case evidence.OpenTold:
		return "open: by user"
	}
	return "open: " + s.Open
}

// text returns the report as text for the user. Only names of sources, which come last in a line, can make
// it wider than 80 columns.
func (r revisionReport) text() string {
	t := &output.FactSheet{}
	t.WriteString(columns(append([][]string{{"KIND", "PROVEN", "AT MOST", "SOURCE"}}, r.rows()...)))

	of := ""
	if len(r.failed) > 0 {
		of = " of the sources that could be read"
	}
	fmt.Fprintf(t, "Highest%s: %d (%s)\n", of, r.highest().Highest(), r.highest())

	if r.proof != nil {
		t.Add("Snapshot:", r.base.Name)
		t.Add("SHA-256:", r.base.sum)
		t.Add("Revision:", factLines(*r.proof)...)
	} else if r.restore != "" && len(r.failed) > 0 {
		t.Add("Revision:", output.Wrap("not computed: a source that could not be read may have a higher revision", 68)...)
	}

	for _, note := range r.notes() {
		t.Add("Note:", output.Wrap(note, 68)...)
	}

	if r.proof != nil {
		next := output.Wrap("add --initial-cluster, and either --all-members and --output-dir, or --name and --data-dir. Use the same file and the same bump on every host", 68)
		t.Add("Next:", append(next, commandLines(r.command(), 66)...)...)
	}
	return strings.TrimSuffix(t.String(), "\n")
}

// columns formats rows as a table, in which all columns except the last are aligned to the right.
func columns(rows [][]string) string {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}

	var b strings.Builder
	for _, row := range rows {
		last := len(row) - 1
		for i, cell := range row[:last] {
			fmt.Fprintf(&b, "%*s  ", widths[i], cell)
		}
		fmt.Fprintln(&b, row[last])
	}
	return b.String()
}

// command returns the command that restores the snapshot with a revision above the evidence.
func (r revisionReport) command() []string {
	flags := hint.Command{}.Flag("bump-revision=", fmt.Sprint(r.proof.Bump)).Switch("mark-compacted").
		Flag("expect-sha256", r.base.sum).When(!r.base.trailer, "skip-hash-check")
	return append([]string{hint.SnapshotX("restore", r.base.Name).String()}, strings.Fields(flags.Words())...)
}

// commandLines breaks a command between its arguments, so that it can be pasted.
func commandLines(words []string, width int) []string {
	lines := []string{words[0]}
	for _, word := range words[1:] {
		last := &lines[len(lines)-1]
		if utf8.RuneCountInString(*last)+1+utf8.RuneCountInString(word) > width {
			*last += ` \`
			lines = append(lines, "  "+word)
			continue
		}
		*last += " " + word
	}
	return lines
}

// notes returns what the user should know about the sources.
func (r revisionReport) notes() []string {
	notes := []string{}
	if r.base != nil {
		notes = append(notes, evidence.Notes(r.base.Source, r.seen())...)
	}
	if r.proof != nil {
		if note := digitsWarning(restore.BumpByData, r.base.kubernetes, *r.proof); note != "" {
			notes = append(notes, note)
		}
	}

	for i, s := range r.sources {
		switch {
		case s.Kind == evidence.Snapshot && (r.base == nil || i > 0):
			for _, note := range []string{s.Raised(), evidence.LeftInLog(s.Name)} {
				if note != "" {
					notes = append(notes, note)
				}
			}
		case s.Open == evidence.OpenTorn:
			notes = append(notes, fmt.Sprintf("the WAL of %s ends with an incomplete entry (%s): its member may have reached a higher revision, and is treated as if its directory were missing", s.Name, s.Torn))
		case s.Open == evidence.OpenRunning:
			notes = append(notes, s.Name+" is still running: stop it before the restored cluster starts")
		}
	}

	if ids := r.clusters(); len(ids) > 1 {
		notes = append(notes, "the sources belong to different clusters: "+strings.Join(ids, ", "))
	}
	return notes
}

// clusters returns the IDs of the clusters to which the sources belong.
func (r revisionReport) clusters() []string {
	ids := map[string]bool{}
	for _, s := range r.sources {
		if s.ClusterID != 0 {
			ids[notation.IDField(s.ClusterID)] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// sourceFields returns a source for the format fields.
func sourceFields(s evidence.Source) []output.Field {
	voters := s.Voters()
	return []output.Field{
		{Name: "Source", Value: s.Name},
		{Name: "Kind", Value: string(s.Kind)},
		{Name: "Proven revision", Value: proven(s)},
		{Name: "Highest revision", Value: s.Highest()},
		{Name: "At most", Value: atMost(s)},
		{Name: "Last key", Value: s.LastKey},
		{Name: "Scheduled compaction", Value: s.Scheduled},
		{Name: "Finished compaction", Value: s.Finished},
		{Name: "Consistent index", Value: s.ConsistentIndex},
		{Name: "Requests above", Value: s.Ahead},
		{Name: "Member", Value: notation.IDField(s.MemberID)},
		{Name: "Member name", Value: s.MemberName},
		{Name: "Cluster", Value: notation.IDField(s.ClusterID)},
		{Name: "Voters", Value: strings.Join(slices.Sorted(maps.Values(voters)), ",")},
		{Name: "Torn at", Value: s.Torn},
	}
}

// revisionJSON is the output of revision -w json.
type revisionJSON struct {
	Sources         []sourceJSON `json:"sources"`
	Failed          []unreadJSON `json:"failed"`
	Complete        bool         `json:"complete"` // every source could be read
	HighestRevision int64        `json:"highestRevision"`
	HighestFrom     string       `json:"highestFrom"`
	Restore         *restoreJSON `json:"restore,omitempty"` // with --for, if the bump could be computed
	Notes           []string     `json:"notes"`
}

type restoreJSON struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"`
	revision.Proof
	Command string `json:"command"`
}

type unreadJSON struct {
	Source string `json:"source"`
	Error  string `json:"error"`
}

type sourceJSON struct {
	Source              string      `json:"source"`
	Kind                string      `json:"kind"`
	ProvenRevision      int64       `json:"provenRevision"`
	HighestRevision     int64       `json:"highestRevision"`
	AtMost              int64       `json:"atMost,omitempty"`      // absent if there is no upper limit
	OpenBecause         string      `json:"openBecause,omitempty"` // why there is no upper limit
	LastKey             int64       `json:"lastKey,omitempty"`
	ScheduledCompaction int64       `json:"scheduledCompaction,omitempty"`
	FinishedCompaction  int64       `json:"finishedCompaction,omitempty"`
	ConsistentIndex     uint64      `json:"consistentIndex,omitempty"`
	RequestsAbove       int64       `json:"requestsAbove,omitempty"` // requests in the log that are not in the database yet
	MemberID            string      `json:"memberID,omitempty"`
	MemberName          string      `json:"memberName,omitempty"`
	ClusterID           string      `json:"clusterID,omitempty"`
	Voters              []voterJSON `json:"voters,omitempty"`
	TornAt              string      `json:"tornAt,omitempty"`
}

type voterJSON struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

func (r revisionReport) json() revisionJSON {
	highest := r.highest()
	j := revisionJSON{
		Sources: []sourceJSON{}, Failed: []unreadJSON{}, Complete: len(r.failed) == 0,
		HighestRevision: highest.Highest(), HighestFrom: highest.String(), Notes: r.notes(),
	}

	for _, s := range r.sources {
		j.Sources = append(j.Sources, newSourceJSON(s))
	}
	for _, u := range r.failed {
		j.Failed = append(j.Failed, unreadJSON{u.source, u.err.Error()})
	}

	if r.proof != nil {
		j.Restore = &restoreJSON{r.base.Name, r.base.sum, *r.proof, strings.Join(r.command(), " ")}
	}
	return j
}

func newSourceJSON(s evidence.Source) sourceJSON {
	j := sourceJSON{
		Source: s.Name, Kind: string(s.Kind), ProvenRevision: proven(s), HighestRevision: s.Highest(), OpenBecause: s.Open,
		LastKey: s.LastKey, ScheduledCompaction: s.Scheduled, FinishedCompaction: s.Finished,
		ConsistentIndex: s.ConsistentIndex, RequestsAbove: s.Ahead,
		MemberID: notation.IDField(s.MemberID), MemberName: s.MemberName, ClusterID: notation.IDField(s.ClusterID), TornAt: s.Torn,
	}
	if s.Open == "" {
		j.AtMost = s.Highest()
	}

	voters := s.Voters()
	for _, id := range slices.Sorted(maps.Keys(voters)) {
		j.Voters = append(j.Voters, voterJSON{notation.IDField(id), voters[id]})
	}
	return j
}
