package topology

// otherCAAdvice explains why a running etcd refuses valid certificates, and what to do.
const otherCAAdvice = "etcd only reads its CA certificate at its start. If that was replaced, restart etcd and the API servers: " +
	"the quorum may be lost until most members have restarted."

// otherCANote is the condition for the restart.
const otherCANote = "only when all hosts have the new CA certificate, and certificates that it has signed"

// restartForCA returns the advice for nodes whose etcd trusts another CA than the one on their disks. It restarts the API servers
// of the nodes without etcd, too, because they also keep the old CA.
func (c *ControlPlane) restartForCA(nodes []*Node) (a advice) {
	if len(nodes) == 0 {
		return a
	}
	a.Sayf("etcd on %s is running, but refuses the valid certificates on its disk. %s", list(nodes), otherCAAdvice)

	for _, n := range c.withClients() {
		if n.isClient() && !n.Report.Health.Serves {
			nodes = append(nodes, n)
		}
	}
	var restarts advice
	for _, n := range nodes {
		restarts.Append(forNode(n.Name, n.Report.restart()...))
	}
	restarts.Add(lookAgain())
	a.OnlyIf(otherCANote, restarts)
	return a
}
