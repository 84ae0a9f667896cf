package main

import (
	"regexp"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// row is a state of the cluster, and a way out of it.
type row struct {
	state
	way    string
	repair func(c *cluster) // is measured
}

func (r row) name() string { return r.state.name + "/" + r.way }

// state describes the cluster before a measurement.
type state struct {
	name    string
	cause   func(c *cluster) // nil: the cluster is healthy
	end     func(c *cluster) // makes the cluster healthy after the measurement; nil: the repair does that
	bytes   int64            // are written to the database before
	rejoins bool             // the repair is no restore
	noPod   bool             // the measurement ends with the commands, which change nothing
	restore bool             // the repair needs a snapshot from before
}

// rows returns all measurements in their order. Those with the large database are last, because it does not shrink.
func rows(nodes int, largeBytes int64) []row {
	healthy := state{name: "healthy", restore: true}
	large := state{name: "large", restore: true, bytes: largeBytes}
	if nodes == 1 {
		return []row{{healthy, "node", restoreOnNode}, {healthy, "hand", restoreByHand}, {large, "node", restoreOnNode}, {large, "hand", restoreByHand}}
	}
	quorum := state{name: "quorum", cause: func(c *cluster) { c.loseData(c.nodes[1:]...) }}
	quorum500 := state{name: "quorum-500", cause: quorum.cause, bytes: 400e6} // the file has a quarter more
	fresh := state{name: "status-first", noPod: true, cause: func(c *cluster) { c.work.Must(c.t, append([]string{pluginName, "cleanup"}, c.work.SSH()...)...) }}
	data := state{name: "data", restore: true, cause: func(c *cluster) { c.loseData(c.nodes...) }}
	member := state{name: "member", rejoins: true, cause: func(c *cluster) { c.loseData(c.nodes[2]) }}
	status := state{name: "status", noPod: true}
	hangs := state{name: "status-hangs", noPod: true, cause: signalEtcd("-STOP"), end: signalEtcd("-CONT")}
	afterRun := state{name: "status-after-run", noPod: true, restore: true, cause: func(c *cluster) { c.work.Must(c.t, pluginName, "run", "snap.db", "--yes") }}
	off := state{
		name: "status-off", noPod: true,
		cause: func(c *cluster) { c.nodes[2].PowerOff(c.t) }, end: func(c *cluster) { c.nodes[2].PowerOn(c.t) },
	}
	gone := state{name: "status-gone", noPod: true, cause: func(c *cluster) { off.cause(c); c.awaitUnknown(c.nodes[2]) }, end: off.end}
	// Helper pods need a quorum. They do not start on a node that has lost its member, either, because the kubelet of
	// kubeadm uses the API server of its own node.
	return []row{
		{quorum, "ssh", overSSH("recover --yes --accept unproven")},
		{quorum, "hand", salvageByHand},
		{fresh, "ssh", overSSH("status")}, // copies the program
		{status, "ssh", overSSH("status")},
		{status, "pods", throughPods("status")},
		{hangs, "ssh", overSSH("status")},
		{hangs, "pods", throughPods("status")},
		{off, "ssh", overSSH("status")},
		{off, "pods", throughPods("status")},
		{gone, "pods", throughPods("status")},
		{healthy, "ssh", overSSH("status", "run snap.db --yes")},
		{healthy, "pods", throughPods("status", "run snap.db --yes")},
		{afterRun, "pods", throughPods("status")},
		{member, "ssh", overSSH("recover --yes")},
		{member, "hand", replaceByHand},
		{data, "ssh", overSSH("recover snap.db --yes --accept backup")},
		{data, "hand", restoreByHand},
		{healthy, "hand", restoreByHand},
		{quorum500, "ssh", overSSH("recover --yes --accept unproven")},
		{quorum500, "link", overLink("recover --yes --accept unproven")},
		{large, "ssh", overSSH("status", "run snap.db --yes")},
		{large, "hand", restoreByHand},
		{large, "pods", throughPods("status", "run snap.db --yes")},
	}
}

// loseData destroys the data of these members, and waits until the API servers that use them are not ready. Without a
// quorum, that is all of them.
func (c *cluster) loseData(nodes ...*lab.Node) {
	for _, n := range nodes {
		n.SpoilData(c.t)
	}
	if len(nodes) > 1 {
		c.awaitUnready(0)
	}
}

// signalEtcd sends a signal to the etcd of the third node.
func signalEtcd(signal string) func(*cluster) {
	return func(c *cluster) { c.nodes[2].Must(c.t, "pkill", signal, "-x", "etcd") }
}

// byState returns the selected rows in groups with the same state. The rows of a group are measured in turn.
func byState(all []row, only *regexp.Regexp) (groups [][]row) {
	for _, r := range all {
		switch n := len(groups); {
		case !only.MatchString(r.name()):
		case n > 0 && groups[n-1][0].state.name == r.state.name:
			groups[n-1] = append(groups[n-1], r)
		default:
			groups = append(groups, []row{r})
		}
	}
	return groups
}
