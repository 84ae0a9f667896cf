package output

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dustin/go-humanize"
	"github.com/olekukonko/tablewriter"
	"github.com/olekukonko/tablewriter/tw"
)

// Format is a format of etcdctl's --write-out. It can be used as the value of a flag.
type Format string

// The formats of etcdutl, which does not support protobuf either.
const (
	Simple Format = "simple"
	Table  Format = "table"
	JSON   Format = "json"
	Fields Format = "fields"
)

// Formats returns all formats, for help texts and completion.
func Formats() []string {
	return []string{string(Simple), string(Table), string(JSON), string(Fields)}
}

func (f *Format) String() string { return string(*f) }

// Type returns the placeholder for the value in help texts.
func (f *Format) Type() string { return "format" }

// Set implements pflag.Value.
func (f *Format) Set(s string) error { return Choose(f, s, Formats()) }

// Choose sets a flag to s, which must be one of the known values.
func Choose[F ~string](flag *F, s string, known []string) error {
	if !slices.Contains(known, s) {
		return fmt.Errorf("must be one of %s", strings.Join(known, ", "))
	}
	*flag = F(s)
	return nil
}

// Field is one fact of a result.
type Field struct {
	Name   string // in -w fields
	Column string // in -w table
	Value  any    // in -w fields
	Text   string // in -w simple and table; "": fmt.Sprint(Value)
}

// text returns the value for text and tables.
func (f Field) text() string {
	if f.Text != "" {
		return Clean(f.Text)
	}
	return Clean(fmt.Sprint(f.Value))
}

// Result is the result of a command in all formats.
type Result struct {
	Fields []Field
	JSON   any
	Simple string // in -w simple; "": all fields on one line, as in etcdutl
}

// Print writes the result in the given format.
func (r Result) Print(w io.Writer, format Format) error {
	if format == JSON {
		return WriteJSON(w, r.JSON)
	}
	Publish(w, r.JSON)
	w = Words(w)
	switch format {
	case Fields:
		return r.printFields(w)
	case Table:
		return r.printTable(w)
	default:
		return r.printSimple(w)
	}
}

func (r Result) printSimple(w io.Writer) error {
	simple := cleanLines(r.Simple)
	if simple == "" {
		simple = strings.Join(r.row(), ", ")
	}
	_, err := fmt.Fprintln(w, simple)
	return err
}

func (r Result) printFields(w io.Writer) error {
	for _, f := range r.Fields {
		value := f.Value
		if s, ok := value.(string); ok {
			value = Clean(s)
		}
		if _, err := fmt.Fprintf(w, "%q : %v\n", f.Name, value); err != nil {
			return err
		}
	}
	return nil
}

func (r Result) row() []string {
	row := make([]string, len(r.Fields))
	for i, f := range r.Fields {
		row[i] = f.text()
	}
	return row
}

// Size formats a number of bytes as etcdutl does: 1.0 GB is 10^9 bytes.
func Size(n int64) string {
	return humanize.Bytes(uint64(max(n, 0)))
}

// columns is the maximum width of a table, because a serial console is not wider.
const columns = 80

// printTable prints the result as a table with one row, as etcdutl does. If that is too wide, it prints one
// line per field.
func (r Result) printTable(w io.Writer) error {
	header := make([]string, len(r.Fields))
	for i, f := range r.Fields {
		header[i] = f.Column
	}

	var wide bytes.Buffer
	if err := WriteTable(&wide, header, [][]string{r.row()}); err != nil {
		return err
	}
	if widest(wide.String()) <= columns {
		_, err := wide.WriteTo(w)
		return err
	}

	var rows [][]string
	for _, f := range r.Fields {
		rows = append(rows, []string{tw.Title(f.Column), f.text()})
	}
	return WriteTable(w, nil, rows)
}

// WriteTable prints a table in the style of etcdutl.
func WriteTable(w io.Writer, header []string, rows [][]string) error {
	cfg := tablewriter.NewConfigBuilder().WithRowAlignment(tw.AlignRight)
	table := tablewriter.NewTable(w, tablewriter.WithConfig(cfg.Build()))
	if header != nil {
		table.Header(header)
	}
	for _, row := range rows {
		if err := table.Append(row); err != nil {
			return err
		}
	}
	return table.Render()
}

func widest(s string) int {
	width := 0
	for line := range strings.Lines(s) {
		width = max(width, utf8.RuneCountInString(strings.TrimSuffix(line, "\n")))
	}
	return width
}
