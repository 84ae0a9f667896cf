package topology

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// If etcd gets older data while an API server keeps running, that server keeps the newer objects in its cache, and so do its
// clients. Only a restart removes them.

func (r *Report) staleCache() []problem {
	if r.APIServer.Stale == "" {
		return nil
	}
	return []problem{{message: "the API server serves outdated objects: " + r.APIServer.Stale, steps: byRecover()}}
}

func (c *ControlPlane) staleServers() []*Node {
	return c.reporting(func(r *Report) bool { return r.APIServer.Stale != "" })
}

// restartStale returns the advice that empties the caches. The API servers come first, because a client
// could fill its cache from any of them.
func (c *ControlPlane) restartStale() (a advice) {
	stale := c.staleServers()
	for _, n := range stale {
		a.On(decision.Restart{Component: nodesetup.APIServerComponent}, n.Name)
	}
	for _, n := range c.reporting(func(r *Report) bool { return r.Role.HasAPIServer() }) {
		for _, name := range nodesetup.Controllers() {
			if n.Report.mayRun(name) {
				a.On(decision.Restart{Component: name}, n.Name)
			}
		}
		if !n.Report.Bare() {
			a.On(decision.RestartKubelet{}, n.Name)
		}
	}
	a.Steps[0].Afterwards = "restart the kubelets of all other nodes, and the pods that watch the API"
	a.Add(lookAgain())
	a.Sayf("The API server on %s has a cache of data that etcd no longer has, as after a manual restore: restart it and its clients.", list(stale))
	return a
}

// cacheUnknown returns a sentence about the API servers whose cache could not be compared with etcd, or "".
func (c *ControlPlane) cacheUnknown() string {
	nodes := c.reporting(func(r *Report) bool { return r.APIServer.StaleError != "" })
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf(" It is not known whether the cache of the API server on %s matches etcd: %s.", list(nodes), nodes[0].Report.APIServer.StaleError)
}
