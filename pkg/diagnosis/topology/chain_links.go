package topology

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
)

// staleURL is the kind of finding for a URL without an etcd, in the flags of an API server that reaches all members anyway, or
// in kubeadm-config.
const staleURL Kind = "stale-etcd-url"

// backend is one etcd cluster of an API server: the URLs in --etcd-servers, or those for one resource in its overrides.
type backend []symptom.Link

// backends returns the backends of the node's API server, in the order of its flags. A link also counts as working if it has
// only failed at the first attempt, because its etcd may have been starting.
func (r *Report) backends() (all []backend) {
	for _, link := range r.APIServer.Links {
		if slices.ContainsFunc(r.APIServer.Tried, func(again symptom.Link) bool { return again.URL == link.URL && again.Error == "" }) {
			link.Error = ""
		}
		if len(all) == 0 || all[len(all)-1][0].Resource != link.Resource {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], link)
	}
	return all
}

func (b backend) isMain() bool { return b[0].Resource == "" }

func (b backend) flag() string {
	if b.isMain() {
		return "etcd-servers"
	}
	return "etcd-servers-overrides"
}

func (b backend) working() backend {
	return slices.DeleteFunc(slices.Clone(b), func(link symptom.Link) bool { return link.Error != "" })
}

func (b backend) urls() (urls []string) {
	for _, link := range b {
		urls = append(urls, link.URL)
	}
	return urls
}

// clause describes broken links, with the error of the first.
func (b backend) clause() string {
	etcd := "etcd"
	if !b.isMain() {
		etcd = "the etcd for " + strings.TrimPrefix(b[0].Resource, "/")
	}
	return fmt.Sprintf("the API server cannot use %s at %s in its --%s: %s", etcd, notation.List(b.urls()), b.flag(), b[0].Error)
}

// lacksEtcd reports whether the API server can use none of the URLs of a backend.
func (r *Report) lacksEtcd() bool {
	return slices.ContainsFunc(r.backends(), func(b backend) bool { return len(b.working()) == 0 })
}

// unusableBackends returns what the node alone knows about the backends that its API server cannot use.
func (r *Report) unusableBackends() (all []problem) {
	for _, b := range r.backends() {
		if len(b.working()) == 0 && !r.hasBadServerCertificate() {
			steps := r.program(nodesetup.APIServerComponent).edit("correct --" + b.flag() + ", or start etcd at these URLs")
			all = append(all, problem{message: b.clause(), steps: steps, alone: true})
		}
	}
	return all
}

// unusableSentences returns a sentence for each error with which API servers cannot use any URL of a backend.
func (c *ControlPlane) unusableSentences() []string {
	broken := slices.DeleteFunc(c.apiServers(), func(n *Node) bool { return n.Report == nil || len(n.Report.unusableBackends()) == 0 })
	return onEach(broken, func(r *Report) string { return r.unusableBackends()[0].message })
}

// listener is an etcd that is configured on a node.
type listener struct {
	node               *Node
	listen, advertised []string
	runs               bool // and no known problem keeps it from answering
}

// listeners returns the etcds that could serve a backend. complete is false if one of them does not run, or may be missing.
func (c *ControlPlane) listeners(b backend) (all []listener, complete bool) {
	complete = true
	for _, n := range c.withClients() {
		switch r := n.Report; {
		case n.Excluded:
		case r == nil:
			complete = complete && n.Member == nil
		case b.isMain() && n.Member != nil:
			all = append(all, listener{n, r.Etcd.ListenClientURLs, r.Etcd.ClientURLs, n.State == Serving && !r.Health.hasSlowDisk()})
		case b[0].Resource == "/events" && r.Events != nil:
			all = append(all, listener{n, r.Events.ListenClientURLs, r.Events.ClientURLs, r.eventsServe()})
		}
	}
	return all, complete && len(all) > 0 && !slices.ContainsFunc(all, func(l listener) bool { return !l.runs })
}

// serves reports whether the etcd is configured to listen at a URL that the node client uses.
func (l listener) serves(client *Node, raw string) bool {
	u, err := url.Parse(raw)
	if err != nil {
		return false
	}

	local := notation.IsLoopback(u.Hostname())
	address, notAddress := netip.ParseAddr(u.Hostname())
	if local && l.node != client || !local && !l.node.hasHost(u.Hostname()) {
		return false
	}
	return slices.ContainsFunc(l.listen, func(raw string) bool {
		own, err := url.Parse(raw)
		if err != nil || own.Scheme != u.Scheme || own.Port() != u.Port() {
			return false
		}
		bound, _ := netip.ParseAddr(own.Hostname()) // invalid for localhost
		return bound.IsUnspecified() || bound == address || local == notation.IsLoopback(own.Hostname()) && (local || notAddress != nil)
	})
}

// hasHost reports whether the node is known to have an address or a name.
func (n *Node) hasHost(host string) bool {
	if n.Member != nil && address(n.Member) == host {
		return true
	}
	return n.Host == host || n.Name == host || slices.Contains(n.hosts(), host)
}

// breakage sorts the broken links of a backend by their cause. It omits those whose etcd is known to be down.
type breakage struct {
	blocked backend // an etcd runs there
	wrong   backend // no etcd is configured there
	foreign backend // an etcd of another cluster answers there
	unknown backend
}

// leadsElsewhere reports whether the etcd of a link is known not to be a member.
func (c *ControlPlane) leadsElsewhere(link symptom.Link) bool {
	return link.ClusterID != "" && c.ClusterID != "" && link.ClusterID != c.ClusterID
}

func (c *ControlPlane) breakageOf(n *Node, b backend) (found breakage) {
	listeners, complete := c.listeners(b)
	usable := len(b.working()) > 0
	for _, link := range b {
		at := slices.IndexFunc(listeners, func(l listener) bool { return l.serves(n, link.URL) })
		excluded := slices.ContainsFunc(c.withClients(), func(o *Node) bool { return o.Excluded && o.hasHost(notation.HostOf(link.URL)) })
		switch {
		case link.Error == "" && b.isMain() && c.leadsElsewhere(link):
			link.Error = "it belongs to cluster " + link.ClusterID + ", but these members to " + c.ClusterID
			found.foreign = append(found.foreign, link)
		case link.Error == "", link.TLS && n.Report.hasBadServerCertificate(), excluded && usable:
		case at >= 0 && listeners[at].runs, link.TLS && !complete:
			found.blocked = append(found.blocked, link)
		case complete:
			found.wrong = append(found.wrong, link)
		case at < 0 && (!usable || !b.isMain()): // otherwise it may be another name of a member that is down
			found.unknown = append(found.unknown, link)
		}
	}
	return found
}

// followsLinks reports whether the links of a node's API server can be the first broken ones. Otherwise, its own member or
// the quorum has to come back first.
func (c *ControlPlane) followsLinks(n *Node) bool {
	if n.Report == nil || n.Excluded || !c.quorate() || c.inRun(n) {
		return false
	}
	return n.isClient() || n.State == Serving
}

// brokenLinks returns the problems of the URLs that the API server of a node cannot use, although a quorum serves.
func (c *ControlPlane) brokenLinks(n *Node) (all []problem) {
	if !c.followsLinks(n) {
		return nil
	}

	all = c.silentEvents(n.Report)
	server := n.Report.program(nodesetup.APIServerComponent)
	for _, b := range n.Report.backends() {
		found := c.breakageOf(n, b)
		if len(found.blocked) > 0 {
			all = append(all, server.blocked(found.blocked))
		}
		if len(found.foreign) > 0 { // only the user knows which cluster has the right data
			steps := server.edit("correct --etcd-servers, or name the hosts of that etcd in --ssh")
			all = append(all, problem{message: found.foreign.clause(), steps: steps, link: true})
		}
		if len(found.unknown) > 0 {
			steps := server.edit("start etcd at that URL, or correct --" + b.flag())
			all = append(all, problem{message: found.unknown.clause(), steps: steps, link: true})
		}

		switch {
		case len(found.wrong) == 0:
		case len(c.candidates(n, b)) > 0:
			all = append(all, c.wrongURLs(n, b, found.wrong))
		default:
			c.add(Finding{Kind: staleURL, Node: n.Name, Message: n.Name + ": " + found.wrong.clause(), Resolve: "no member listens there: remove it from that flag"})
		}
	}
	return all
}

// blocked returns the problem of links whose etcd runs.
func (p program) blocked(b backend) problem {
	found := problem{message: b.clause(), link: true}
	if b[0].TLS {
		found.steps = p.edit("give --etcd-cafile, --etcd-certfile and --etcd-keyfile files of etcd's CA, and etcd a certificate for that address")
		return found
	}
	found.message += "; that etcd is running"
	found.steps = []step{task("check the firewalls and the network between " + p.Hostname + " and " + b[0].URL + ", and the log of that etcd, then")}
	return found
}

// candidates returns the URLs that a backend of a node could use instead of its wrong ones. It returns none if the backend
// already reaches each etcd. An API server with one URL gets the etcd on its own node, as kubeadm configures it.
func (c *ControlPlane) candidates(n *Node, b backend) (urls []string) {
	listeners, _ := c.listeners(b)
	if len(b.working()) >= len(listeners) {
		return nil
	}
	for _, l := range listeners {
		if l.node == n && len(b) == 1 && len(l.advertised) > 0 {
			remote := func(url string) bool { return !notation.IsLoopbackURL(url) }
			return append(slices.DeleteFunc(slices.Clone(l.listen), remote), l.advertised...)[:1]
		}
		if len(l.advertised) > 0 {
			urls = append(urls, l.advertised[0])
		}
	}
	return urls
}

// wrongURLs returns the problem of URLs at which no etcd is configured. It has an action if the node has proven other URLs.
func (c *ControlPlane) wrongURLs(n *Node, b, wrong backend) problem {
	r := n.Report
	candidates := c.candidates(n, b)
	message := wrong.clause() + "; etcd listens at " + notation.List(candidates)

	proven := c.provenURLs(r, b, candidates)
	if len(proven) == 0 && wrong[0].TLS { // the URL may be another name of a member
		return r.program(nodesetup.APIServerComponent).blocked(wrong)
	}
	if len(proven) == 0 {
		steps := r.program(nodesetup.APIServerComponent).edit("correct --" + b.flag() + ", if that etcd belongs to this cluster")
		return problem{message: message, steps: steps, link: true}
	}

	kept := slices.DeleteFunc(b.urls(), func(url string) bool { return slices.Contains(wrong.urls(), url) })
	flag := decision.SetFlag{Component: nodesetup.APIServerComponent, Name: b.flag(), Value: r.flagWith(b, append(kept, proven...))}
	return brokenLink(message, do(flag))
}

// provenURLs returns the candidates that have accepted the certificates of a node's API server, and whose members it does not
// use yet. For --etcd-servers, they must have the data of this node's cluster. For events, they must be one other cluster.
func (c *ControlPlane) provenURLs(r *Report, b backend, candidates []string) (urls []string) {
	working := b.working()
	cluster := c.ClusterID
	if !b.isMain() {
		cluster = ""
		for _, link := range working {
			cluster = link.ClusterID
		}
	}

	for _, link := range r.APIServer.Tried {
		if link.Error != "" || link.ClusterID == "" || !slices.Contains(candidates, link.URL) {
			continue
		}
		cluster = cmp.Or(cluster, link.ClusterID)
		if link.ClusterID != cluster || link.OwnData != b.isMain() {
			return nil
		}
		if !slices.ContainsFunc(working, func(used symptom.Link) bool { return used.MemberID == link.MemberID }) {
			urls = append(urls, link.URL)
		}
	}
	return urls
}

// flagWith returns the value of a backend's flag, with other URLs for that backend.
func (r *Report) flagWith(changed backend, urls []string) string {
	if changed.isMain() {
		return strings.Join(urls, ",")
	}

	var overrides []string
	for _, b := range slices.DeleteFunc(r.backends(), backend.isMain) {
		list := b.urls()
		if b[0].Resource == changed[0].Resource {
			list = urls
		}
		overrides = append(overrides, b[0].Resource+"#"+strings.Join(list, ";"))
	}
	return strings.Join(overrides, ",")
}

// Untried returns the URLs that a node has to test before the decision is final: those that could replace wrong ones in the flags
// of its API server, and those that have failed although their etcd runs.
func (c *ControlPlane) Untried(n *Node) (urls []string) {
	if !c.followsLinks(n) {
		return nil
	}
	for _, b := range n.Report.backends() {
		found := c.breakageOf(n, b)
		urls = append(urls, found.blocked.urls()...)
		if len(found.wrong) > 0 {
			urls = append(urls, c.candidates(n, b)...)
		}
	}
	return urls
}

// IsCutOff reports whether the node's etcd runs, and cannot connect to enough voters for a quorum. Its errors only follow from that.
func (r *Report) IsCutOff() bool {
	var voters, reached int
	for _, m := range r.Data.Members {
		if !m.Learner {
			voters++
			reached += oneIf(!r.cannotReach(&m))
		}
	}
	return voters > 0 && reached < safety.Majority(voters)
}

// cannotReach reports whether the node has failed to connect to the peer URL of a member.
func (r *Report) cannotReach(m *Member) bool {
	return slices.ContainsFunc(r.failure().UnreachedPeers, func(link symptom.Link) bool { return slices.Contains(m.PeerURLs, link.URL) })
}

// cutOffFrom returns the running voters, if they cannot reach any of some nodes, and these do not answer this machine either.
// Nodes that were not asked only count if they are too few for a quorum.
func (c *ControlPlane) cutOffFrom(hidden []*Node) []*Node {
	running := c.votersIn(Serving, NoLeader, Hanging, NoAnswer)
	for _, n := range running {
		mayBeUp := func(peer *Node) bool {
			silent := peer.State == Unreached || peer.State == NotAsked && len(hidden) < c.Verdict.Quorum
			return !silent || peer.Member == nil || !n.Report.cannotReach(peer.Member)
		}
		if !n.Report.IsCutOff() || slices.ContainsFunc(hidden, mayBeUp) {
			return nil
		}
	}
	return running
}

// blockedPeers returns a sentence for each member that cannot connect to a peer whose etcd is running.
func (c *ControlPlane) blockedPeers() (sentences []string) {
	for _, n := range c.keptIn(NoLeader, Hanging) {
		for _, link := range n.Report.failure().UnreachedPeers {
			peers := slices.DeleteFunc(c.keptIn(Serving, NoLeader, Hanging), func(peer *Node) bool {
				return !slices.Contains(peer.Member.PeerURLs, link.URL) || peer.Report.lastError() != ""
			})
			if len(peers) > 0 {
				sentences = append(sentences, fmt.Sprintf("%s cannot connect to the running etcd on %s: %s.", n.Name, peers[0].Name, link.Error))
				break
			}
		}
	}
	return sentences
}

// beginWithNetwork puts blocked connections between the members before the rest of a decision that is for the user.
func (c *ControlPlane) beginWithNetwork(d decision.Decision) decision.Decision {
	sentences := c.blockedPeers()
	if len(sentences) == 0 || d.Waits() || d.State == StateHealthy || !d.Only(decision.Is[decision.ShowLog], decision.Is[decision.Wait], decision.Is[decision.Status]) {
		return d
	}

	d.Advice = saying(append(sentences, c.unlessDamaged("The data is not affected, and a restore does not help."))...)
	d.Add(task("open these ports in the firewalls of the nodes and between them, or correct --listen-peer-urls, then"))
	d.Add(lookAgain())
	return d
}

// beginWithServers puts the causes of the API servers before a decision about a member, whose repair would not end the outage.
func (c *ControlPlane) beginWithServers(d decision.Decision) decision.Decision {
	aboutMember := d.State == StateDegraded && c.Verdict.Serving < c.Verdict.Voters && !d.Divergent && c.full() == nil
	if !aboutMember || !c.noAPIServer() {
		return d
	}

	linkOf := map[*Report]string{}
	var nodes []*Node
	for _, f := range c.Findings {
		if n := c.Node(f.Node); f.link != "" && c.followsLinks(n) && linkOf[n.Report] == "" {
			linkOf[n.Report] = strings.TrimSuffix(f.link, ".")
			nodes = append(nodes, n)
		}
	}
	if len(nodes) == 0 {
		return d
	}

	causes := onEach(nodes, func(r *Report) string { return linkOf[r] })
	d.Reasons = slices.Concat(causes, []string{"No API server is ready."}, d.Reasons)
	d.State = StateDown
	return d
}
