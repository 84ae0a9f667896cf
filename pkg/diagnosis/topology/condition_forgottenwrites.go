package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
)

// outage is the maximum time between the starts of members that were off during the same outage. Members that started
// further apart did not lose their disks together.
const outage = 10 * time.Minute

// findForgotten finds members that are a majority and started with empty disks during one outage. The
// writes that only these members had acknowledged are lost, and etcd does not report it.
func (c *ControlPlane) findForgotten() {
	forgot := slices.DeleteFunc(c.votersIn(Serving, NoLeader, Hanging, Stopped), func(n *Node) bool { return !n.Report.Data.Forgotten || n.Report.Data.Began == nil })
	slices.SortFunc(forgot, func(a, b *Node) int { return a.Report.Data.Began.Compare(*b.Report.Data.Began) })

	quorum := c.Verdict.Quorum

	for i := range len(forgot) - quorum + 1 {
		first := forgot[i].Report.Data.Began
		last := forgot[i+quorum-1].Report.Data.Began
		if last.Sub(*first) > outage {
			continue
		}

		c.add(Finding{
			Kind:    MembersForgot,
			Message: fmt.Sprintf("%s started on empty disks at %s, and are a majority: if they were members before, writes that only they had acknowledged are lost", list(forgot[i:]), c.clock(*first)),
			Resolve: "compare the cluster with a snapshot or an archive from before that: diff SNAPSHOT --live",
		})
		return
	}
}

// rememberFirst returns advice to bring back the missing members first. It applies if a quorum without
// them would consist of members that have lost data.
func (c *ControlPlane) rememberFirst(running int, stopped, away []*Node) string {
	stopped = slices.Clone(stopped)
	forgot := take(&stopped, func(n *Node) bool { return n.Report.Data.Forgotten })
	if len(forgot) == 0 || len(away) == 0 || running+len(stopped) >= c.Verdict.Quorum {
		return ""
	}
	return fmt.Sprintf("bring %s back first: %s started without the data that %s had, and may lack the last writes",
		list(away), list(forgot), english.PluralWord(len(forgot), "it", "they"))
}
