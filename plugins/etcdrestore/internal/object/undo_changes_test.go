package object

import (
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// TestUndoShowsTheDifference checks that no cut hides the place at which two values differ.
func TestUndoShowsTheDifference(t *testing.T) {
	t.Parallel()
	file := strings.Repeat("option: default\n", 500)
	long := strings.Repeat("ä", 3000)
	for name, tc := range map[string]struct{ was, is, want string }{
		"short":        {"a", "b", `f: "a" -> "b"`},
		"last line":    {file + "a\n", file + "b\n", "f:\n  - a\n  + b\n"},
		"two places":   {"a\n" + file + "c", "b\n" + file + "d", "f:\n  - a\n  + b\n  - c\n  + d\n"},
		"inserted":     {file + file, file + "a\n" + file, "f:\n  + a\n"},
		"removed":      {"a\n" + file, file, "f:\n  - a\n"},
		"moved":        {"a\nb\n", "b\na\n", "  + b\n  - b\n"},
		"indented":     {file + "a", file + "  a", "  - a\n  +   a\n"},
		"tab":          {file + "a", file + "\ta", `+ "\ta"`},
		"space":        {file + "a", file + "a ", `+ "a "`},
		"escape":       {file, file + "\x1b[2J", `+ "\x1b[2J"`},
		"last newline": {"a\n", "a", `- ""`},
		"replaced":     {file, "a\n", "  + a\n  and 496 more lines\n"},
		"long line":    {file + long + "a" + long, file + long + "b" + long, "äbä"},
		"long value":   {long + "a" + long, long + "b" + long, "äbä"},
	} {
		facts := fieldFacts([]kubediff.Field{{Path: "f", Was: quote(tc.was), Will: quote(tc.is)}})
		var p output.Page
		printFields(&p, "", "", facts)
		if text := p.String(); !strings.Contains(text, tc.want) || strings.Count(text, "\n") > 10 {
			t.Errorf("%s: want %q in\n%s", name, tc.want, text)
		}
		if facts[0].Was == facts[0].Is {
			t.Errorf("%s: the values in JSON are equal", name)
		}
	}
}

// quote returns a text of the test as JSON.
func quote(text string) string { return strings.ReplaceAll(strconv.Quote(text), `\x`, `\u00`) }
