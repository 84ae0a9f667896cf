package topology_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

var startsNode = regexp.MustCompile(`(?i)power (it |them )?on|systemctl (start|restart|enable)|(?m)^(re)?start (kubelet|etcd)`)

// allAdvice returns every text with which the commands advise the user about a control plane.
func allAdvice(c *topology.ControlPlane) string {
	texts := append(words(verdictOf(c).Steps), c.Verdict.Message, hint.Of(c.Check()))
	for _, f := range c.Findings {
		texts = append(texts, f.Resolve, f.Command)
	}
	return strings.Join(texts, "\n")
}

func forgetRestore(in *topology.Input) { in.Answers[0].Report.Restored = nil }

// Two nodes that a restore has left out are a quorum of the old cluster. No advice starts them, whatever else is known.
func TestOldNodesStayOff(t *testing.T) {
	t.Parallel()
	for _, away := range []string{"cp2 cp3 off", "cp2 cp3 off, no API", "cp2 cp3 off, two networks", "cp2 cp3 not ready, cp2 cp3 without a pod"} {
		for name, input := range map[string]topology.Input{
			"after a restore":         changed(t, "cp1 restored, "+away),
			"after prune":             changed(t, "cp1 restored, "+away, forgetRestore),
			"after a restore by hand": changed(t, "cp1 restored by hand, "+away),
		} {
			c := newPlane(t, input, topology.Choice{})
			advice := allAdvice(c)
			if startsNode.MatchString(advice) || !strings.Contains(c.Verdict.Message, "must not start") || len(c.AbandonedHosts()) != 2 {
				t.Errorf("%s, %s: abandoned are %q\n%s", name, away, c.AbandonedHosts(), advice)
			}
		}
	}
}

func TestOldNodesStayOffWithoutQuorum(t *testing.T) {
	t.Parallel()
	for _, fate := range []string{"stopped", "damaged", "hangs", "leaderless", "crashes"} {
		c := newPlane(t, changed(t, fmt.Sprintf("cp1 restored, cp1 %s, cp2 cp3 off, no API", fate)), topology.Choice{})
		if advice := allAdvice(c); strings.Contains(advice, "power") {
			t.Errorf("%s:\n%s", fate, advice)
		}
	}
}

// Until its commit point, the data on the nodes lists the members that a restore leaves out.
func TestOldNodesStayOffDuringRestore(t *testing.T) {
	t.Parallel()
	for members, want := range map[string]bool{"cp1": false, "cp1 cp2 cp3": true} {
		for _, busy := range []bool{false, true} {
			input := changed(t, "cp1 stopped, cp2 cp3 off, no API")
			input.Answers[0].Runs = []topology.Run{{Name: "20261126T110000Z-1", State: "unfinished", Busy: busy, Members: strings.Fields(members)}}
			if advice := allAdvice(newPlane(t, input, topology.Choice{})); startsNode.MatchString(advice) != want {
				t.Errorf("a restore of %s:\n%s", members, advice)
			}
		}
	}
}

func TestDestroyedMemberStaysOff(t *testing.T) {
	t.Parallel()
	c := newPlane(t, changed(t, "cp3 off"), topology.Choice{Exclude: []string{"cp3"}, Destroyed: []string{"cp3"}})
	if advice := allAdvice(c); startsNode.MatchString(advice) || !strings.Contains(advice, "remove cp3") {
		t.Error(advice)
	}
}

// A rejoin needs the kubelet, which starts the old etcd. The other old etcd must be gone by then.
func TestOldNodesRejoinInOrder(t *testing.T) {
	t.Parallel()
	c := newPlane(t, changed(t, "cp1 restored, cp2 stopped, cp2 no kubelet, cp3 leaderless"), topology.Choice{})
	want := []string{"rejoin cp3", "recover"}
	if got := words(verdictOf(c).Steps); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, f := range c.Findings {
		if startsNode.MatchString(f.Command) {
			t.Errorf("%+v", f)
		}
	}
}

func TestMemberIsNotAbandoned(t *testing.T) {
	t.Parallel()
	for _, situation := range []string{"cp3 off", "cp3 off, two networks", "cp3 not ready, cp3 without a pod", "cp1 restored, cp2 cp3 without a login"} {
		if hosts := newPlane(t, changed(t, situation), topology.Choice{}).AbandonedHosts(); hosts != nil {
			t.Errorf("%s: %q", situation, hosts)
		}
	}
}
