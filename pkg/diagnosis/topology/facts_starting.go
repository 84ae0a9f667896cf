package topology

import (
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// beforePods is the maximum time from the start of a kubelet to its first pod. The kubelet first asks
// the API server for its Node object. That takes a minute if the API server is running and waits for
// the etcd that this kubelet has to start. If there is no pod after this time, the kubelet has overlooked the
// manifest.
const beforePods = 2 * time.Minute

// unmade returns how long the kubelet has had time to create a container of etcd. ok is false if the
// container exists, or if that is not known.
func (r *Report) unmade() (waiting time.Duration, ok bool) {
	c := r.component("etcd")
	since := r.Kubelet.Started
	unknown := r.Runtime.Error != "" || r.Etcd.Error != "" || since == nil
	if unknown || !r.Etcd.Runner().ByKubelet() {
		return 0, false
	}
	if made := c.Container != nil && !c.outdated() && !c.Container.endedBefore(*since); made {
		return 0, false
	}
	if c.Changed != nil && c.Changed.After(*since) {
		since = c.Changed
	}
	return r.Time.Sub(*since), true
}

// endedBefore reports whether the container ended before a point in time.
func (k *Container) endedBefore(then time.Time) bool {
	return k.State == string(cri.Exited) && k.Finished != nil && k.Finished.Before(then)
}

// beginning reports whether the kubelet is about to start etcd.
func (r *Report) beginning() bool {
	waiting, ok := r.unmade()
	return ok && waiting <= beforePods
}

// overlooked reports whether the kubelet had enough time and did not create a container for etcd's
// manifest. This happens if the manifest is removed and restored while the old container is still
// ending.
func (r *Report) overlooked() bool {
	waiting, ok := r.unmade()
	return ok && waiting > beforePods
}

// Booting reports whether a kubelet has just started, and nothing but time seems to be missing on all nodes.
func (c *ControlPlane) Booting() bool {
	booting := false
	for _, n := range c.withClients() {
		r := n.Report
		switch {
		case n.Excluded:
		case r == nil:
			return false
		case r.Health.Serves && len(r.componentsDown()) == 0:
		case n.State == Damaged, n.State == NoData, !r.booting():
			return false
		default:
			booting = true
		}
	}
	return booting
}

// booting reports whether the kubelet or etcd has just started, and nothing is known that keeps it from starting the control plane.
func (r *Report) booting() bool {
	if !r.startedWithin(r.Kubelet.Started, beforePods) && !r.etcdJustCameBack() {
		return false
	}
	if r.whyNoPods().needsFix() || r.whyEtcdFails().needsFix() || r.failure().Etcd.IsStopped() {
		return false
	}
	return r.lastError() == "" && r.PortHolder == "" && len(r.old()) == 0 && !slices.ContainsFunc(r.Manifests.Components, r.lacksManifest)
}

// reconnectTime is how long an API server may need to notice that its etcd is back.
const reconnectTime = time.Minute

// etcdJustCameBack reports whether etcd serves, and an API server that is not ready may still be reconnecting to it.
func (r *Report) etcdJustCameBack() bool {
	k, known := r.container("etcd").Get()
	return known && r.Health.Serves && r.APIServer.Unready() && r.startedWithin(k.Started, reconnectTime)
}

// startedWithin reports whether a start is known, and at most this long ago.
func (r *Report) startedWithin(started *time.Time, age time.Duration) bool {
	return started != nil && r.Time.Sub(*started) <= age
}
