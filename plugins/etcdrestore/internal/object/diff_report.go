package object

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// diffReport is the output of diff -o json.
type diffReport struct {
	cli.TypeMeta
	Snapshot   string       `json:"snapshot"`
	Other      string       `json:"other"`
	Resources  []diffCounts `json:"resources"`
	Noise      int          `json:"noise"`     // number of changes that are not listed
	OtherKeys  int          `json:"otherKeys"` // number of keys of other programs that differ
	Changes    []diffChange `json:"changes"`
	Warnings   []string     `json:"warnings"`
	Skipped    []string     `json:"skipped"` // resources that were not compared, with the reason
	tally      kubediff.Tally
	all        bool // noise is listed, too
	spec       bool // noise includes all changes that no user can have made
	incomplete bool // the API server has refused to list a resource
	brief      bool // the text has to fit a screen
	fields     int  // number of objects whose fields are stored

	chosen []choice // what the arguments select; empty: everything

	encrypted error // of an object that could not be decrypted; nil if there is none
}

type diffCounts struct {
	Resource string `json:"resource"`
	Restore  int    `json:"restore"`
	Remove   int    `json:"remove"`
	Change   int    `json:"change"`
	Noise    int    `json:"noise"`
}

type diffChange struct {
	Op        kubediff.Op `json:"op"`
	Resource  string      `json:"resource"`
	Namespace string      `json:"namespace,omitempty"`
	Name      string      `json:"name"`
	Noise     bool        `json:"noise,omitempty"`
	Error     string      `json:"error,omitempty"` // why the object could not be read

	printed string // the name in the text
	fields  []kubediff.Field
	dropped bool // the fields were not stored
}

func newDiffReport(o *DiffOptions) *diffReport {
	return &diffReport{
		TypeMeta: cli.Kind("Diff"), Snapshot: o.Snapshot, Other: o.Other, all: o.All, spec: o.Spec, brief: o.Form == "" && !o.All,
		Resources: []diffCounts{}, Changes: []diffChange{}, Warnings: []string{}, Skipped: []string{},
	}
}

const (
	maxFields = 10_000 // number of objects whose fields are shown; more would need much memory
	maxText   = 2_000  // bytes of a value that are shown
)

// add adds a change to the report.
func (d *diffReport) add(c kubediff.Change) error {
	if c.Foreign {
		d.addPlain(c)
		return nil
	}

	d.tally.Add(c)
	d.markFound(c)
	if c.Noise && !d.all {
		return nil
	}
	if errors.Is(c.Err, kubeobject.ErrEncrypted) {
		d.encrypted = c.Err
	}

	change := newDiffChange(c)
	if len(c.Fields) > 0 {
		change.dropped = d.fields >= maxFields
		if !change.dropped {
			change.fields = shortened(c.Fields)
			d.fields++
		}
	}
	d.Changes = append(d.Changes, change)
	return nil
}

func newDiffChange(c kubediff.Change) diffChange {
	return diffChange{
		Op: c.Op, Resource: jsonName(c.Resource.String()), Namespace: jsonName(c.Namespace), Name: jsonName(c.Name),
		Noise: c.Noise, Error: notation.ErrorField(c.Err), printed: nameOf(kubeobject.Entry{Path: c.Path, Key: c.Key}),
	}
}

// addPlain adds the change of another program's key. It is only listed if an argument selects it.
func (d *diffReport) addPlain(c kubediff.Change) {
	if len(d.chosen) == 0 {
		d.OtherKeys++
	} else if d.markFound(c) {
		d.OtherKeys++
		d.Changes = append(d.Changes, newDiffChange(c))
	}
}

// markFound records that the object of a change exists, and reports whether an argument selects it.
func (d *diffReport) markFound(c kubediff.Change) (selected bool) {
	for i, one := range d.chosen {
		byKey := one.key != "" && one.key == c.Key
		if byKey || one.plain == c.Foreign && one.is(c.Path) {
			d.chosen[i].entry = &kubeobject.Entry{Path: c.Path, Key: c.Key}
			selected = true
		}
	}
	return selected
}

// noteMissing reports the named objects that were not found, so that a misspelled name does not pass for an unchanged object.
func (d *diffReport) noteMissing() {
	for _, c := range d.chosen {
		if !c.isOne() || c.entry != nil {
			continue
		}
		name := notation.EscapedName(c.key)
		if c.key == "" {
			name = printedName(c.resource.String(), c.namespace, c.names[0])
		}
		d.Skipped = append(d.Skipped, name+", which was not found on either side")
	}
}

func shortened(fields []kubediff.Field) []kubediff.Field {
	for i, f := range fields {
		fields[i].Was = shortenedValue(f.Was, f.Will)
		fields[i].Will = shortenedValue(f.Will, f.Was)
	}
	return fields
}

// shortenedValue returns the part of a long value in which it begins to differ from other, and its size.
func shortenedValue(value, other string) string {
	if len(value) <= maxText {
		return value
	}
	part := fromDifference(value, other, maxText)
	if len(part) > maxText {
		part = strings.ToValidUTF8(part[:maxText], "") + "…"
	}
	return fmt.Sprintf("%s (%d bytes)", part, len(value))
}

// print writes the report in the requested format.
func (d *diffReport) print(o *DiffOptions) error {
	for _, r := range d.tally.Resources() {
		d.Resources = append(d.Resources, diffCounts{r.Resource.String(), r.Restore, r.Remove, r.Alter, r.Noise})
	}
	d.Noise = d.tally.Total().Noise
	d.Warnings = notation.ListField(d.tally.Warnings())

	if o.Form == formName {
		for _, s := range d.Skipped {
			fmt.Fprintf(o.streams.ErrOut, "not compared: %s\n", output.Clean(s))
		}
		_, err := io.WriteString(o.streams.Out, listChanges(d.Changes, plainPaint))
		return err
	}

	if o.Format != cli.Text {
		return o.Print(o.streams.Out, d)
	}
	_, err := io.WriteString(o.streams.Out, d.text(painter(o.streams.Out)))
	return err
}

// Words returns the result as text for the user, without colors.
func (d *diffReport) Words() string { return d.text(plainPaint) }

// paint adds a color to the sign of a line.
type paint func(sign, line string) string

func plainPaint(_, line string) string { return line }

// painter returns a paint that uses colors on a terminal, unless NO_COLOR is set (no-color.org).
func painter(w io.Writer) paint {
	if !output.Redraws(w) || os.Getenv("NO_COLOR") != "" {
		return plainPaint
	}
	return colored
}

// colored colors only the sign. The text keeps the terminal's own color, because any other color is hard to
// read on some background.
func colored(sign, line string) string {
	color := map[string]string{"+": "32", "-": "31", "~": "35", "?": "33"}[sign]
	return strings.Replace(line, sign, "\x1b["+color+"m"+sign+"\x1b[0m", 1)
}

func (d *diffReport) text(paint paint) string {
	var p output.Page
	p.Line("A restore of %s, compared with %s", d.Snapshot, d.Other)

	rows := [][]string{{"RESOURCE", "BRINGS BACK", "REMOVES", "CHANGES"}}
	number := func(n int) string { return orDash(strings.TrimPrefix(strconv.Itoa(n), "0")) }
	for _, r := range d.Resources {
		if r.Restore+r.Remove+r.Change > 0 {
			rows = append(rows, []string{r.Resource, number(r.Restore), number(r.Remove), number(r.Change)})
		}
	}
	switch equal := len(d.Changes)+d.OtherKeys == 0; {
	case equal && len(d.Skipped) > 0:
		p.Line("No difference in what was compared.")
	case equal:
		p.Line("No difference.")
	case len(rows) > 1:
		p.Section("")
		p.Table(rows)
	}

	shown := d.shown()
	if names := listChanges(shown, paint); names != "" {
		p.Section("")
		p.Raw(strings.TrimSuffix(names, "\n"))
	}
	if more := len(d.Changes) - len(shown); more > 0 {
		p.Line("and %d more: -o name lists all", more)
	}

	if (d.Noise > 0 && !d.all) || len(d.Warnings)+len(d.Skipped) > 0 || (d.OtherKeys > 0 && len(d.chosen) == 0) {
		p.Section("")
	}
	if d.OtherKeys > 0 && len(d.chosen) == 0 {
		p.Line("note: the difference also includes %s of other programs", output.Count(d.OtherKeys, "key"))
	}
	if d.Noise > 0 && d.spec {
		p.Line("note: %s hidden", output.Count(d.Noise, "automatic change"))
	} else if d.Noise > 0 && !d.all {
		p.Line("note: %s hidden; --all shows them", output.Count(d.Noise, "routine change"))
	}

	for _, w := range output.FirstMessages(d.Warnings) {
		p.Fold("warning: ", "         ", w)
	}
	for _, s := range output.FirstMessages(d.Skipped) {
		p.Fold("not compared: ", "              ", s)
	}
	return p.String()
}

// maxNames is the number of objects that a brief text names.
const maxNames = 40

// shown returns the changes that the text names. If they are too many, it takes the first ones of each resource and operation.
func (d *diffReport) shown() []diffChange {
	shown := d.Changes
	for each := maxNames; d.brief && len(shown) > maxNames && each > 0; each-- {
		counts := map[string]int{}
		shown = slices.DeleteFunc(slices.Clone(shown), func(c diffChange) bool {
			counts[string(c.Op)+c.Resource]++
			return counts[string(c.Op)+c.Resource] > each
		})
	}
	return shown
}

// listChanges returns a line for each object, followed by the lines for its fields.
func listChanges(changes []diffChange, paint paint) string {
	var b strings.Builder
	for _, c := range changes {
		sign := map[kubediff.Op]string{kubediff.Restore: "+", kubediff.Remove: "-", kubediff.Alter: "~"}[c.Op]
		line := sign + " " + c.printed
		if c.Error != "" {
			line += " (" + output.Clean(c.Error) + ")"
		}
		if c.dropped {
			line += " (fields not shown: too many objects differ, give a RESOURCE)"
		}
		b.WriteString(paint(sign, line) + "\n")
		b.WriteString(fieldLines(c.fields, paint))
	}
	return b.String()
}

// fieldLines returns one line with the old value of each field, and one with the new value.
func fieldLines(fields []kubediff.Field, paint paint) string {
	var b strings.Builder
	for _, f := range fields {
		for _, half := range []struct{ sign, text string }{{"-", f.Was}, {"+", f.Will}} {
			if half.text != "" {
				b.WriteString(paint(half.sign, "  "+half.sign+" "+notation.Escaped(f.Path+": "+half.text)) + "\n")
			}
		}
	}
	return b.String()
}
