package topology

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
)

// firstRevision is the revision of an etcd that has never stored a key.
const firstRevision = 1

// blank reports whether an etcd does not serve, and has only the files that it creates when it finds no data. It may
// be running, and wait for the other members.
func (r *Report) blank() bool {
	d := &r.Data
	intact := d.DatabaseError == "" || d.ConsistentIndex == 0   // etcd creates its database before its log
	serves := r.Health.Serves || d.InUse && len(d.Members) == 1 // the only member does not wait, even if it could not be asked
	inspected := d.Error == "" && !d.Unread
	return !serves && inspected && intact && r.Revision() == firstRevision
}

// lostData reports whether a node is blank, and no member serves that could send it the data.
func (c *ControlPlane) lostData(n *Node) bool {
	return n.Report.blank() && !slices.ContainsFunc(c.Nodes, func(o Node) bool { return o.Report != nil && o.Report.Health.Serves && !o.Report.emptied() })
}

// blankClause names the members that have started without their data. It returns nothing if there are none.
func (c *ControlPlane) blankClause() []string {
	blank := slices.DeleteFunc(c.votersIn(NoData), func(n *Node) bool { return !n.Report.blank() })
	if len(blank) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("etcd on %s has started without its data, and contains no keys", english.List(names(blank)))}
}
