package preflight_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// wrong is a node with one fault.
type wrong struct {
	change func(*testing.T, *world)
	want   []finding // findings of the check
	also   []string  // other checks that have findings
}

// finding is a severity and a part of the text.
type finding struct {
	severity preflight.Severity
	text     string
}

func fails(texts ...string) (all []finding)    { return findings(preflight.Error, texts) }
func warnings(texts ...string) (all []finding) { return findings(preflight.Warning, texts) }
func skips(texts ...string) (all []finding)    { return findings(preflight.Skipped, texts) }

func findings(s preflight.Severity, texts []string) (all []finding) {
	for _, text := range texts {
		all = append(all, finding{s, text})
	}
	return all
}

// try runs all checks on each node. It fails unless the given check has the expected findings, and the
// other checks have none.
func try(t *testing.T, check string, cases map[string]wrong) {
	t.Helper()
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml")
			tc.change(t, w)
			results, err := w.results(t)
			var got []finding
			for _, r := range results {
				switch {
				case r.Severity == preflight.Error && r.Hint == "":
					t.Errorf("no hint: %s: %s", r.Check, r.What)
				case strings.ContainsAny(r.What, "\r\x1b") || strings.Contains(r.What, "PRIVATE"):
					t.Errorf("not to be printed: %q", r.What)
				}
				if r.Check == check {
					if r.Severity != preflight.OK {
						got = append(got, finding{r.Severity, r.What})
					}
				} else if r.Severity != preflight.OK && !slices.Contains(tc.also, r.Check) {
					t.Errorf("found by another check: %s: %s", r.Check, r.What)
				}
			}
			fits := slices.EqualFunc(tc.want, got, func(want, got finding) bool {
				return want.severity == got.severity && strings.Contains(got.text, want.text)
			})
			if !fits {
				t.Errorf("%v\n%v", cmp.Diff(fmt.Sprint(tc.want), fmt.Sprint(got)), err)
			}
			if check == "Encryption" || check == "SnapshotOrigin" {
				w.excerpted(t, check, got)
			}
		})
	}
}

// excerpted fails unless a check has the same findings for an excerpt, which a workstation sends before
// the snapshot.
func (w *world) excerpted(t *testing.T, check string, want []finding) {
	t.Helper()
	taken, err := preflight.TakeExcerpt(t.Context(), &snapshot.Input{Path: w.snapshot})
	kit.Must(t, err)
	text, err := json.Marshal(taken)
	kit.Must(t, err)
	arrived := &preflight.Excerpt{}
	kit.Must(t, json.Unmarshal(text, arrived))
	w.request.Snapshot = preflight.Snapshot{Path: w.node.Path("/root/coming.db"), Elsewhere: true, Size: 100_000, Excerpt: arrived}
	results, _ := w.results(t)
	var got []finding
	for _, r := range results {
		if r.Check == check && r.Severity != preflight.OK {
			got = append(got, finding{r.Severity, r.What})
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("with an excerpt: %v", cmp.Diff(fmt.Sprint(want), fmt.Sprint(got)))
	}
}

// fact returns a function that changes the facts about the node.
func fact(change func(*node.Facts)) func(*testing.T, *world) {
	return func(_ *testing.T, w *world) { w.facts = change }
}

// asked returns a function that changes the request.
func asked(change func(*preflight.Request)) func(*testing.T, *world) {
	return func(_ *testing.T, w *world) { change(&w.request) }
}

// TestNothingThere runs the checks on a machine without a control plane. They have to report what is
// missing, and must not panic.
func TestNothingThere(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml")
	for _, dir := range []string{"/etc", "/var", "/root"} {
		kit.Must(t, os.RemoveAll(w.node.Path(dir)))
	}
	w.request = preflight.Request{Node: w.node, Snapshot: preflight.Snapshot{Path: w.snapshot}}
	results, _ := w.results(t)
	seen := map[string]bool{}
	for _, r := range results {
		seen[r.Check] = true
		if r.Severity == preflight.Error && r.Hint == "" {
			t.Errorf("no hint: %s: %s", r.Check, r.What)
		}
	}
	for _, name := range preflight.Names() {
		if !seen[name] && !strings.HasPrefix(name, "Replacement") { // this restore exchanges no manifests
			t.Errorf("%s said nothing", name)
		}
	}
}

func TestNamesInDocs(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../docs/preflight.md")
	kit.Must(t, err)
	var documented, vital []string
	for line := range strings.Lines(string(text)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "### "); ok {
			name, note, _ := strings.Cut(name, " ")
			documented = append(documented, name)
			if note == "(never ignored)" {
				vital = append(vital, name)
			}
		}
	}
	if diff := cmp.Diff(preflight.Names(), documented); diff != "" {
		t.Errorf("the checks, and their sections in docs/preflight.md: %s", diff)
	}
	var want []string
	for _, c := range preflight.Checks(preflight.Request{}) {
		if c.Vital {
			want = append(want, c.Name)
		}
	}
	if diff := cmp.Diff(want, vital); diff != "" {
		t.Errorf("those that are never ignored: %s", diff)
	}
}
