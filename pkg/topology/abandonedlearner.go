package topology

import (
	"fmt"
	"time"
)

// joinTime is longer than the time from the start of etcd to its vote during kubeadm join. After it, kubeadm join is
// not assumed to be running.
const joinTime = 5 * time.Minute

// abandonedLearners returns the learners that will not be promoted any more, for example after an interrupted
// kubeadm join. etcd allows only one learner, so no other node can join before it is removed or
// promoted.
func (c *ControlPlane) abandonedLearners() (nodes []*Node) {
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Member == nil || !n.Member.Learner || n.Excluded || c.inRun(n) {
			continue
		}
		if n.Report != nil {
			etcd, known := n.Report.container("etcd").Get()
			justStarted := known && etcd.Started != nil && n.Report.Time.Sub(*etcd.Started) < joinTime
			if n.Report.container("etcd").IsUnknown() || justStarted {
				continue // it may be joining now
			}
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// clearLearners adds the steps after which another node can join, and returns a description.
func (c *ControlPlane) clearLearners() (text string) {
	for _, n := range c.abandonedLearners() {
		text += fmt.Sprintf(" %s is a learner that was never promoted, and no other node can join before that is fixed.", n.Name)
		switch {
		case c.hidden(n):
			text += c.findOut([]*Node{n})
		case n.Report != nil && n.Report.Etcd.Error == "":
			c.rejoin(n)
			text += " Add it again with rejoin."
		default:
			c.step(DoNote, "", "unless "+n.Name+" is just joining")
			c.step(DoRemove, n.Name, n.Member.ID)
			if c.onOwnHost(n) {
				text += " Remove it."
			} else {
				text += " Remove it, then join it with kubeadm."
			}
		}
	}
	return text
}
