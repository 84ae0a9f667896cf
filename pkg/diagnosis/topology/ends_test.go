//go:build integration

package topology_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestAdviceEnds simulates a user who follows the advice of status, as printed, in thousands of
// situations. The advice has to end with a healthy cluster of all machines, or with a decision that
// only the user can make. testdata/ends.txt lists what can happen to a machine, and situations in which
// the advice once did not end.
func TestAdviceEnds(t *testing.T) {
	t.Parallel()
	rows, err := os.ReadFile("testdata/ends.txt")
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.Lines(string(rows)) {
		if size, text, is := strings.Cut(strings.TrimSpace(row), " nodes: "); is {
			follow(t, parseWorld(int(size[0]-'0'), text))
		}
	}
	random, fates := sample.Rand(t), possibleFates(t)
	for range 2000 {
		follow(t, drawWorld(random, fates))
	}
}

// world is the real state of some machines.
type world struct {
	fates    [][]string // by machine; "deleted" means that the user has given it up
	restored []int      // machines of the last restore, nil if there was none
	general  []string   // applies to all machines

	asked int // machine of the last command
}

func (w *world) clone() *world {
	same := &world{restored: slices.Clone(w.restored), general: slices.Clone(w.general)}
	for _, some := range w.fates {
		same.fates = append(same.fates, slices.Clone(some))
	}
	return same
}

// possibleFates returns the fates in testdata/ends.txt.
func possibleFates(t *testing.T) (fates []string) {
	t.Helper()
	rows, err := os.ReadFile("testdata/ends.txt")
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.Lines(string(rows)) {
		if fate, is := strings.CutPrefix(strings.TrimSpace(row), "may be: "); is {
			fates = append(fates, fate)
		}
	}
	return fates
}

func drawWorld(random *rand.Rand, fates []string) *world {
	w := &world{fates: make([][]string, []int{1, 3, 5}[random.IntN(3)])}
	for _, word := range []string{"two networks", "no balancer", "much data"} {
		if random.IntN(4) == 0 {
			w.general = append(w.general, word)
		}
	}
	for range 1 + random.IntN(len(w.fates)) {
		i := random.IntN(len(w.fates))
		if len(w.fates[i]) == 0 {
			w.fates[i] = strings.Split(fates[random.IntN(len(fates))], "+")
		}
	}
	if len(w.fates) == 1 {
		w.cure(0, "removed") // etcd refuses to remove its only member
	}
	if sound := slices.IndexFunc(w.fates, func(some []string) bool { return len(some) == 0 }); sound >= 0 && !slices.Contains(w.general, "two networks") && random.IntN(4) == 0 {
		w.restored = []int{sound} // otherwise no machine would know of the restore
		for i := range w.fates {
			if i != sound && !w.has(i, "removed", "a learner", "empty", "reinstalled", "reset") && random.IntN(3) > 0 {
				w.restored = append(w.restored, i)
			}
		}
	}
	return w
}

// parseWorld parses the output of String.
func parseWorld(size int, text string) *world {
	w := &world{fates: make([][]string, size)}
	for part := range strings.SplitSeq(text, ", ") {
		name, fate, _ := strings.Cut(part, " ")
		switch i := int(name[len(name)-1] - '1'); {
		case !strings.HasPrefix(name, "cp"):
			w.general = append(w.general, part)
		case fate == "restored together":
			w.restored = append(w.restored, i)
		default:
			w.fates[i] = append(w.fates[i], fate)
		}
	}
	return w
}

func (w *world) String() string {
	all := slices.Clone(w.general)
	for _, i := range w.restored {
		all = append(all, fmt.Sprintf("cp%d restored together", i+1))
	}
	for i, some := range w.fates {
		for _, fate := range some {
			all = append(all, fmt.Sprintf("cp%d %s", i+1, fate))
		}
	}
	return fmt.Sprintf("%d nodes: %s", len(w.fates), strings.Join(all, ", "))
}

func (w *world) has(i int, some ...string) bool {
	return slices.ContainsFunc(w.fates[i], func(f string) bool { return slices.Contains(some, f) })
}

func (w *world) cure(i int, some ...string) (changed bool) {
	changed = w.has(i, some...)
	w.fates[i] = slices.DeleteFunc(w.fates[i], func(f string) bool { return slices.Contains(some, f) })
	return changed
}

// member reports whether a machine has a vote in the right cluster.
func (w *world) member(i int) bool {
	return !w.has(i, "removed", "a learner", "deleted") && (w.restored == nil || slices.Contains(w.restored, i))
}

// takesPart reports whether the etcd of a machine runs and can form a quorum with other members.
func (w *world) takesPart(i int) bool { return w.member(i) && w.runs(i) }

// runs reports whether the etcd of a machine runs and has data.
func (w *world) runs(i int) bool {
	return !w.has(i, "off", "gone", "stopped", "empty", "damaged", "refuses", "crashes", "overlooked", "about to begin", "edited",
		"expired", "outlived", "reset", "reinstalled", "hangs", "not mounted", "configured elsewhere",
		"out of memory", "with an older etcd", "beside nginx", "with a crashing kubelet", "with a masked kubelet")
}

// waits reports whether the etcd of a machine has started without a quorum. Such an etcd answers no client.
func (w *world) waits(i int) bool {
	return w.has(i, "rebooted") && w.takesPart(i) && !w.serves(-1, true)
}

// serves reports whether there is a quorum, optionally without one machine, and without its vote.
func (w *world) serves(without int, vote bool) bool {
	voters, up := 0, 0
	for i := range w.fates {
		if w.member(i) && (i != without || vote) {
			voters++
			if i != without && w.takesPart(i) {
				up++
			}
		}
	}
	return up > voters/2
}

// look returns the view that status has of the world.
func (w *world) look(t *testing.T) *topology.ControlPlane {
	t.Helper()
	return newPlane(t, w.input(t), topology.Choice{})
}

// input returns the facts that status can determine.
func (w *world) input(t *testing.T) topology.Input {
	t.Helper()
	var words, late []string
	quorate := w.serves(-1, true)
	for _, i := range w.restored {
		words = append(words, fmt.Sprintf("cp%d restored together", i+1))
	}
	for i, some := range w.fates {
		name := fmt.Sprintf("cp%d ", i+1)
		switch {
		case w.waits(i):
			words = append(words, name+"hangs")
		case !quorate && (w.takesPart(i) || slices.Equal(some, []string{"a learner"})):
			words = append(words, name+"leaderless")
		}
		for _, fate := range some {
			switch fate {
			case "rebooted":
			case "gone", "off":
				late = append(late, name+"off")
			case "not asked", "without a pod", "reinstalled", "deleted":
				late = append(late, name+fate)
			default:
				words = append(words, name+fate)
			}
		}
	}
	words = append(append(words, late...), w.general...)
	if !quorate {
		words = append(words, "no API")
	}
	if len(words) == 0 {
		words = []string{"all well"}
	}
	return topologytest.Situation(t, len(w.fates), strings.Join(words, ", "))
}

// follow executes the advice until there are no more steps.
func follow(t *testing.T, w *world) {
	t.Helper()
	began := w.String()
	story := ""
	for range 20 {
		c := w.look(t)
		v := verdictOf(c)
		story += fmt.Sprintf("\n  %s\n    %s: %s\n    > %s", w, strings.ToUpper(v.State), v.Message, strings.Join(words(v.Steps), "\n    > "))
		if v.State == topology.StateHealthy && !c.Decision().Has(decision.Is[decision.Check]) {
			seen := 0
			for _, n := range c.Nodes {
				if n.Report != nil {
					seen++
				}
			}
			for i := range w.fates {
				if (!w.takesPart(i) || w.has(i, "holds other data") && seen > 1) && !w.has(i, "deleted") {
					t.Errorf("%s\n  healthy, and not cp%d%s", began, i+1, story)
					return
				}
			}
			return
		}
		before := w.String()
		person, wrong := w.obey(t, c)
		if wrong != "" {
			t.Errorf("%s\n  %s%s", began, wrong, story)
			return
		}
		if person {
			return
		}
		if w.String() == before {
			t.Errorf("%s\n  the same advice forever%s", began, story)
			return
		}
	}
	t.Errorf("%s\n  no end%s", began, story)
}

// restoredAnswers reports whether a machine of the last restore answers. The other machines do not know
// of the restore, and are too few to serve the old data.
func (w *world) restoredAnswers() bool {
	return slices.ContainsFunc(w.restored, func(i int) bool { return !w.has(i, "off", "gone", "behind a firewall") })
}

// obey executes the steps as printed, up to the next status. person means that only the user can decide
// what comes next.
func (w *world) obey(t *testing.T, c *topology.ControlPlane) (person bool, wrong string) {
	t.Helper()
	before, skip, exempt := w.String(), false, false
	all := verdictOf(c).Steps
	for rest := all; len(rest) > 0; {
		s := rest[0]
		rest = rest[1:]

		i := -1
		if s.On != "" {
			i = w.machine(s.On)
		}
		if strings.Contains(textOf(s), "control-plane-lost") {
			return true, ""
		}
		if decision.Is[decision.Task](s) {
			only := strings.HasPrefix(textOf(s), "only ")
			if skip && exempt && !only { // the condition ends where the next one begins
				continue
			}
			exempt = only
			if (only || textOf(s) == "if that does not help") && w.String() != before {
				return false, ""
			}
			for _, i := range w.named(textOf(s)) {
				old := w.restoredAnswers() && !slices.Contains(w.restored, i) && w.leftOut() <= len(w.fates)/2 // otherwise the others serve the old data anyway
				if old && w.has(i, "off") && strings.Contains(textOf(s), "power on ") {
					return false, fmt.Sprintf("cp%d is powered on with its old data", i+1)
				}
			}
			if skip = only && !w.anyGone(textOf(s)); !skip {
				w.note(textOf(s))
			}
			if starts(textOf(s)) {
				skip = w.anyGone(textOf(s))
			}
			continue
		}
		if decision.Is[decision.Shell](s) {
			w.asked = i
		}
		if skip {
			continue
		}
		if s.IsFix() && !decision.Is[decision.RemoveMember](s) {
			if !w.fix(i, s.Do) {
				rest = append(topologytest.List(s.Otherwise), rest...)
			}
			continue
		}
		switch s.Do.(type) {
		case decision.Status, decision.Wait:
			w.wait()
			if w.String() != before {
				return false, ""
			}
		case decision.Check:
			w.general = append(w.general, "checked")
			return false, ""
		case decision.Ask:
			for i := range w.fates {
				w.cure(i, "not asked", "without a pod")
			}
			return false, ""
		case decision.Login: // the output of ssh shows the cause, and the user fixes it
			w.cure(i, "without a login", "behind a firewall")
		case decision.LeaveOut:
			if w.serves(-1, true) {
				return false, "a cluster that serves is to be restored"
			}
			w.restore()
			return len(w.restored) == 0, ""
		case decision.Recover: // it replaces the data of a node, and starts its kubelet
			for _, s := range decision.All(c.Decision().Steps) {
				if rejoin, is := s.Do.(decision.Rejoin); is && rejoin.StartsKubelet {
					w.renew(w.machine(s.On))
				}
			}
		case decision.Rejoin, decision.GiveUp:
			switch {
			case w.member(i) && w.has(i, sound()...):
				return false, "the data of " + s.On + " are intact, and it is to rejoin"
			case w.has(i, "reset", "reinstalled", "without a manifest"):
				return false, "rejoin is refused without a manifest: " + s.On
			case w.has(i, "no kubelet"):
				return false, "rejoin is refused without a kubelet: " + s.On
			case !w.serves(i, true) && !w.serves(i, false):
				return false, "there is nothing that could be joined by " + s.On
			case w.takesPart(i) && !w.has(i, "differs", "holds other data"):
				return false, s.On + " serves, and is to rejoin"
			}
			w.renew(i)
		case decision.RemoveMember:
			if w.takesPart(i) && !w.serves(i, false) {
				return false, s.On + " is taken away before others can serve"
			}
			w.cure(i, "a learner")
			w.restored = slices.DeleteFunc(w.restored, func(j int) bool { return j == i })
			w.fates[i] = append(w.fates[i], "removed")
		case decision.Etcdctl:
			if strings.HasPrefix(textOf(s), "alarm disarm") {
				w.fix(i, decision.Disarm{})
			}
			if textOf(s) == "defrag" && i >= 0 {
				w.cure(i, "mostly free")
			}
		case decision.Plan:
			if w.serves(-1, true) {
				return false, "a cluster that serves is to be restored"
			}
			if why := w.refused(c); why != "" {
				return false, "plan is refused: " + why
			}
			if err := plan(t, w.input(t), c, s); err != nil {
				return false, "plan is refused: " + err.Error()
			}
			if slices.ContainsFunc(sound(), w.left) && w.quorumIsIntact() {
				return false, "a cluster is to be restored whose members are intact"
			}
			w.restore()
			return len(w.restored) == 0, ""
		case decision.Elsewhere, decision.Shell:
			saves := slices.ContainsFunc(all, decision.Is[decision.Save])
			if saves && strings.HasPrefix(textOf(s), stopsEtcd) {
				w.cure(i, "hangs", "no kubelet")
				w.fates[i] = append(w.fates[i], "stopped", "no kubelet")
			} else if w.command(i, textOf(s)) {
				return true, ""
			}
		case decision.Rebuild: // the user has the snapshot
			if w.serves(-1, true) {
				return false, "a cluster that serves is to be made again"
			}
			return true, ""
		case decision.Save:
			if from := c.Verdict.Salvage; from != nil && s.On == "" {
				if j := w.machine(from.From); w.waits(j) || w.has(j, "hangs") {
					return false, "save fails: the etcd of " + from.From + " has locked its data, and does not answer"
				}
			}
		case decision.Salvage:
		default:
			return false, "nobody knows how to " + s.Do.Traits().Name
		}
	}
	only := !slices.ContainsFunc(all, func(s decision.Step) bool { return !decision.Is[decision.Save](s) })
	decides := slices.ContainsFunc(c.Findings, func(f topology.Finding) bool {
		return slices.Contains([]topology.Kind{topology.NodeUnhealthy, topology.KubernetesOther, topology.MembersForgot}, f.Kind)
	})
	return only && (decides || !strings.Contains(c.Verdict.Message, "Manual action required")), ""
}

// fix simulates a fix of recover on a machine, and reports whether it has changed anything.
func (w *world) fix(i int, fix decision.Action) bool {
	before := w.String()
	switch fix {
	case decision.StartKubelet{}:
		w.command(i, "systemctl start kubelet")
	case decision.RestartKubelet{}, decision.StartEtcd{}:
		w.command(i, "systemctl restart kubelet")
	case decision.StopEtcd{}:
		w.command(i, stopsEtcd)
	case decision.RestoreManifest{Component: "etcd"}:
		if w.cure(i, "without a manifest") {
			w.cure(i, "stopped")
		}
	case decision.MarkControlPlane{}, decision.MarkControlPlane{Taint: true}:
		w.cure(i, "without a Node")
	case decision.Restart{Component: "etcd"}:
		w.cure(i, "hangs")
	case decision.Disarm{}:
		for j := range w.fates {
			w.cure(j, "full", "differs")
		}
	}
	return w.String() != before
}

// stopsEtcd is the beginning of the command that stops a static pod of etcd.
const stopsEtcd = "systemctl stop kubelet; grep -lsF "

// refused returns why a machine that answers and is not left out cannot be restored, or "".
func (w *world) refused(c *topology.ControlPlane) string {
	for _, n := range c.Nodes {
		i := w.machine(n.Name)
		out := n.Excluded || n.Report == nil || slices.ContainsFunc(c.Findings, func(f topology.Finding) bool { return f.Node == n.Name && f.Blocks })
		switch {
		case i < 0 || out:
		case w.has(i, "reset", "without a manifest"):
			return n.Name + " has no manifest of etcd"
		}
	}
	return ""
}

// machine returns the number of the machine with this name or address.
func (w *world) machine(name string) int {
	i := int(name[len(name)-1] - '1')
	if i < 0 || i >= len(w.fates) {
		return -1
	}
	return i
}

func (w *world) anyGone(text string) bool {
	if strings.Contains(text, "with their disks") { // the disks of all these machines
		return !slices.ContainsFunc(w.named(text), func(i int) bool { return !w.has(i, "gone") })
	}
	return slices.ContainsFunc(w.named(text), func(i int) bool { return w.has(i, "gone") }) || strings.HasPrefix(text, "only for nodes that are gone") && w.left("gone")
}

func (w *world) left(fate string) bool {
	for i := range w.fates {
		if w.has(i, fate) {
			return true
		}
	}
	return false
}

// named returns the machines whose names are in the text.
func (w *world) named(text string) (all []int) {
	for i := range w.fates {
		if strings.Contains(text, fmt.Sprintf("cp%d", i+1)) || strings.Contains(text, fmt.Sprintf("10.0.0.%d", i+1)) || strings.Contains(text, fmt.Sprintf("192.168.0.%d", i+1)) {
			all = append(all, i)
		}
	}
	return all
}

// starts reports whether the machines in a note start. If the note provides for a start against its advice, that happens.
func starts(note string) bool {
	return strings.Contains(note, "power on ") || strings.Contains(note, " starts anyway")
}

// note executes a step that has no command.
func (w *world) note(text string) {
	for _, i := range w.named(text) {
		switch {
		case starts(text):
			w.cure(i, "behind a firewall") // the user sees that the machine is on, and why it does not answer
			if w.cure(i, "off") {
				w.cure(i, "no kubelet", "stopped")
				w.fates[i] = append(w.fates[i], "rebooted")
			}
		case strings.Contains(text, "power off"):
			w.command(i, "poweroff")
		}
	}
	for fix, fate := range map[string]string{
		"raise or remove the memory limit": "out of memory",
		"go back to etcd 3.7":              "with an older etcd",
		"stop that program":                "beside nginx",
		"fix the kubelet's error":          "with a crashing kubelet",
	} {
		if strings.HasPrefix(text, fix) {
			w.cure(w.asked, fate)
		}
	}
	if strings.HasPrefix(text, "move etcd.yaml back") {
		if w.cure(w.asked, "without a manifest") {
			w.cure(w.asked, "stopped")
		}
	}
}

// wait simulates a few minutes.
func (w *world) wait() {
	for i := range w.fates {
		w.cure(i, "about to begin", "edited", "not ready")
	}
}

// renew gives a machine new data.
func (w *world) renew(i int) {
	w.fates[i] = slices.DeleteFunc(w.fates[i], func(f string) bool {
		return !slices.Contains([]string{"without a Node", "mostly free", "disk full"}, f)
	})
	if w.restored != nil && !slices.Contains(w.restored, i) {
		w.restored = append(w.restored, i)
	}
}

// restore creates a new cluster of all machines that answer.
func (w *world) restore() {
	w.restored = []int{}
	for i := range w.fates {
		if !w.has(i, "off", "gone", "not asked", "without a pod", "without a login", "behind a firewall", "reinstalled", "reset", "deleted") {
			w.renew(i)
			w.restored = append(w.restored, i)
		}
	}
	slices.Sort(w.restored)
	w.restored = slices.Compact(w.restored)
}

// command simulates a command on a machine. It returns true if only the user can continue.
func (w *world) command(i int, text string) (person bool) {
	switch {
	case strings.Contains(text, "kubectl delete node"):
		for _, j := range w.named(text) {
			if w.cure(j, "gone") {
				w.fates[j] = []string{"deleted"}
			}
		}
	case strings.HasPrefix(text, "kubeadm certs check-expiration"):
		return true
	case strings.HasPrefix(text, "kubeadm certs renew"):
		w.cure(i, "expired")
	case strings.HasPrefix(text, "kubeadm join"):
		w.renew(i)
	case strings.HasPrefix(text, "mount "):
		w.cure(i, "not mounted")
	case text == "systemctl unmask kubelet":
		w.cure(i, "with a masked kubelet")
	case text == "systemctl start kubelet":
		if w.cure(i, "no kubelet", "configured elsewhere") && !w.has(i, "disk full", "without a manifest") && w.cure(i, "stopped") {
			w.fates[i] = append(w.fates[i], "rebooted")
		}
	case text == "systemctl restart kubelet":
		w.cure(i, "overlooked", "edited")
		if alone := !slices.ContainsFunc(w.fates, func(some []string) bool { return len(some) == 0 }); alone { // at startup, etcd compares its data only with running members
			w.cure(i, "refuses")
		}
	case strings.HasPrefix(text, stopsEtcd): // its data differs from the other members
		for j := range w.fates {
			w.cure(j, "refuses")
		}
		w.fates[i] = append(w.fates[i], "refuses", "no kubelet")
	case text == "poweroff":
		w.fates[i] = append(w.fates[i], "off")
	case strings.HasPrefix(text, "tail -n 30"), strings.HasPrefix(text, "journalctl"):
		w.cure(i, "crashes", "hangs", "stopped") // the user reads the cause in the log, and fixes it
	case strings.HasPrefix(text, "du "):
		w.cure(i, "disk full", "stopped")
	case strings.HasPrefix(text, "ls -la"):
		w.cure(i, "without a manifest")
	}
	return false
}
