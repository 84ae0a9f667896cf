package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// ControlPlane is the combined view of nodes, Kubernetes and etcd.
type ControlPlane struct {
	Time          time.Time   `json:"time"`
	ClusterID     string      `json:"clusterID,omitempty"` // of etcd, in hexadecimal
	MembersFrom   string      `json:"membersFrom"`         // source of the list of members
	Kubernetes    *Kubernetes `json:"kubernetes,omitempty"`
	KubernetesErr string      `json:"kubernetesError,omitempty"`
	Nodes         []Node      `json:"nodes"`              // by name
	Clusters      []Cluster   `json:"clusters,omitempty"` // if several clusters serve, the one to keep first
	Runs          []Run       `json:"unfinishedRuns"`
	Findings      []Finding   `json:"findings"`
	Verdict       Verdict     `json:"verdict"`

	Hashes    []Hash `json:"hashes,omitempty"` // of the members that serve, if their data was compared
	Divergent bool   `json:"-"`                // the verdict is that serving members have different data

	unanswered bool  // no API server answered at the endpoint in the kubeconfig
	refused    bool  // the endpoint refused the connection, and no node has a ready API server
	other      bool  // the API server that answered belongs to another cluster
	noAnswers  error // why no node was asked

	witness *Report // has the member list of the current cluster; nil if no node has
	taken   []takenName

	together    *Split // see Split
	notTogether error  // why no restore can replace the data of several clusters; nil if the findings say it

	hostname  string // see Input.Hostname
	backup    *Snapshot
	committed uint64

	apart   bool   // etcd runs on its own hosts
	clients []Node // run an API server, but no etcd; New adds them to Nodes at the end
	hints   hint.Target

	decided decision.Decision
}

// Node is a node, a member, or a node with its member.
type Node struct {
	Name     string  `json:"name"`             // of the member, or else of the node
	Host     string  `json:"host,omitempty"`   // name in the transport; "" if the node was not asked
	Member   *Member `json:"member,omitempty"` // from the list of members; nil if the node is not a member
	State    State   `json:"state"`
	Excluded bool    `json:"excluded"`
	Ready    *bool   `json:"ready,omitempty"`  // reported by Kubernetes
	Error    string  `json:"error,omitempty"`  // why there is no report
	Report   *Report `json:"report,omitempty"` // sent by the node

	address string // see Answer.Address
	bare    bool   // it answers, and has no files of kubeadm
	podless bool   // it does not start helper pods
	silent  bool   // nothing answers at its address
	remedy  string // fixes Error; "" if no remedy is known
	runs    []Run

	unlabeled *KubeNode // its Node, if that lacks the control-plane label; otherwise nil

	asserted  bool // the user asserts that its data will never run again
	destroyed bool // it is asserted, and excluded
}

// Voter reports whether the node has a vote in the cluster.
func (n *Node) Voter() bool { return n.Member != nil && !n.Member.Learner }

// New combines the input. It returns no error other than ErrChoice.
func New(input Input, choice Choice) (*ControlPlane, error) {
	c := &ControlPlane{hints: input.Hints, Time: input.Time, Runs: []Run{}, Findings: []Finding{}, noAnswers: input.Err}
	c.hostname = input.Hostname
	c.backup = input.Backup
	c.committed = input.Committed

	if k := input.Kubernetes; k != nil && k.Emptied && slices.ContainsFunc(input.Answers, func(a Answer) bool { return a.Report.emptied() }) {
		input.Kubernetes = nil
		input.KubernetesErr = fmt.Errorf("%s no longer knows any of its nodes", k.Server)
	}
	if input.KubernetesErr != nil {
		c.KubernetesErr = input.KubernetesErr.Error()
		c.unanswered = isUnanswered(input.KubernetesErr)
	}

	for _, a := range input.Answers {
		n := Node{Host: a.Host, Report: a.Report, address: a.Address, runs: a.Runs}
		if a.Err != nil {
			n.Error = a.Err.Error()
			n.bare = errors.Is(a.Err, ErrBare)
			n.podless = errors.Is(a.Err, ErrNoPod)
			n.silent = errors.Is(a.Err, ErrSilent)
			n.remedy = hint.Of(a.Err)
		}
		c.Nodes = append(c.Nodes, n)
	}

	c.refused = errors.Is(input.KubernetesErr, syscall.ECONNREFUSED) && len(c.readyServers()) == 0
	c.takeKubernetes(input)
	c.setClientsApart()
	c.markEmptied()

	c.nameMembers()
	list, err := c.members(choice.Members)
	if err != nil {
		return nil, err
	}

	c.nameSilent()
	c.join(list)
	c.addKubeNodes()

	for _, n := range slices.Concat(c.Nodes, c.clients) {
		for _, r := range n.runs {
			r.Node = n.Name
			c.Runs = append(c.Runs, r)
		}
	}
	slices.SortStableFunc(c.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	for i := range c.Nodes {
		c.Nodes[i].State = c.stateOf(&c.Nodes[i])
	}

	if err := c.exclude(choice); err != nil {
		return nil, err
	}
	c.markDestroyed(choice.Destroyed)
	c.excludeWorkers()

	c.takeHashes(input.Hashes)
	c.count()
	c.find(input)
	c.judge(input)
	c.addClients()
	c.guard()
	return c, nil
}

// hasServer reports whether an API server knows any of these nodes by name or address. An API server of
// another cluster may know them, too.
func (c *ControlPlane) hasServer(k *Kubernetes) bool {
	input := false
	for _, n := range slices.Concat(c.Nodes, c.clients) {
		hosts := n.hosts()
		input = input || len(hosts) > 0
		for _, host := range append(hosts, n.Host) { // a node may have no Node object
			if host == notation.HostOf(k.Server) { // all its Node objects may have been deleted
				return true
			}
			if slices.ContainsFunc(k.Nodes, func(kn KubeNode) bool { return slices.Contains(kn.Addresses, host) }) {
				return true
			}
		}
	}
	return !input || k.Outside // the nodes were found through that API server, or have no Node object
}

// Node returns the node with this name, this name in the transport, or this name of its member. It
// returns nil if there is none.
func (c *ControlPlane) Node(name string) *Node {
	for _, is := range []func(*Node) bool{
		func(n *Node) bool {
			isHost := n.Host != "" && n.Host == name
			return n.Name == name || isHost
		},
		func(n *Node) bool { return n.Member != nil && n.Member.Name == name && name != "" },
	} {
		for _, nodes := range [][]Node{c.Nodes, c.clients} {
			if i := slices.IndexFunc(nodes, func(n Node) bool { return is(&n) }); i >= 0 {
				return &nodes[i]
			}
		}
	}
	return nil
}

func (c *ControlPlane) names() (names []string) {
	for _, n := range c.Nodes {
		names = append(names, n.Name)
	}
	return names
}

// State is the state of the member on a node.
type State string

// The states, from good to bad.
const (
	Serving   State = "serves"
	NoLeader  State = "no leader"   // running, but without a quorum
	Hanging   State = "hangs"       // an etcd has locked the data, but does not answer
	NoAnswer  State = "no answer"   // an etcd has locked the data, and could not be asked; the cause may be on our side
	Emptied   State = "emptied"     // it serves, and the data of the cluster was deleted from it
	Stopped   State = "stopped"     // no damage was found in its data
	Damaged   State = "damaged"     // down, and its data cannot be read completely
	Foreign   State = "other data"  // the data belongs to another cluster or a removed member
	NoData    State = "no data"     // it does not serve, and has no data
	NoEtcd    State = "no etcd"     // the node has neither a manifest nor data of etcd
	Unseen    State = "not seen"    // this program is not root on the node
	Unreached State = "unreachable" // nothing answers at its address
	NoReport  State = "no report"   // it could not be asked: the login or this program failed; the state of etcd is unknown
	Bare      State = "reinstalled" // it answers, and has no control plane
	NotAsked  State = "not asked"   // no connection to the node was given

	NotMounted State = "not mounted" // its data may be on a file system that is not mounted
	Unread     State = "unreadable"  // down, and the operating system denies access to its data
)

// stateOf determines the state of a node after the members have been joined.
func (c *ControlPlane) stateOf(n *Node) State {
	r := n.Report
	switch {
	case r == nil && n.Host == "":
		return NotAsked
	case n.bare:
		return Bare
	case r == nil && n.silent:
		return Unreached
	case r == nil:
		return NoReport
	case r.hidden():
		return NotMounted
	case r.emptied():
		return Emptied
	case c.lostData(n):
		return NoData
	case c.foreign(n), c.standsApart(r):
		return Foreign
	case r.Health.Serves:
		return Serving
	case r.etcd().IsKnown():
		return NoLeader
	case r.Data.InUse && r.etcd().IsUnknown() && !r.distrusted():
		return NoAnswer
	case r.Data.InUse:
		return Hanging
	case r.Data.DatabaseError == "" && r.sound():
		return Stopped
	case !r.Root:
		return Unseen
	case r.Data.Unread:
		return Unread
	}

	hasDatabaseOrLog := r.Data.DBSize != 0 || r.onlyDatabaseDamaged()
	switch {
	case r.Data.Error == "" && hasDatabaseOrLog:
		return Damaged
	case r.Etcd.Error != "" && n.Member == nil:
		return NoEtcd
	}
	return NoData
}

// foreign reports whether the data of a node belongs to another cluster or another member.
func (c *ControlPlane) foreign(n *Node) bool {
	d := n.Report.Data
	if d.ClusterID == "" || c.ClusterID == "" {
		return false
	}
	if d.ShortLog && n.Member != nil && slices.ContainsFunc(d.Members, func(m Member) bool { return m.ID == n.Member.ID }) {
		return false // a new WAL has its IDs from the flags
	}
	otherMember := n.Member != nil && n.Member.ID != "" && d.MemberID != "" && d.MemberID != n.Member.ID
	return d.ClusterID != c.ClusterID || otherMember
}

// cleared reports whether kubeadm reset has removed the files that start etcd and the kubelet. The data
// may still exist. Missing files alone do not prove a reset: a stopped kubelet may have its
// configuration elsewhere.
func (r *Report) cleared() bool {
	wasReset := r != nil && r.Reset && r.kubelet().IsAbsent()
	return wasReset || r.stripped() || r.halfJoined()
}

// up reports whether an etcd is running.
func (s State) up() bool { return s == Serving || s == NoLeader || s == Hanging || s == NoAnswer }

// Revision returns the highest revision that the node has seen.
func (r *Report) Revision() int64 {
	if h, known := r.etcd().Get(); known {
		return max(h.Revision, r.Data.Revision)
	}
	return max(r.Data.Revision, r.Data.HighestRevision)
}

// sound reports whether the log of a stopped member is complete. Entries are missing if the log ends
// before an entry that is known to be committed.
func (r *Report) sound() bool {
	l := r.Data.Log
	return l != nil && !r.Data.InUse && l.LastIndex >= l.Commit && l.LastIndex >= r.Data.ConsistentIndex
}

// inPods reports whether the members are the pods of a StatefulSet. They have no login and no power switch, and a restore
// leaves none out.
func (c *ControlPlane) inPods() bool {
	return slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report != nil && n.Report.Etcd.Runner().ByController() })
}
