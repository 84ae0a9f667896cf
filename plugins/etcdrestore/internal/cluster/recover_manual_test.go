package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestMachinesGone checks that the printed flags lead to a restore, and that no fewer flags do.
func TestMachinesGone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		size                          int
		situation, exclude, destroyed string
	}{
		{3, "cp1 leaderless, cp2 cp3 off", "cp2,cp3", "cp2,cp3"},
		{3, "cp1 hangs, cp2 cp3 off", "cp2,cp3", "cp2,cp3"},
		{3, "cp1 stopped, cp2 cp3 off", "cp2,cp3", "cp2,cp3"},
		{3, "cp1 bad page, cp2 cp3 off", "cp2,cp3", "cp2,cp3"},
		{3, "cp1 leaderless, cp2 cp3 reinstalled", "cp2,cp3", "cp2,cp3"},
		{3, "cp1 anew, cp2 cp3 off", "10.0.0.2,10.0.0.3", "10.0.0.2,10.0.0.3"},
		{3, "cp1 leaderless, cp2 empty, cp3 off", "cp3", ""},
		{5, "cp1 cp2 leaderless, cp3 cp4 cp5 off", "cp3,cp4,cp5", "cp3,cp4,cp5"},
	} {
		t.Run(c.situation, func(t *testing.T) {
			survey := func(exclude, destroyed string) *topology.ControlPlane {
				choice := topology.Choice{Exclude: splitNames(exclude), Destroyed: splitNames(destroyed)}
				plane, err := topology.New(topologytest.Situation(t, c.size, c.situation+", no API"), choice)
				kit.Must(t, err)
				return plane
			}
			r := newRecovering(t, "")
			steps := r.manualSteps(survey("", ""))
			want := r.again(splitNames(c.exclude), splitNames(c.destroyed)).For(r)
			if n := len(steps); n < 2 || steps[n-1] != want || !strings.HasPrefix(steps[n-2], "# only if ") {
				t.Errorf("got %q, want a condition, and %q", steps, want)
			}
			for _, flags := range [][2]string{{"", ""}, {"", c.destroyed}, {c.exclude, ""}, {c.exclude, c.destroyed}} {
				chosen := remedy.Choose(survey(flags[0], flags[1]), false)
				if complete := flags == [2]string{c.exclude, c.destroyed}; chosen.Kind.Acts() != complete {
					t.Errorf("with %q: %s, for %+v", flags, chosen.Kind, chosen.Plane.Verdict)
				}
			}
		})
	}
}

func splitNames(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// A member with a leader shows that the user is wrong about the other machines.
func TestDestroyedMembersServe(t *testing.T) {
	t.Parallel()
	gone := []string{"cp2", "cp3"}
	plane, err := topology.New(topologytest.Situation(t, 3, "cp2 cp3 behind a firewall, no API"), topology.Choice{Exclude: gone, Destroyed: gone})
	kit.Must(t, err)
	if chosen := remedy.Choose(plane, true); chosen.Kind.Acts() {
		t.Errorf("%s: %s", chosen.Kind, plane.Verdict.Message)
	}
}

// A screen with manual steps has the form of the others: the cause, what is at stake, and the steps.
func TestManualScreen(t *testing.T) {
	t.Parallel()
	var screens strings.Builder
	for _, situation := range []string{
		"cp1 cp2 cp3 out of memory, no API",
		"cp3 with an older etcd",
		"cp1 leaderless, cp2 cp3 without its kubelet's files, no API",
		"cp1 leaderless, cp2 cp3 off, no API",
	} {
		plane, status := advise(t, topologytest.Situation(t, 3, situation), topology.Choice{})
		r := (&RecoverOptions{ClusterOptions: status.ClusterOptions, DryRun: true}).newRecovering(fleettest.New())
		if err := r.runOn(t, plane); !errors.Is(err, remedy.ErrManual) {
			t.Fatalf("%s: %v", situation, err)
		}
		screens.WriteString("== " + situation + "\n" + r.report.Words() + "\n")
	}
	kit.Golden(t, "testdata/recover-manual.txt", screens.String())
}

// The command that gives up some nodes must not print the steps that led to it again.
func TestLastResortMakesProgress(t *testing.T) {
	t.Parallel()
	fates := []string{
		"off", "not asked", "never started", "reset", "reinstalled", "without its kubelet's files", "without a login", "empty", "damaged",
		"stopped", "panics", "with a crashing kubelet", "refuses",
	}
	for _, first := range []string{"leaderless", "stopped", "hangs", "bad page"} {
		for _, second := range fates {
			for _, third := range fates {
				text := fmt.Sprintf("cp1 %s, cp2 %s, cp3 %s, no API", first, second, third)
				plane, err := topology.New(topologytest.Situation(t, 3, text), topology.Choice{})
				kit.Must(t, err)
				without, advised := remedy.RestoreWithout(plane)
				if !advised {
					continue
				}

				plane, err = topology.New(topologytest.Situation(t, 3, text), topology.Choice{Exclude: without.Exclude, Destroyed: without.Destroyed})
				kit.Must(t, err)
				steps := topologytest.Words(topologytest.List(plane.Decision().Steps))
				for _, step := range steps {
					isAbout := func(name string) bool { return strings.Contains(step, name) }
					if slices.ContainsFunc(without.Exclude, isAbout) {
						t.Errorf("%s, without %s: %v", text, without.Exclude, steps)
						break
					}
				}
			}
		}
	}
}
