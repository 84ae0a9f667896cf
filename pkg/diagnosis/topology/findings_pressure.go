package topology

import "slices"

// underPressure is the kind of finding for a kubelet that evicts pods. It keeps the static pods, so the control plane still works.
// The condition also lasts for five minutes after its cause, which must not keep a repair from being a success.
const underPressure Kind = "node-under-pressure"

// findPressure adds a finding for each shortage that Kubernetes reports for a node.
func (c *ControlPlane) findPressure(n *Node) {
	if c.Kubernetes == nil || n.Excluded {
		return
	}
	at := slices.IndexFunc(c.Kubernetes.Nodes, n.is)
	if at < 0 {
		return
	}

	remedies := map[string]string{
		"DiskPressure":   "free space there, but not in etcd's directory: du -ah /var | sort -h | tail",
		"MemoryPressure": "free memory there: ps -eo rss,pid,comm --sort=-rss | head",
		"PIDPressure":    "end processes there: ps -eo nlwp,pid,comm --sort=-nlwp | head",
	}
	for _, pressure := range c.Kubernetes.Nodes[at].Pressures {
		c.addFor(n, Finding{Kind: underPressure, Message: n.Name + " has " + pressure + ", so its kubelet evicts pods", Resolve: remedies[pressure]})
	}
}

// pressureSentence returns a sentence about the first of these findings, or "".
func (c *ControlPlane) pressureSentence() string {
	if at := slices.IndexFunc(c.Findings, func(f Finding) bool { return f.Kind == underPressure }); at >= 0 {
		return "But " + c.Findings[at].Message + "."
	}
	return ""
}
