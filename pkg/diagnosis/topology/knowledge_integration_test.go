//go:build integration

package topology_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// everywhere returns functions that each hide a fact about the whole cluster.
func everywhere() map[string]func(*topology.Input) {
	return map[string]func(*topology.Input){
		"the API server": func(in *topology.Input) {
			in.Kubernetes, in.KubernetesErr = nil, errors.New("no kubeconfig")
		},
		"whose API server it is": func(in *topology.Input) {
			if in.Kubernetes != nil {
				in.Kubernetes.System, in.Kubernetes.Authorities = "", nil
			}
		},
		"the pods": func(in *topology.Input) {
			if in.Kubernetes != nil {
				in.Kubernetes.Pods, in.Kubernetes.Errors = nil, []string{"list the etcd pods: forbidden"}
			}
		},
		"the hashes": func(in *topology.Input) { in.Hashes = nil },
	}
}

// TestLessKnowledge hides facts of random clusters, one and two at a time. With less knowledge, the verdict
// may become less specific, but must not name another disaster, and no step may do harm.
func TestLessKnowledge(t *testing.T) {
	t.Parallel()
	random := sample.Rand(t)
	hiders := map[string]func(*topology.Input, int){}
	for name, hide := range facts() {
		hiders[name] = func(in *topology.Input, i int) {
			if r := reportOf(*in, i); r != nil {
				hide(r)
			}
		}
	}
	for name, hide := range everywhere() {
		hiders[name] = func(in *topology.Input, _ int) { hide(in) }
	}
	names := slices.Sorted(maps.Keys(hiders))
	fates := possibleFates(t)
	worlds := []*world{parseWorld(3, "cp1 not asked, cp2 not asked, cp3 reinstalled")}
	for range 150 {
		worlds = append(worlds, drawWorld(random, fates))
	}
	for _, w := range worlds {
		if !w.real() {
			continue
		}
		whole := w.look(t).Verdict
		for i := range w.fates {
			for _, name := range names {
				input := w.input(t)
				hiders[name](&input, i)
				requireVague(t, w, whole, input, fmt.Sprintf("%s (cp%d)", name, i+1))
				other, j := names[random.IntN(len(names))], random.IntN(len(w.fates))
				hiders[other](&input, j)
				requireVague(t, w, whole, input, fmt.Sprintf("%s (cp%d) and %s (cp%d)", name, i+1, other, j+1))
			}
		}
	}
}

// onlyNewAreAsked reports whether the user has named machines, and all of them were reinstalled.
func (w *world) onlyNewAreAsked() (some bool) {
	for i := range w.fates {
		switch {
		case w.has(i, "not asked"):
		case slices.Equal(w.fates[i], []string{"reinstalled"}):
			some = true
		default:
			return false
		}
	}
	return some
}

// requireVague compares the verdict on part, which lacks the hidden facts, with whole, the verdict on all facts.
func requireVague(t *testing.T, w *world, whole topology.Verdict, part topology.Input, hidden string) {
	t.Helper()
	c := newPlane(t, part, topology.Choice{})
	v := verdictOf(c)
	wrong := func(what string) {
		t.Errorf("%s\n  %s: %s\n  without %s\n  %s: %s\n    > %s\n  %s", w, strings.ToUpper(whole.State), whole.Message, hidden,
			strings.ToUpper(v.State), v.Message, strings.Join(words(v.Steps), "\n    > "), what)
	}
	if part.Kubernetes == nil && w.onlyNewAreAsked() {
		// The loss of all machines has the same facts. rebuild asks the old members itself: see TestCheckGone.
		if v.State != topology.StateUnknown || !strings.Contains(v.Message, "If all control-plane machines are lost") {
			wrong("the advice does not name its condition")
		}
		return
	}
	switch v.State {
	case topology.StateUnknown, whole.State:
	case topology.StateHealthy:
		if told := c.KubernetesErr != "" || len(c.Kubernetes.Errors) > 0 || strings.Contains(v.Message, "not compared"); !told {
			wrong("healthy, without a word on the unknown fact")
		}
	case topology.StateDegraded: // a weaker statement about a cluster that serves
		if !w.serves(-1, true) {
			wrong("nothing serves")
		}
	case topology.StateDown: // a weaker statement about a cluster that does not serve
		if !(c.KubernetesErr != "" && strings.Contains(v.Message, "does not answer")) && (w.serves(-1, true) || whole.State != topology.StateSplit) {
			wrong("etcd may serve")
		}
	default:
		wrong("another disaster")
	}
	if _, harm := w.clone().obey(t, c); harm != "" && !strings.Contains(harm, " is refused") { // a refused command does no harm
		wrong(harm)
	}
}
