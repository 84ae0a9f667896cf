package main

import (
	"fmt"
	"slices"
	"strings"
)

// row is a state of the cluster, and a way out of it.
type row struct {
	state
	side   string
	repair func(c *cluster) // is measured
}

// sidePeer is another tool, which the user provides.
const sidePeer = "peer"

func (r row) name() string { return r.state.name + "/" + r.side }

// state describes the cluster before a measurement.
type state struct {
	name     string
	cause    func(c *cluster) // nil: the cluster is healthy
	end      func(c *cluster) // makes the cluster healthy after the measurement; nil: the repair does that
	bytes    int64            // size of the database; 0: that of a new cluster
	rejoins  bool             // the repair is no restore
	readOnly bool             // the measurement ends with the commands, which change nothing
	restore  bool             // the repair needs a snapshot from before

	outdatedList bool // see listMembers
}

// rows returns all measurements in their order. Those with the large database are last, because it does not shrink.
func rows(nodes int, largeBytes int64) []row {
	healthy := state{name: "healthy", restore: true}
	large := state{name: "large", restore: true, bytes: largeBytes}
	if nodes == 1 {
		return []row{{healthy, "node", restoreOnNode}, {healthy, "script", script("rewind")}, {large, "node", restoreOnNode}, {large, "script", script("rewind")}}
	}
	quorum := state{name: "quorum", cause: loseQuorum, outdatedList: true}
	quorum500 := state{name: "quorum-500", cause: loseQuorum, outdatedList: true, bytes: 500e6}
	data := state{name: "data", cause: loseAllData, restore: true}
	data500 := state{name: "data-500", cause: loseAllData, restore: true, bytes: 500e6}
	member := state{name: "member", cause: loseMember, rejoins: true}
	fromSurvivor := "recover --yes --accept unproven"
	fromBackup := "recover snap.db --yes --accept backup,divergent" // the API server writes to the empty cluster
	fresh := state{name: "status-first", readOnly: true, cause: func(c *cluster) { c.work.Must(c.t, append([]string{pluginName, "cleanup"}, c.work.SSH()...)...) }}
	status := state{name: "status", readOnly: true}
	hangs := state{name: "status-hangs", readOnly: true, cause: signalEtcd("-STOP"), end: signalEtcd("-CONT")}
	afterRun := state{name: "status-after-run", readOnly: true, restore: true, cause: func(c *cluster) { c.work.Must(c.t, pluginName, "restore", "snap.db", "--yes") }}
	off := state{
		name: "status-off", readOnly: true,
		cause: func(c *cluster) { c.nodes[2].PowerOff(c.t) }, end: func(c *cluster) { c.nodes[2].PowerOn(c.t) },
	}
	gone := state{name: "status-gone", readOnly: true, cause: func(c *cluster) { off.cause(c); c.awaitUnknown(c.nodes[2]) }, end: off.end}
	// Helper pods need a quorum. They do not start on a node that has lost its member, either, because the kubelet of
	// kubeadm uses the API server of its own node.
	return []row{
		{member, "ssh", overSSH("recover --yes")},
		{member, "script", script("replace")},
		{member, "script-apiserver", script("replace", "apiserver")},
		{data, "ssh", overSSH(fromBackup)},
		{data, "script", script("restore")},
		{quorum, "ssh", overSSH(fromSurvivor)},
		{quorum, "script", script("salvage")},
		{quorum, "guide", script("guide")},
		{quorum, sidePeer, runPeer},
		{fresh, "ssh", overSSH("status")}, // copies the program
		{status, "ssh", overSSH("status")},
		{status, "pods", throughPods("status")},
		{hangs, "ssh", overSSH("status")},
		{hangs, "pods", throughPods("status")},
		{off, "ssh", overSSH("status")},
		{off, "pods", throughPods("status")},
		{gone, "pods", throughPods("status")},
		{healthy, "ssh", overSSH("status", "restore snap.db --yes")},
		{healthy, "pods", throughPods("status", "restore snap.db --yes")},
		{healthy, "script", script("rewind")},
		{afterRun, "pods", throughPods("status")},
		{quorum500, "ssh", overSSH(fromSurvivor)},
		{quorum500, "script", script("salvage")},
		{quorum500, "link", overLink(fromSurvivor)},
		{data500, "ssh", overSSH(fromBackup)},
		{data500, "script", script("restore")},
		{large, "ssh", overSSH("status", "restore snap.db --yes")},
		{large, "script", script("rewind")},
		{large, "pods", throughPods("status", "restore snap.db --yes")},
	}
}

// signalEtcd sends a signal to the etcd of the third node.
func signalEtcd(signal string) func(*cluster) {
	return func(c *cluster) { c.nodes[2].Must(c.t, "pkill", signal, "-x", "etcd") }
}

// selectRows returns the rows that two comma-separated lists select, in groups with the same state. An empty list selects all.
func selectRows(all []row, states, sides string) (groups [][]row, err error) {
	for name := range strings.SplitSeq(states+","+sides, ",") {
		known := slices.ContainsFunc(all, func(r row) bool { return r.state.name == name || r.side == name })
		if name != "" && !known {
			return nil, fmt.Errorf("there is no row or side %q with this number of -nodes", name)
		}
	}
	selects := func(list, name string) bool { return list == "" || slices.Contains(strings.Split(list, ","), name) }
	for _, r := range all {
		switch n := len(groups); {
		case !selects(states, r.state.name), !selects(sides, r.side):
		case n > 0 && groups[n-1][0].state.name == r.state.name:
			groups[n-1] = append(groups[n-1], r)
		default:
			groups = append(groups, []row{r})
		}
	}
	return groups, nil
}
