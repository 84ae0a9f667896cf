package output

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestShortenNames(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"cp1":                        "cp1",
		"ip-10-0-1-23.ec2.internal":  "ip-10-0-1-23",
		"control-plane-1":            "contro…ane-1",
		"control-plane-2.example.co": "contro…ane-2",
		".control-plane-and-more":    ".contr…-more",
		"192.168.100.201":            "192.16…0.201",
	} {
		rows := [][]string{{name, "serving"}}
		shortenNames(rows, 12)
		if got := rows[0][0]; got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

// TestShortenNamesOfOneHost checks node names that differ only in their domains.
func TestShortenNamesOfOneHost(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"cp1.zone-a.example.com"}, {"cp1.zone-b.example.com"}, {"cp2"}}
	shortenNames(rows, 12)
	if diff := cmp.Diff([][]string{{"cp1.zone-a"}, {"cp1.zone-b"}, {"cp2"}}, rows); diff != "" {
		t.Error(diff)
	}
}

// TestFactOfLongName checks that a long name is separated from the text after it.
func TestFactOfLongName(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"control-node1":   "  control-node1 complete\n",
		"control-plane-1": "  control-plane-1\n                complete\n",
	} {
		var p Page
		p.Fact(name, "complete")
		if got := p.String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	var p Page
	p.Fact(strings.Repeat("x", 2*Columns), "complete")
	kit.Fits(t, p.String())
}
