package topology

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// members returns the members of the cluster. The first source that has members is used: the user's
// choice, the list of the most recent member, the manifests.
func (c *ControlPlane) members(input string) ([]Member, error) {
	list := c.listed()
	if input == "" {
		return list, nil
	}

	wanted, err := parseMembers(input)
	if err != nil {
		return nil, err
	}

	c.MembersFrom = "--members"
	for i, m := range wanted {
		same := slices.IndexFunc(list, func(l Member) bool { return l.Name == m.Name || schema.SharesURL(l.PeerURLs, m.PeerURLs) })
		if same >= 0 {
			wanted[i].ID, wanted[i].Learner = list[same].ID, list[same].Learner
		}
	}
	return wanted, nil
}

// parseMembers parses NAME=URL,... A member with several URLs has several entries.
func parseMembers(text string) (members []Member, err error) {
	for pair := range strings.SplitSeq(text, ",") {
		name, raw, found := strings.Cut(strings.TrimSpace(pair), "=")
		u, urlErr := url.Parse(raw)
		if !found || name == "" || urlErr != nil || u.Host == "" {
			return nil, hint.New(fmt.Errorf("%w: %q is not a member", ErrChoice, pair), "write NAME=URL,..., with the peer URLs: cp1=https://10.0.0.1:2380")
		}

		if i := slices.IndexFunc(members, func(m Member) bool { return m.Name == name }); i >= 0 {
			members[i].PeerURLs = append(members[i].PeerURLs, raw)
			continue
		}
		members = append(members, Member{Name: name, PeerURLs: []string{raw}})
	}
	return members, nil
}

// listed returns the members of the current cluster.
func (c *ControlPlane) listed() []Member {
	best := c.chooseWitness()
	if best == nil {
		return addMissing(c.fromManifests(), append(c.unaskedPeers(), c.inBackup()...))
	}
	if best.blank() { // its member list comes from its flags, which lack the members that have joined later
		return addMissing(c.fromManifests(), slices.Concat(best.Data.Members, c.inBackup()))
	}
	c.witness = best
	c.ClusterID = best.Data.ClusterID
	c.MembersFrom = "the member list of " + cmp.Or(best.Etcd.Name, best.Hostname)
	return c.correctNames(slices.Clone(best.Data.Members))
}

// inBackup returns the members in the user's backup, if it lists each node that was asked. The other ones may have newer data.
func (c *ControlPlane) inBackup() []Member {
	if c.backup == nil || c.inPods() || len(c.Nodes) == 0 || len(c.reporting(c.backup.lists)) < len(c.Nodes) {
		return nil
	}
	return c.backup.Listed
}

// addMissing returns list plus the other members whose names and addresses it lacks.
func addMissing(list, others []Member) []Member {
	for _, m := range others {
		if !slices.ContainsFunc(list, m.isAt) {
			list = append(list, Member{Name: m.Name, PeerURLs: m.PeerURLs, Learner: m.Learner})
		}
	}
	return list
}

// isAt reports whether a member has the name or an address of another one.
func (m *Member) isAt(other Member) bool {
	return m.name() == other.name() || schema.SharesURL(m.PeerURLs, other.PeerURLs)
}

// nameMembers adds names that are missing in the databases. etcd 3.5.1 to 3.5.19 does not store the
// name of an added member, and kubeadm adds all members except the first.
func (c *ControlPlane) nameMembers() {
	names := map[string]string{} // by peer URL
	if c.Kubernetes != nil {
		for _, p := range c.Kubernetes.Pods {
			names[p.PeerURL] = p.Member
		}
	}
	for _, n := range c.Nodes {
		if n.Report != nil && n.Report.Etcd.Name != "" {
			for _, u := range n.Report.Etcd.PeerURLs {
				names[u] = n.Report.Etcd.Name
			}
		}
	}

	for _, n := range c.Nodes {
		if n.Report == nil {
			continue
		}
		for i := range n.Report.Data.Members {
			m := &n.Report.Data.Members[i]
			for _, u := range m.PeerURLs {
				m.Name = cmp.Or(m.Name, names[u])
			}
		}
	}
}

// fromManifests returns the members that the manifests name. It is used if no node has data.
func (c *ControlPlane) fromManifests() (list []Member) {
	c.MembersFrom = "the manifests"
	for _, n := range c.Nodes {
		if r := n.Report; r != nil && r.Etcd.Name != "" && len(r.Etcd.PeerURLs) > 0 {
			list = append(list, Member{Name: r.Etcd.Name, PeerURLs: r.Etcd.PeerURLs})
		}
	}
	return list
}

// join assigns members to nodes. A member without a node gets a Node of its own.
func (c *ControlPlane) join(list []Member) {
	joined := make([]bool, len(list))
	for _, match := range []func(*Node, Member) bool{byFlags, c.byID, byName, byURL, byHost, c.byAddress, byLogin} {
		for i := range list {
			m := &list[i]
			if joined[i] {
				continue
			}
			for j := range c.Nodes {
				if n := &c.Nodes[j]; n.Member == nil && match(n, *m) {
					n.Member = m
					joined[i] = true
					n.correctURL()
					break
				}
			}
		}
	}
	c.joinByElimination(list, joined)

	apart := c.unlikeKubeadm() != nil // only kubeadm gives a member the name of its node
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.Name = cmp.Or(n.Name, n.Host)
		r := n.Report
		switch {
		case r != nil && apart:
			n.Name = cmp.Or(r.Hostname, n.Host)
		case r != nil:
			n.Name = cmp.Or(r.Etcd.Name, r.Hostname, n.Host)
		}
		unnamed := n.Member != nil && n.Member.Name == "default" && n.Report != nil && n.Report.Data.Assumed // by etcdutl, without --name
		if n.Member != nil && !apart && !unnamed {
			n.Name = n.Member.name()
		}
	}

	for i := range list {
		if m := &list[i]; !joined[i] {
			c.Nodes = append(c.Nodes, Node{Name: m.name(), Member: m})
		}
	}
}

// joinByElimination assigns members to nodes that do not answer, if the login addresses differ from the
// members' addresses. It does so only if as many nodes do not answer as members are missing.
func (c *ControlPlane) joinByElimination(list []Member, joined []bool) {
	silent := c.unmatchedSilentNodes()
	var missing []int
	for i := range list {
		if !joined[i] {
			missing = append(missing, i)
		}
	}

	bare := func(n *Node) bool { return n.bare }
	serves := slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report != nil && n.Report.Health.Serves })
	if !serves && len(silent) != len(missing) { // a node that is off may come back
		silent = slices.DeleteFunc(silent, bare)
	}
	if len(silent) != len(missing) {
		return
	}
	if serves && slices.ContainsFunc(silent, bare) { // a member must not be removed because of a guess
		return
	}

	for k, i := range missing {
		silent[k].Member = &list[i]
		joined[i] = true
	}
}

// unmatchedSilentNodes returns the nodes without a member that do not answer, if the login addresses differ from the
// members' addresses.
func (c *ControlPlane) unmatchedSilentNodes() (nodes []*Node) {
	elsewhere := false
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Report == nil && n.Member == nil && !n.podless {
			nodes = append(nodes, n)
		}

		hosts := n.hosts()
		named := n.Report != nil && n.Host == n.Report.Hostname && n.Report.Etcd.Runner().LikeKubeadm() // the member has the same name
		otherAddress := len(hosts) > 0 && !named && !slices.Contains(hosts, n.Host)
		elsewhere = elsewhere || otherAddress
	}

	if !elsewhere {
		return nil
	}
	return nodes
}

// nameSilent gives nodes that do not answer the names of the nodes that are not ready in Kubernetes, if
// these names are not in use.
func (c *ControlPlane) nameSilent() {
	if c.Kubernetes == nil {
		return
	}

	var rest []string
	for _, kn := range c.Kubernetes.Nodes {
		if !kn.Ready && !c.isKubeClient(kn) && !slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.is(kn) }) {
			rest = append(rest, kn.Name)
		}
	}

	if silent := c.unmatchedSilentNodes(); len(silent) == len(rest) {
		for i, n := range silent {
			n.Name = rest[i]
		}
	}
}

// correctURL replaces the peer URL http://localhost:2380, which a restore by hand stores by default,
// with the URL in the manifest.
func (n *Node) correctURL() {
	if n.Report == nil || len(n.Report.Etcd.PeerURLs) == 0 {
		return
	}
	stored := n.Member.PeerURLs
	flags := n.Report.Etcd.PeerURLs
	unreachable := onLoopback(stored) && !onLoopback(flags)
	if unreachable || slices.Equal(stored, []string{defaultPeerURL}) {
		n.Member.PeerURLs = flags
	}
}

const defaultPeerURL = DefaultPeerURL

func onLoopback(urls []string) bool {
	return len(urls) > 0 && !slices.ContainsFunc(urls, func(u string) bool { return !notation.IsLoopbackURL(u) })
}

// name returns the name of a member, or its host if it was never started.
func (m *Member) name() string {
	if m.Name == "" && len(m.PeerURLs) > 0 {
		return notation.HostOf(m.PeerURLs[0])
	}
	return cmp.Or(m.Name, m.ID)
}

func (c *ControlPlane) byID(n *Node, m Member) bool {
	if n.Report == nil || c.standsApart(n.Report) {
		return false
	}
	return m.ID != "" && n.Report.Data.MemberID == m.ID && n.Report.Data.ClusterID == c.ClusterID
}

// byFlags counts more than the ID in the data, because people copy the data of one member to another.
func byFlags(n *Node, m Member) bool { return byName(n, m) && byURL(n, m) }

func (n *Node) hasFlagsOfMember() bool { return n.Member != nil && byFlags(n, *n.Member) }

func byName(n *Node, m Member) bool {
	return n.Report != nil && m.Name != "" && n.Report.Etcd.Name == m.Name
}

func byURL(n *Node, m Member) bool {
	return n.Report != nil && schema.SharesURL(n.Report.Etcd.PeerURLs, m.PeerURLs)
}

// byHost compares nodes that do not answer or have no manifest.
func byHost(n *Node, m Member) bool {
	if n.Report != nil && n.Report.Etcd.Name != "" {
		return false
	}
	if n.Report != nil && n.Report.Hostname == m.Name {
		return true
	}
	sameName := n.Name != "" && n.Name == m.Name
	if sameName || n.Host == m.Name {
		return true
	}
	return slices.ContainsFunc(m.PeerURLs, func(u string) bool { return notation.HostOf(u) == n.Host })
}

// byAddress compares nodes that do not answer and whose addresses are known from Kubernetes.
func (c *ControlPlane) byAddress(n *Node, m Member) bool {
	return n.Report == nil && c.Kubernetes != nil && slices.ContainsFunc(c.Kubernetes.Nodes, func(kn KubeNode) bool {
		return kn.Name == n.Host && slices.ContainsFunc(m.PeerURLs, func(u string) bool { return slices.Contains(kn.Addresses, notation.HostOf(u)) })
	})
}

// byLogin compares a machine without a control plane, whose only known address is that of the login.
func byLogin(n *Node, m Member) bool {
	isThere := func(u string) bool { return notation.HostOf(u) == n.address }
	return n.bare && n.address != "" && !onLoopback(m.PeerURLs) && slices.ContainsFunc(m.PeerURLs, isThere)
}

// hosts returns the addresses in the node's manifest, or else the addresses of its member.
func (n *Node) hosts() (hosts []string) {
	if n.Report == nil {
		return nil
	}
	urls := slices.Concat(n.Report.Etcd.PeerURLs, n.Report.Etcd.ClientURLs)
	for _, m := range n.Report.Data.Members {
		if len(urls) == 0 && m.ID == n.Report.Data.MemberID {
			urls = m.PeerURLs
		}
	}
	for _, u := range urls {
		hosts = append(hosts, notation.HostOf(u))
	}
	return hosts
}

// addKubeNodes adds the data of Kubernetes to the nodes, and adds the nodes that only Kubernetes knows.
func (c *ControlPlane) addKubeNodes() {
	if c.Kubernetes == nil {
		return
	}

	for _, kn := range c.Kubernetes.Nodes {
		if c.isKubeClient(kn) {
			continue
		}

		i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.is(kn) })
		if i < 0 {
			c.Nodes = append(c.Nodes, Node{Name: kn.Name})
			i = len(c.Nodes) - 1
		}

		if n := &c.Nodes[i]; n.Member == nil && n.Report == nil && n.Name == n.Host {
			n.Name = kn.Name
		}
		ready := kn.Ready
		c.Nodes[i].Ready = &ready
	}

	c.markUnlabeled()
}

// is reports whether this is the given node in Kubernetes.
func (n *Node) is(kn KubeNode) bool {
	byHostname := n.Report != nil && n.Report.Hostname == kn.Name
	if n.Name == kn.Name || n.Host == kn.Name || byHostname {
		return true
	}
	hosts := append(n.hosts(), n.Host)
	if n.Member != nil {
		for _, u := range n.Member.PeerURLs {
			hosts = append(hosts, notation.HostOf(u))
		}
	}
	return slices.ContainsFunc(hosts, func(h string) bool { return h != "" && slices.Contains(kn.Addresses, h) })
}
