package snapshotx

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// salvageReport prints which directory was chosen, and the result.
type salvageReport struct {
	*salvage.Report
	dryRun bool
	none   bool // no snapshot was written, although this is not a dry run
}

func (o *SalvageOptions) report(r *salvage.Report) salvageReport {
	_, err := os.Lstat(o.Output)
	return salvageReport{r, o.DryRun, !o.DryRun && os.IsNotExist(err)}
}

// salvageJSON is the output of salvage -w json.
type salvageJSON struct {
	DryRun bool `json:"dryRun"`
	*salvage.Report
}

// Print writes the report. In the formats table and fields, the directories come before the result.
func (r salvageReport) Print(w io.Writer, format output.Format) error {
	result := output.Result{JSON: salvageJSON{r.dryRun, r.Report}, Simple: r.words(), Fields: r.fields()}
	switch format {
	case output.Table:
		if err := output.WriteTable(w, directoryHeader(), r.rows()); err != nil {
			return err
		}
		result.Fields = narrow(result.Fields)
	case output.Fields:
		for _, d := range r.Directories {
			if err := (output.Result{Fields: directoryFields(d)}).Print(w, format); err != nil {
				return err
			}
		}
	}
	return result.Print(w, format)
}

func directoryHeader() []string {
	return []string{"name", "term", "WAL to", "committed", "revision", "vote", "directory"}
}

func (r salvageReport) rows() (rows [][]string) {
	for _, d := range r.Directories {
		vote := "no"
		if d.Vote {
			vote = "yes"
		}
		dir := d.Dir
		if d.WALDir != "" {
			dir += "," + d.WALDir
		}
		rows = append(rows, []string{
			output.Clean(d.Name), fmt.Sprint(d.Term), fmt.Sprint(d.LastIndex), fmt.Sprint(d.CommitIndex), fmt.Sprint(d.Revision),
			vote, output.Clean(dir),
		})
	}
	return rows
}

// directoryFields returns a directory for the format fields.
func directoryFields(d salvage.Directory) []output.Field {
	return []output.Field{
		{Name: "Directory", Value: d.Dir},
		{Name: "Log directory", Value: d.WALDir},
		{Name: "Member", Value: d.MemberID},
		{Name: "Member name", Value: d.Name},
		{Name: "Term", Value: d.Term},
		{Name: "Last entry", Value: d.LastIndex},
		{Name: "Committed entry", Value: d.CommitIndex},
		{Name: "Consistent index", Value: d.ConsistentIndex},
		{Name: "Database revision", Value: d.Revision},
		{Name: "Vote", Value: d.Vote},
		{Name: "Sound", Value: d.Sound},
		{Name: "Why", Value: d.Why},
	}
}

// fields returns the result. Fields of the snapshot are omitted if none was written.
func (r salvageReport) fields() (fields []output.Field) {
	add := func(name string, value any) {
		fields = append(fields, output.Field{Name: name, Column: strings.ToLower(name), Value: value})
	}

	add("Written", r.Path != "")
	if r.Path != "" {
		add("Path", r.Path)
		add("Revision", r.Revision)
		add("Keys", r.Keys)
		fields = append(fields, output.Field{Name: "Size", Column: "size", Value: r.Size, Text: output.Size(r.Size)})
		add("SHA256", r.SHA256)
	}

	add("Winner", winner(r.Report).Name)
	add("Majority", r.Majority)
	add("Complete", r.Complete)
	for _, line := range voterLines(r.Report) {
		add("Voters", line)
	}

	add("Tail", string(r.Tail))
	add("Committed", r.CommittedIndex)
	add("Last", r.LastIndex)
	add("Applied", r.AppliedIndex)

	if !r.Base.Own {
		add("Base", r.Base.Path)
	}
	if r.Lost != nil {
		add("Lost", lostWords(r.Lost))
	}
	if r.Repair != nil {
		add("Damage", r.Repair.Damage)
	}
	if r.Loss != nil {
		for _, line := range r.Loss.Details() {
			add("Lost", line)
		}
	}

	for _, note := range r.Notes {
		add("Note", note)
	}
	for _, need := range r.Needs {
		add("Needed", needWords(r.Report, need))
	}
	return fields
}

// narrow wraps long sentences, so that the table fits into 80 columns.
func narrow(fields []output.Field) (lines []output.Field) {
	for _, f := range fields {
		if !slices.Contains([]string{"Voters", "Damage", "Lost", "Note", "Needed"}, f.Name) {
			lines = append(lines, f)
			continue
		}
		for _, line := range output.Wrap(fmt.Sprint(f.Value), 64) {
			lines = append(lines, output.Field{Column: f.Column, Value: line})
			f.Column = ""
		}
	}
	return lines
}

func winner(r *salvage.Report) (d salvage.Directory) {
	for _, d = range r.Directories {
		if d.Winner {
			break
		}
	}
	return d
}

// screenLines is the height of a terminal, without the line of the prompt.
const screenLines = 23

// words returns the report as text for the user. The lists of a loss name as many items as fit a screen.
func (r salvageReport) words() (text string) {
	for named := 5; named >= 0; named-- {
		text = r.naming(named)
		if r.Loss == nil || strings.Count(text, "\n") < screenLines {
			break
		}
	}
	return text
}

// naming returns the report with a limit for the items in each list of a loss.
func (r salvageReport) naming(limit int) string {
	var b strings.Builder
	if r.Path != "" {
		fmt.Fprintf(&b, "Salvaged into %s\n", r.Path)
		fmt.Fprintf(&b, "revision %d, %s, %s\nsha256 %s\n", r.Revision, output.Count(r.Keys, "key"), output.Size(r.Size), r.SHA256)
	}

	if r.Loss != nil {
		b.WriteString(r.partialWords(limit))
	} else {
		b.WriteString(r.resultWords())
	}

	for _, note := range r.Notes {
		b.WriteString(folded("Note: " + note))
	}
	for _, need := range r.Needs {
		b.WriteString(folded("Needed: " + needWords(r.Report, need)))
	}

	switch {
	case r.Path != "":
		b.WriteString("\nnext:\n" + r.nextCommand())
	case r.none:
		b.WriteString("\nNothing was written.")
	}
	return strings.TrimRight(b.String(), "\n")
}

// electionWords returns the part of each directory in the election.
func (r salvageReport) electionWords() string {
	var b strings.Builder
	for _, d := range r.Directories {
		mark := ""
		if d.Winner {
			mark = "chosen, "
		}
		fmt.Fprintf(&b, "%s (%s): %s%s\n", output.Clean(d.Name), output.Clean(d.Dir), mark, d.Why)
		fmt.Fprintf(&b, "  WAL up to entry %d of term %d, committed up to %d\n", d.LastIndex, d.Term, d.CommitIndex)
		if d.Revision == 0 {
			b.WriteString("  no intact database\n")
			continue
		}
		fmt.Fprintf(&b, "  database up to entry %d, revision %d\n", d.ConsistentIndex, d.Revision)
	}
	return b.String()
}

// resultWords describes a result without a report of a loss.
func (r salvageReport) resultWords() (text string) {
	if r.Path != "" {
		text = "\n"
	}
	text += r.electionWords() + baseWords(r.Base) + repairWords(r.Report) + "\n" + verdict(r.Report) + "\n"
	if !slices.Contains(r.Needs, salvage.NeedBase) && len(r.Directories) > 0 {
		text += tailWords(r.Report) + "\n" + checkWords(r.Report)
	}
	if r.Lost != nil {
		text += folded("Data loss: " + lostWords(r.Lost))
	}
	return text
}

// partialWords describes a partial result. It omits what a single directory makes obvious, to leave room for the loss.
func (r salvageReport) partialWords(limit int) (text string) {
	if len(r.Directories) > 1 {
		text = r.electionWords()
	}

	text += baseWords(r.Base) + repairWords(r.Report) + verdict(r.Report) + "\n"
	leavesOutTail := r.Unproven > 0 && r.Tail == salvage.TailCommitted
	if leavesOutTail || len(absent(r.Report)) > 0 {
		text += tailWords(r.Report) + "\n"
	}

	loss := *r.Loss
	if shown := limit + 1; len(loss.Doubts) > shown+1 {
		loss.Doubts = append(slices.Clone(loss.Doubts[:shown]), fmt.Sprintf("%d more; -w json lists all", len(loss.Doubts)-shown))
	}
	lost, unproven := loss.Sentences(limit)
	if r.Lost != nil && isEarlierState(r.Report) {
		text += folded("Damage: the WAL ends early: " + output.Clean(r.Lost.At))
	} else if r.Lost != nil {
		lost = append(lost, fmt.Sprintf("any WAL entries after entry %d", r.Lost.After))
	}
	if r.Unchecked > 0 && !isEarlierState(r.Report) {
		unproven = append(unproven, "the values of "+output.Count(r.Unchecked, "key")+", which have no checksum")
	}

	for _, line := range lost {
		text += folded("Data loss: " + output.Clean(line))
	}
	for _, line := range unproven {
		text += folded("Unverified: " + output.Clean(line))
	}

	if !isEarlierState(r.Report) {
		return text
	}
	text += checkWords(r.Report)
	if r.Repair != nil && len(loss.Revisions) > 0 {
		text += "--allow-data-loss adds visible later writes; that state may never have existed\n"
	}
	return text
}

// isEarlierState reports whether the result is the exact state before writes that the log has lost.
func isEarlierState(r *salvage.Report) bool {
	if r.Loss == nil || !r.Loss.Exact || r.Lost == nil {
		return false
	}
	return r.Loss.Revision >= max(r.Revision, r.Base.Revision) // else the loss is that of an earlier salvage
}

// folded wraps a text at 80 columns and indents all lines after the first.
func folded(text string) string {
	return strings.Join(output.Wrap(text, 78), "\n  ") + "\n"
}

// isOrWouldBe returns "is" if the snapshot was written, and "would be" otherwise.
func isOrWouldBe(r *salvage.Report) string {
	if r.Path == "" {
		return "would be"
	}
	return "is"
}

// baseWords returns which database the log is replayed on, or "" if it is the chosen member's own.
func baseWords(b salvage.Base) string {
	switch {
	case b.Own:
		return ""
	case b.Path == "":
		return "The WAL begins with the first entry of the cluster: no database is needed\n"
	}
	return fmt.Sprintf("The WAL is replayed on another database: %s\n  up to entry %d, revision %d\n", output.Clean(b.Path), b.ConsistentIndex, b.Revision)
}

// repairWords returns the damage of a database that was rebuilt, or "".
func repairWords(r *salvage.Report) string {
	if r.Repair == nil {
		return ""
	}
	return folded("Damage: "+output.Clean(r.Repair.Damage)) +
		fmt.Sprintf("The database %s rebuilt, with %s\n", isOrWouldBe(r), output.Count(r.Repair.Keys, "key"))
}

// checkWords describes how the values of the database were checked. It returns "" if there are none.
func checkWords(r *salvage.Report) string {
	switch {
	case r.Base.Revision <= 1:
		return ""
	case r.EqualDBs > 0:
		return fmt.Sprintf("The databases of %d members agree with each other\n", r.EqualDBs)
	case r.ComparedFrom == 1 && r.Lost != nil:
		return "The result agrees with the readable part of the WAL\n"
	case r.ComparedFrom == 1:
		return "The database agrees with the WAL\n"
	case r.Path != "" && r.ComparedFrom > 0:
		return folded(fmt.Sprintf("The WAL confirms revisions %d to %d; %s cannot be checked", r.ComparedFrom, r.Revision, output.Count(r.Unchecked, "older key")))
	case r.Path != "":
		return folded(fmt.Sprintf("The WAL confirms nothing up to revision %d: %s cannot be checked", r.Base.Revision, output.Count(r.Unchecked, "key")))
	case r.ComparedFrom == 0:
		return folded("The values in the database cannot be checked: the WAL does not prove any of them")
	}
	return folded(fmt.Sprintf("The database agrees with the WAL from revision %d on; older values cannot be checked", r.ComparedFrom))
}

// verdict returns whether the directories are known to contain every acknowledged write.
func verdict(r *salvage.Report) string {
	is := isOrWouldBe(r)
	switch {
	case slices.Contains(r.Needs, salvage.NeedBase):
		return "No database in these directories matches the most recent WAL"
	case isEarlierState(r):
		return fmt.Sprintf("The result %s PARTIAL: it has exactly the keys of revision %d", is, r.Loss.Revision)
	case r.Loss != nil:
		return "The result " + is + " PARTIAL: keys may be missing, outdated or back from deletion"
	case len(r.Configurations) == 0: // the source is a file
		return "The snapshot is intact, and needs no salvage"
	}

	claim := "It is not proven that every acknowledged write " + is + " included:"
	every := "Every acknowledged write "
	limit := "if each directory is as its member left it\n  and no disk has lost the end of its WAL"
	if needsDamaged(r) {
		every = "Every write in the WALs "
		limit = "a disk that has damaged a file may also have lost the last acknowledged writes"
	}

	switch {
	case r.Complete:
		claim = every + is + " included:"
	case r.Doubt != "":
		limit = "but " + output.Clean(r.Doubt)
	case r.V2Keys && r.AppliedIndex == r.LastIndex && r.Majority:
		claim = every + is + " included, except those of etcd's v2 API:"
	case r.Majority && !needsDamaged(r) && r.Tail == salvage.TailCommitted && r.Unproven > 0:
		claim = "Every acknowledged write is in the directories, but some may be in the tail, which " + is + " left out:"
	}

	voters := output.Clean(strings.Join(voterLines(r), "; "))
	if line := claim + " " + voters; utf8.RuneCountInString(line) <= 80 {
		claim = line
	} else {
		claim += "\n  " + strings.Join(output.Wrap(voters, 78), "\n  ")
	}
	if r.Majority {
		claim += "\n  " + limit
	}
	return claim
}

// needsDamaged reports whether the intact directories alone are too few for the proof.
func needsDamaged(r *salvage.Report) bool {
	damaged := 0
	for _, d := range r.Directories {
		if d.Vote && !d.Sound {
			damaged++
		}
	}
	return slices.ContainsFunc(r.Configurations, func(c salvage.Configuration) bool { return c.Given-damaged < safety.EnoughWALs(len(c.Voters)) })
}

// voterLines returns for each configuration how many directories of its voters were given.
func voterLines(r *salvage.Report) (lines []string) {
	for i, c := range r.Configurations {
		line := fmt.Sprintf("%d of the %d voters %s", c.Given, len(c.Voters), strings.Join(c.Voters, ", "))
		if len(c.Voters) == 1 {
			line = "the only voter, " + c.Voters[0]
		}
		if c.Given == 0 {
			line = "no directory counts for the voters " + strings.Join(c.Voters, ", ")
		}
		if i > 0 {
			line = fmt.Sprintf("from entry %d on %s", c.From, line)
		}
		lines = append(lines, line)
	}
	return lines
}

// absent returns the names of the voters whose directories were not given.
func absent(r *salvage.Report) (names []string) {
	for _, c := range r.Configurations {
		for _, name := range c.Voters {
			given := slices.ContainsFunc(r.Directories, func(d salvage.Directory) bool { return d.Name == name })
			if !given && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// tailWords returns how many log entries are not in the database, whether the uncommitted ones are
// included, and which logs are missing.
func tailWords(r *salvage.Report) string {
	text := fmt.Sprintf("WAL entries after the database: %d, all known to be committed", r.Replayed)
	if r.Unproven > 0 {
		text = fmt.Sprintf("WAL entries after the database: %d; not known to be committed: %d (%d to %d)",
			r.LastIndex-r.Base.ConsistentIndex, r.Unproven, r.CommittedIndex+1, r.LastIndex)
		if what := map[salvage.Tail]string{salvage.TailInclude: "included", salvage.TailCommitted: "left out"}[r.Tail]; what != "" {
			text += ", " + strings.TrimPrefix(isOrWouldBe(r)+" "+what, "is ")
		}
	}
	text = folded(text)
	if names := absent(r); !r.Majority && len(names) > 0 {
		text += folded("Entries that only the WALs of " + strings.Join(names, ", ") + " contain are missing")
	}
	return strings.TrimSuffix(text, "\n")
}

func lostWords(l *salvage.Lost) string {
	return fmt.Sprintf("any WAL entries after entry %d (%s)", l.After, l.At)
}

// needWords returns the flag that the user has to add, or the directories. If all entries are known to be
// committed, --tail=include only accepts that other entries are missing.
func needWords(r *salvage.Report, n salvage.Need) string {
	switch {
	case n == salvage.NeedBase:
		return "--base SNAPSHOT, saved from any member of this cluster, to replay the WAL on; " +
			"without one, --allow-data-loss keeps only the keys that the WAL has"
	case n == salvage.NeedDataLoss:
		return "--allow-data-loss, or the directories of other members, or a snapshot as --base"
	case n == salvage.NeedPartial:
		return "--allow-partial, or the directories of other members"
	case r.Unproven > 0:
		return "--tail=include, to keep all entries, or the directories of other members"
	case len(absent(r)) > 0:
		return "--tail=include, to accept that entries of other members may be missing, or the directories of these members"
	}
	return "--tail=include, to use the WAL up to the damage, or the directories of other members"
}

// mayBeKubernetes reports whether the snapshot at path has data of Kubernetes, or cannot be read.
func mayBeKubernetes(path string) bool {
	f, err := snapshot.OpenContext(context.Background(), path)
	if err != nil {
		return true
	}
	defer f.Close()
	kubernetes, err := f.Kubernetes()
	return kubernetes || err != nil
}

// nextCommand returns the command that restores the cluster with its previous members, above all revisions
// in the directories. Damaged directories are omitted, because restore cannot read them; it then knows that
// a member is missing.
func (r salvageReport) nextCommand() string {
	var cluster, learners []string
	for _, m := range r.Members {
		name := cmp.Or(output.Clean(m.Name), m.ID) // a member that never started has no name
		for _, u := range m.PeerURLs {
			cluster = append(cluster, name+"="+u)
		}
		if m.Learner {
			learners = append(learners, name)
		}
	}
	if cluster == nil { // a repair has lost the members
		cluster = []string{"NAME=PEER-URL"}
	}

	var b strings.Builder
	fmt.Fprintf(&b, "  %s", hint.SnapshotX("restore", r.Path).Switch("all-members").Flag("output-dir", hint.FreeName("new", "new", "")))
	fmt.Fprintf(&b, " \\\n    --initial-cluster %s", output.Quote(strings.Join(cluster, ",")))
	for _, name := range learners {
		fmt.Fprintf(&b, " \\\n    --learner %s", output.Quote(name))
	}

	b.WriteString(" \\\n    " + bumpFlag(mayBeKubernetes(r.Path)))
	for _, s := range r.Directories {
		if dir := s.Dir; s.Sound {
			if s.WALDir != "" {
				dir += "," + s.WALDir
			}
			fmt.Fprintf(&b, " \\\n    --seen-data-dir %s", output.Quote(dir))
		}
	}
	return b.String()
}
