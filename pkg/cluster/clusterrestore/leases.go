package clusterrestore

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
)

// A new controller manager or scheduler waits 15 s for the lease in the snapshot to expire, because its holder may be
// running. The nodes remove these leases after the commit point if they have received journal.Release. This file decides
// whether and when they receive it.

// leaseDuration returns how long a controller manager or a scheduler may act after it has renewed its lease. It is at
// least the default, because an unknown host may have that.
func leaseDuration(plane *topology.ControlPlane) time.Duration {
	longest := nodesetup.DefaultLeaseDuration
	for _, n := range plane.Nodes {
		if n.Report == nil {
			continue
		}
		for _, e := range n.Report.Setup.OrDefault().Elections {
			longest = max(longest, e.Duration())
		}
	}
	return longest
}

// leaseRelease returns the release for this plan. It is empty if a controller may keep running.
func (p *Plan) leaseRelease(ctx context.Context) leaseRelease {
	plane := p.Request.Plane
	if plane == nil {
		return leaseRelease{}
	}

	r := leaseRelease{to: p.controllerHosts(), after: p.clientHosts()}
	switch {
	case p.knowsAllHosts(plane):
	case len(p.Decision.Old) == 0 && len(p.clientHosts()) == 0:
		// No member has data, so a host that has joined after the snapshot would be unknown. Its controllers cannot have
		// renewed their leases since the outage began, because the old cluster has no quorum.
		r.notBefore = surveyEnd(plane).Add(leaseDuration(plane) - outageAge(plane))
	default:
		return leaseRelease{}
	}

	if !p.stopsKnownControllers(ctx) {
		return leaseRelease{}
	}
	return r
}

// outageAge returns for how long all nodes had been without the cluster's data when they answered the survey, at least. A node
// proves that with the age of the empty database that its etcd has created, by its own clock.
func outageAge(plane *topology.ControlPlane) time.Duration {
	var ages []time.Duration
	for _, n := range plane.Nodes {
		r := n.Report
		if r == nil || r.Data.Created == nil || !r.StartedEmpty() {
			return 0
		}
		ages = append(ages, r.Time.Sub(*r.Data.Created)-time.Second) // both times are truncated to seconds
	}
	if len(ages) == 0 {
		return 0
	}
	return max(0, slices.Min(ages))
}

// surveyEnd returns a time at which all nodes had answered the survey. It has a reading of the monotonic clock.
func surveyEnd(plane *topology.ControlPlane) time.Time {
	now := time.Now()
	if plane.Time.IsZero() {
		return now
	}
	age := now.Sub(plane.Time) - time.Second // Time is truncated to seconds
	return now.Add(-max(age, 0))
}

// stopsKnownControllers reports whether the plan stops the controller manager and the scheduler on every host in the survey
// and in the snapshot. It returns false if that is not known.
func (p *Plan) stopsKnownControllers(ctx context.Context) bool {
	if len(p.Excluded) > 0 || len(p.Decision.LeftOut()) > 0 {
		return false
	}
	for _, name := range nodesetup.Controllers() {
		if p.mayMiss(name) {
			return false
		}
	}

	var words []string
	for _, n := range p.Request.Plane.Nodes {
		if n.Report == nil {
			return false
		}
		words = append(append(words, n.Name, n.Host, n.Report.Hostname, n.Report.Etcd.Name), n.Report.Etcd.PeerURLs...)
	}

	inSnapshot, err := p.Request.Source.machines(ctx)
	return err == nil && len(contents.MachinesLeft(inSnapshot, words)) == 0
}

// mayMiss reports whether a node with an API server lacks a controller, which may then be started in a way that the run
// does not stop. If no node has a scheduler, that does not matter, because a node only removes the leases of its own
// controllers.
func (p *Plan) mayMiss(controller string) bool {
	var present, missing bool
	for _, part := range p.Nodes {
		present = present || part.Runs(controller)
		missing = missing || part.Runs(nodesetup.APIServerComponent) && !part.Runs(controller)
	}
	return missing && (present || !nodesetup.IsOptional(controller))
}

// knowsAllHosts reports whether a current source lists the hosts of the control plane. A snapshot lacks those that have
// joined after it.
func (p *Plan) knowsAllHosts(plane *topology.ControlPlane) bool {
	if k := plane.Kubernetes; k != nil && !k.Unproven {
		return true
	}
	if len(p.Decision.Old) == 0 { // no member has data
		return false
	}
	if len(p.clientHosts()) == 0 { // with stacked etcd, each host is a member
		return true
	}
	lost, known := p.Decision.Lost()
	return known && lost == 0
}

// controllerHosts returns the names of the nodes that run a controller manager or a scheduler.
func (p *Plan) controllerHosts() []string {
	return slices.DeleteFunc(p.Names(), func(name string) bool {
		part := p.Nodes[name]
		return !slices.ContainsFunc(nodesetup.Controllers(), part.Runs)
	})
}

// clientHosts returns the controllerHosts without an etcd. The members commit without waiting for them.
func (p *Plan) clientHosts() []string { return slices.DeleteFunc(p.controllerHosts(), p.hasEtcd) }

// leaseRelease is a pending journal.Release.
type leaseRelease struct {
	to    []string // nodes that get the signal; nil if there is none to send
	after []string // nodes that must first prove that their controllers have stopped

	notBefore time.Time // when the leases of unknown hosts have expired; zero if all hosts are known
}

// releaseTimeout limits the delivery of journal.Release. A node that does not get it keeps the leases.
const releaseTimeout = 5 * time.Second

// dueRelease returns the nodes that get journal.Release now, and forgets them. The signal is due as soon as a commit
// implies that all controllers have stopped. Members prove that to each other before they commit (I6), so that it is
// due from the start if there are no other hosts.
func (d *driver) dueRelease() (names []string) {
	if time.Now().Before(d.release.notBefore) {
		return nil
	}
	for _, name := range d.release.after {
		if s := d.Status[name]; s.GoingBack || slices.Index(Phases(), s.Phase) <= slices.Index(Phases(), "stop") {
			return nil
		}
	}
	names = d.release.to
	d.release.to = nil
	return names
}

// tellRelease sends journal.Release to these nodes.
func (d *driver) tellRelease(ctx context.Context, names []string) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	each(names, func(name string) error { return nodeapi.On(d.nodes[name]).Tell(ctx, d.run, journal.Release) })
}
