package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// progress is the state of one run on all nodes.
type progress struct {
	last             Run
	working, stopped []string // nodes
	damaged          []Run

	committed, goingBack bool
	staging              bool // no node has stopped its etcd yet
}

// lastRun returns the progress of the last unfinished run.
func (c *ControlPlane) lastRun() progress {
	p := progress{staging: true}
	p.last = slices.MaxFunc(c.Runs, func(a, b Run) int { return strings.Compare(a.Name, b.Name) })
	for _, r := range c.Runs {
		if r.ID() != p.last.ID() {
			continue
		}

		if r.Busy {
			p.working = append(p.working, r.Node)
		} else {
			p.stopped = append(p.stopped, r.Node)
		}
		if r.State == runDamaged {
			p.damaged = append(p.damaged, r)
		}

		p.committed = p.committed || r.Committed
		p.goingBack = p.goingBack || r.State == runGoingBack
		p.staging = p.staging && strings.HasPrefix(r.Step, "stage/")
	}
	return p
}

func (p progress) title() string { return p.last.noun() + " " + p.last.ID() }

// sentence says where the run is.
func (p progress) sentence() string {
	at := ""
	if p.last.Step != "" {
		at = fmt.Sprintf(", at step %q", p.last.Step)
	}
	if len(p.stopped) == 0 {
		return fmt.Sprintf("%s is in progress on %s%s.", p.title(), notation.List(p.working), at)
	}

	if len(p.working) > 0 {
		at += ", and " + notation.List(p.working) + " " + english.PluralWord(len(p.working), "waits", "wait") + " for " + english.PluralWord(len(p.stopped), "it", "them")
	}
	return fmt.Sprintf("%s stopped on %s%s.", p.title(), notation.List(p.stopped), at)
}

// unfinished applies if there is an unfinished run. The decision is about the last one.
func (c *ControlPlane) unfinished() *decision.Decision {
	if len(c.Runs) == 0 {
		return nil
	}

	p := c.lastRun()
	id := p.last.ID()

	var a advice
	switch {
	case len(p.stopped) == 0:
		a.Then(decision.Resume{Run: id, Working: true}) // it follows the nodes
		a.Say(p.sentence(), "Let it finish.")
		if off := slices.DeleteFunc(c.votersIn(Unreached), c.mustStayOff); len(off) > 0 {
			a.Sayf("If it waits for %s, power %s on, if %s off.", list(off), english.PluralWord(len(off), "it", "them"), english.PluralWord(len(off), "it is", "they are"))
		}
	case len(p.damaged) > 0:
		for _, r := range p.damaged {
			dir := hint.Path(nodesetup.DefaultRuns + "/" + r.Name)
			a.Append(forNode(r.Node, commands("ls -lR "+dir, "mv -n "+dir+" /root/")...))
		}
		a.Sayf("%s on %s cannot be read, so it cannot be resumed. Inspect its directory, and move it away.", p.title(), notation.List(p.stopped))
	case p.committed:
		a.Then(decision.Resume{Run: id})
		a.Say(p.sentence(), "It can no longer be rolled back: finish it.")
	case p.goingBack:
		a.Then(decision.Rollback{Run: id})
		a.Say(p.sentence(), "It was rolling back: finish the rollback.")
	case p.staging: // resume would cancel it, too, because no process makes the other nodes wait
		a.Then(decision.Rollback{Run: id})
		a.Say(p.sentence(), "No data was replaced yet: cancel it, and run it again.")
	default:
		a.Then(decision.Resume{Run: id})
		a.Then(decision.Rollback{Run: id})
		a.Say(p.sentence(), "Finish it, or roll it back.")
	}
	return a.In(StateUnfinished)
}
