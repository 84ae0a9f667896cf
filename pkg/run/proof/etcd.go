package proof

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// next is the hint for problems of members. status considers all members, because the right step for
// one member depends on the others.
func (e *evaluation) next() string {
	return "see what to do: " + hint.Plugin("status").For(e.scope.Hints)
}

// members checks that all members return the same list, without learners and members that were never
// started. After a restore, it compares them with the plan.
func (e *evaluation) members(f *finding) {
	e.forced(f)
	answering := e.answering(f)
	if len(answering) == 0 {
		return
	}

	list := answering[0].Etcd
	if i := slices.IndexFunc(answering, func(n Facts) bool { return n.Etcd.MembersError == "" }); i >= 0 {
		list = answering[i].Etcd
	}

	for _, n := range answering {
		switch {
		case n.Etcd.MembersError != "":
			f.doubt("%s: %s", n.Node, n.Etcd.MembersError)
		case n.Etcd.ClusterID != list.ClusterID:
			f.fail("%s is in cluster %s, but %s in %s", n.Node, n.Etcd.ClusterID, answering[0].Node, list.ClusterID)
			f.next = e.next()
		case !slices.Equal(idsOf(n.Etcd.Members), idsOf(list.Members)):
			f.fail("%s lists %s, but %s lists %s", n.Node, wordsOf(n.Etcd.Members), answering[0].Node, wordsOf(list.Members))
		}
	}

	for _, m := range list.Members {
		switch {
		case m.Name == "" || len(m.Clients) == 0: // a member publishes its client URLs when it starts
			f.fail("member %s (%s) has not started", cmp.Or(m.Name, m.ID), strings.Join(m.Peers, ","))
		case m.Learner:
			f.fail("member %s is a learner, which has no vote", m.Name)
		default:
			continue
		}
		f.next = cmp.Or(f.next, e.next())
	}

	e.planned(f, list)
	f.see("%s of cluster %s", wordsOf(list.Members), list.ClusterID)
}

// forced checks that the members survive the next start of each etcd. The only node of a cluster has none to remove.
func (e *evaluation) forced(f *finding) {
	for _, n := range e.etcds {
		switch {
		case !n.ForceNewCluster:
		case len(n.Etcd.Members) == 1 && len(e.etcds)+len(e.silent) == 1:
			f.note("%s: %v", n.Node, safety.ErrForced)
		default:
			f.fail("%s: %v", n.Node, safety.ErrForced)
			f.next = e.next()
		}
	}
}

// planned compares the members with those of the restore, which created the cluster with exactly these
// members. Additional members joined later, with rejoin or kubeadm, and missing members were removed
// later. A missing member is only a fault if its node answers, and is not excluded.
func (e *evaluation) planned(f *finding, list Etcd) {
	if e.run == nil {
		return
	}
	if list.ClusterID != e.run.ClusterID {
		f.fail("cluster %s is serving, but the restore was to create %s", list.ClusterID, e.run.ClusterID)
		return
	}

	there := map[string]bool{}
	for _, m := range list.Members {
		there[m.Name] = true
	}
	for name, id := range e.run.Members {
		answers := slices.ContainsFunc(e.facts, func(n Facts) bool { return n.Node == name })
		if !there[name] && answers {
			f.fail("member %s (%s) in the plan is missing", name, id)
			f.next = cmp.Or(f.next, e.next())
		}
	}
}

func idsOf(members []Member) []string {
	var ids []string
	for _, m := range members {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return ids
}

func wordsOf(members []Member) string {
	var words []string
	for _, m := range members {
		words = append(words, fmt.Sprintf("%s (%s)", cmp.Or(m.Name, "?"), m.ID))
	}
	slices.Sort(words)
	return strings.Join(words, ", ")
}

// leader checks that every etcd answers, and that all have the same leader.
func (e *evaluation) leader(f *finding) {
	var leader string
	var term uint64
	for _, n := range e.etcds {
		switch {
		case n.Etcd.Error != "" && n.Etcd.Reason != reason.NoAnswer:
			f.doubt("%s: %s", n.Node, n.Etcd.Error)
			f.next = e.next()
		case n.Etcd.Error != "":
			f.fail("%s: %s", n.Node, n.Etcd.Error)
			f.next = e.next()
		case n.Etcd.Leader == "":
			f.fail("%s has no leader", n.Node)
		case leader != "" && n.Etcd.Leader != leader:
			f.fail("%s follows %s in term %d, another node follows %s in term %d", n.Node, n.Etcd.Leader, n.Etcd.Term, leader, term)
		default:
			leader = n.Etcd.Leader
			term = n.Etcd.Term
		}
	}
	if leader != "" {
		f.see("%s in term %d, for all %d", e.nameOf(leader), term, len(e.etcds))
	}

	// A member without a node would otherwise not be noticed.
	for _, n := range e.etcds {
		for _, m := range n.Etcd.Members {
			if m.Name != "" && !e.isAsked(m.ID) {
				f.doubt("member %s was not queried", m.Name)
				f.next = cmp.Or(f.next, "add its node as well")
			}
		}
		if len(n.Etcd.Members) > 0 {
			return
		}
	}
}

func (e *evaluation) isAsked(member string) bool {
	return slices.ContainsFunc(e.etcds, func(n Facts) bool {
		return n.Etcd.MemberID == member || slices.ContainsFunc(n.Hashes, func(h Hash) bool { return h.Member == member && h.Error == "" })
	})
}

func (e *evaluation) nameOf(member string) string {
	for _, n := range e.etcds {
		for _, m := range n.Etcd.Members {
			if m.ID == member && m.Name != "" {
				return m.Name
			}
		}
	}
	return member
}

// hashes checks that all members have the same keys. Hashes of one revision also differ if one member
// was compacted in the meantime: such hashes cannot be compared.
func (e *evaluation) hashes(f *finding) {
	if e.scope.Quick {
		f.notRun = "it delays writes"
		return
	}

	var all []Hash
	for _, n := range e.etcds {
		all = append(all, n.Hashes...)
	}

	var first *Hash
	asked := map[string]bool{}
	for i, h := range all {
		name := e.nameOf(h.Member)
		asked[h.Member] = true
		switch {
		case h.Error != "":
			f.doubt("%s: %s", name, h.Error)
		case first == nil:
			first = &all[i]
		case h.Revision != first.Revision || h.CompactRevision != first.CompactRevision:
			f.doubt("%s was hashed from revision %d to %d, %s from %d to %d", name, h.CompactRevision, h.Revision,
				e.nameOf(first.Member), first.CompactRevision, first.Revision)
			f.next = "try again"
		case h.Hash != first.Hash:
			f.fail("%s has %08x at revision %d, but %s has %08x", name, h.Hash, h.Revision, e.nameOf(first.Member), first.Hash)
			f.next = e.next()
		}
	}

	for _, n := range e.etcds {
		for _, m := range n.Etcd.Members {
			if !asked[m.ID] && len(all) > 0 {
				asked[m.ID] = true
				f.doubt("%s was not queried", cmp.Or(m.Name, m.ID))
			}
		}
	}

	if first != nil {
		f.see("%08x at revision %d on %d of %d members", first.Hash, first.Revision, len(asked), len(asked))
	}
}

// revision checks that no revision is used twice: all new revisions are higher than those of the old
// cluster (I5).
func (e *evaluation) revision(f *finding) {
	if !revision.Clears(e.run.Revision, e.run.Highest) {
		f.fail("the restore began at %d, but the old cluster had reached %d", e.run.Revision, e.run.Highest)
	}

	for _, n := range e.answering(f) {
		if n.Etcd.Revision < e.run.Revision {
			f.fail("etcd of %s is at %d, below %d", n.Node, n.Etcd.Revision, e.run.Revision)
			f.next = e.otherData()
			continue
		}
		f.see("%s at %d", n.Node, n.Etcd.Revision)
	}

	for _, n := range e.serving() {
		switch {
		case n.API.RevisionError != "":
			f.doubt("%s: %s", n.Node, n.API.RevisionError)
		case !revision.Clears(n.API.Revision, e.run.Highest):
			f.fail("the API server of %s is at %d", n.Node, n.API.Revision)
		}
	}

	f.see("the restore began at %d, the old cluster had reached %d", e.run.Revision, e.run.Highest)
}

// compacted checks that clients with old revisions receive an error, after which they list all objects
// again.
func (e *evaluation) compacted(f *finding) {
	for _, n := range e.answering(f) {
		switch {
		case n.Run == nil: // it does not know the old revision
		case n.Etcd.CompactedError != "":
			f.doubt("%s: %s", n.Node, n.Etcd.CompactedError)
		case !n.Etcd.Compacted:
			f.fail("etcd of %s still serves revision %d", n.Node, e.run.Highest)
		default:
			f.see("etcd of %s refuses revision %d", n.Node, n.Run.Highest)
		}
	}

	for _, n := range e.serving() {
		switch {
		case n.Run == nil:
		case n.API.Expired || n.API.ExpiredError == "":
		case n.API.ExpiredReason != reason.NotCompacted && n.API.ExpiredReason != reason.RevisionNotOld:
			f.doubt("%s: %s", n.Node, n.API.ExpiredError)
		default:
			f.fail("%s: %s", n.Node, n.API.ExpiredError)
			f.next = "restart every client of the API server, controllers and kubelets first"
			if slices.ContainsFunc(e.facts, func(n Facts) bool { return n.Etcd.Error == "" && n.Etcd.Revision < e.run.Revision }) {
				f.next = e.otherData()
			}
		}
	}
}

// otherData is the hint if etcd's revision is lower than that of the restore.
func (e *evaluation) otherData() string {
	return "find out which data etcd uses: " + hint.Plugin("status").For(e.scope.Hints)
}
