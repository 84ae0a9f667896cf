//go:build integration

package topology_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// sound returns the fates that leave the data of a machine intact, although it looks different.
func sound() []string { return []string{"not mounted", "configured elsewhere"} }

// unknowns returns the facts of a node that may stay unknown, with the content of the report in that
// case.
func unknowns() map[string]func(*topology.Report) {
	const refused = "permission denied"
	return map[string]func(*topology.Report){
		"the data directory": func(r *topology.Report) {
			r.Data = topology.Data{Path: r.Data.Path, Error: r.Data.Path + ": " + refused, Unread: true}
		},
		"the database": func(r *topology.Report) {
			d := &r.Data
			*d = topology.Data{Path: d.Path, DBSize: d.DBSize, Free: d.Free, InUse: d.InUse, DatabaseError: "open db: " + refused, Unread: true}
		},
		"the manifests": func(r *topology.Report) {
			r.Manifests = topology.Manifests{Path: r.Manifests.Path, Error: refused}
			r.Etcd, r.Data.Assumed = topology.Etcd{Error: refused}, true
		},
		"the kubelet's configuration": func(r *topology.Report) { r.Kubelet.ConfigError = "no such file or directory" },
		"the containers": func(r *topology.Report) {
			r.Runtime.Error = "deadline exceeded"
			for i := range r.Manifests.Components {
				r.Manifests.Components[i].Container = nil
			}
		},
		"the certificates": func(r *topology.Report) { r.Certificates = nil },
	}
}

// TestUnknownIsNotGone hides one fact at a time in random situations. No missing fact may lead to a
// step that destroys intact data.
func TestUnknownIsNotGone(t *testing.T) {
	t.Parallel()
	rows, err := os.ReadFile("testdata/ends.txt")
	if err != nil {
		t.Fatal(err)
	}
	var fates []string
	for row := range strings.Lines(string(rows)) {
		if fate, is := strings.CutPrefix(strings.TrimSpace(row), "may be: "); is {
			fates = append(fates, fate)
		}
	}
	random := sample.Rand(t)
	for range 150 {
		w := drawWorld(random, fates)
		w.requireCareful(t, "nothing", w.input(t))
		for i := range w.input(t).Answers {
			for fact, hide := range unknowns() {
				input := w.input(t)
				if r := input.Answers[i].Report; r != nil {
					hide(r)
					w.requireCareful(t, fact+" of "+r.Hostname, input)
				}
			}
		}
	}
}

// requireCareful fails if the steps destroy anything that is intact.
func (w *world) requireCareful(t *testing.T, hidden string, input topology.Input) {
	t.Helper()
	c := newPlane(t, input, topology.Choice{})
	v, only := verdictOf(c), false
	for _, s := range v.Steps {
		if decision.Is[decision.Task](s) {
			if textOf(s) == "if that does not help" { // more facts are known by then
				return
			}
			if !strings.HasPrefix(textOf(s), "move etcd.yaml back") { // it belongs to the last note
				only = strings.HasPrefix(textOf(s), "only ")
			}
			continue
		}
		if wrong := w.destroys(s); wrong != "" && !only {
			t.Errorf("%s\n  hidden: %s\n  %s: %s\n  %q\n  %s", w, hidden, strings.ToUpper(v.State), v.Message, words(v.Steps), wrong)
			return
		}
	}
}

// destroys returns what a step would destroy although it is intact, or "".
func (w *world) destroys(s decision.Step) string {
	i := -1
	if s.On != "" {
		i = w.machine(s.On)
	}
	if strings.Contains(textOf(s), "kubectl") && strings.Contains(textOf(s), "delete node") {
		i = w.named(textOf(s))[0]
	}
	switch {
	case decision.Is[decision.Plan](s), decision.Is[decision.Rebuild](s):
		if w.quorumIsIntact() {
			return "a cluster is to be restored whose members are intact"
		}
	case i < 0:
	case decision.Is[decision.Rejoin](s), decision.Is[decision.RemoveMember](s), takes(s), strings.Contains(textOf(s), "delete node"):
		if w.intact(i) {
			return fmt.Sprintf("cp%d is intact", i+1)
		}
	}
	return ""
}

// intact reports whether a machine needs neither other data nor a new membership.
func (w *world) intact(i int) bool {
	return w.member(i) && !w.has(i, "gone", "empty", "damaged", "refuses", "reset", "reinstalled", "differs", "holds other data")
}

func (w *world) quorumIsIntact() bool {
	voters, intact := 0, 0
	for i := range w.fates {
		if w.member(i) {
			voters++
			if w.intact(i) {
				intact++
			}
		}
	}
	return intact > voters/2 && !slices.ContainsFunc(w.fates, func(some []string) bool {
		return slices.Contains(some, "differs") || slices.Contains(some, "holds other data")
	})
}
