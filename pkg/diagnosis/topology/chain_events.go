package topology

import (
	"regexp"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// damagedData matches the errors of an etcd that is unlikely to start with its data.
var damagedData = regexp.MustCompile(`(?i)panic|corrupt|invalid database|crc mismatch`)

// eventsServe reports whether nothing shows that the node's etcd for events does not serve.
func (r *Report) eventsServe() bool {
	link := r.Events.Link
	return link.Error == "" && (link.ClusterID != "" || r.mayRun(nodesetup.EventsComponent))
}

// eventsRun reports whether the node's etcd for events runs, and not only between two crashes.
func (r *Report) eventsRun() bool {
	if r.eventsServe() || r.Events.Link.ClusterID != "" {
		return true
	}
	p := r.program(nodesetup.EventsComponent)
	return p.isRunning() && r.Events.Container.LastWords == "" && !p.facts().Unit.IsRestarting()
}

// eventsDown returns the problem of an etcd for events that does not run. A start without its data could begin a second cluster.
func (r *Report) eventsDown() []problem {
	if r.Events == nil || !r.Root {
		return nil
	}

	p := r.program(nodesetup.EventsComponent)
	switch why := p.whyDown(); {
	case r.Events.Link.Learner:
		return p.replaceEvents("the member of the etcd for events has no vote, because it has not finished joining")
	case r.eventsRun(), why == p.whyNoPods():
		return nil
	case why.needsFix() && why != crashing: // a new member would fail in the same way
		return []problem{p.problem(why)}
	case !r.Events.HasData:
		return p.replaceEvents("the etcd for events has no data, and " + p.clause(why))
	case why == crashing && slices.ContainsFunc([]*regexp.Regexp{damagedData, misfit, rejection}, p.endsWith):
		return p.replaceEvents("the etcd for events cannot continue with its data, and " + p.clause(why))
	case why == crashing && p.crashesWithoutLog(): // the old files are kept, so an attempt loses nothing
		return p.replaceEvents(p.clause(why))
	default:
		return []problem{p.problem(why)}
	}
}

// crashesWithoutLog reports whether a component has ended several times, and no log shows why.
func (p program) crashesWithoutLog() bool {
	k := p.component(p.name).Container
	return k != nil && k.Restarts > 1 && k.LastWords == "" && len(p.facts().Errors) == 0
}

func (p program) endsWith(pattern *regexp.Regexp) bool { return pattern.MatchString(p.ending()) }

// replaceEvents returns a problem that a new member ends.
func (p program) replaceEvents(message string) []problem {
	const anew = "fix the error in its log, and start its other members; if they have lost their data, too, stop all members of the etcd " +
		"for events, move their data away, and start them with --initial-cluster-state=new, which discards the events"
	return []problem{brokenLink(message, try(decision.ReplaceEvents{}, fixThen(p.logs(p.name), anew)...))}
}

// silentEvents returns the problem of an etcd for events that runs and does not serve, unless it may wait for a member that is down.
func (c *ControlPlane) silentEvents(r *Report) []problem {
	if r.Events == nil || r.eventsServe() || !r.eventsRun() || r.Events.Link.Learner || r.Health.hasSlowDisk() {
		return nil
	}
	isDown := func(n *Node) bool { return !n.Excluded && n.Report != nil && len(n.Report.eventsDown()) > 0 }
	if c.Verdict.Serving < c.Verdict.Voters || slices.ContainsFunc(c.withClients(), isDown) {
		return nil
	}

	p := r.program(nodesetup.EventsComponent)
	found := problem{message: "the etcd for events is running, but does not serve: " + r.Events.Link.Error, link: true}
	found.steps = fixThen(r.logs(p.name), "open its peer port if it cannot reach its other members", p.retry()...)
	if p.hasJustStarted() {
		found.steps = []step{watch()}
	}
	return []problem{found}
}
