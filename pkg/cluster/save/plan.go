// Package save saves a snapshot from the best member of a control plane, running or stopped.
package save

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
)

// ErrNoSource is returned if no member has data to save.
var ErrNoSource = errors.New("no member has data to save")

// Request contains the choices of the user. All fields are optional.
type Request struct {
	From          string // node whose data is saved, or NODE:PATH of a data directory or a snapshot; "" is the best node
	Tail          string // without a quorum: include or committed
	Base          string // without a quorum: path of a snapshot that replaces or completes a damaged database
	AllowPartial  bool   // without a quorum: accept a damaged log
	AllowDataLoss bool   // without a quorum: accept a database that cannot be repaired completely
	Force         bool   // replace an existing file
	Quiet         bool   // the caller explains the result, so the warnings of the node are not printed
}

// Plan names the member whose data is saved.
type Plan struct {
	Node    *topology.Node
	Why     string // why this node was chosen
	Request nodeapi.SaveRequest

	plane    *topology.ControlPlane
	quiet    bool
	force    bool
	complete bool           // enough WALs were compared, so every acknowledged write is included
	base     string         // path of the snapshot to send to the node; "": none
	baseFrom *topology.Node // intact member that makes that snapshot; nil: none
}

// NewPlan chooses the member to save.
func NewPlan(w fleet.Workstation, plane *topology.ControlPlane, r Request) (*Plan, error) {
	p, err := chooser{r, plane, hint.Plugin("status").For(w)}.choose()
	if err == nil {
		p.plane = plane
		p.quiet = r.Quiet
		p.force = r.Force
	}
	return p, err
}

func (c chooser) choose() (*Plan, error) {
	plane := c.plane
	at, isPath := notation.ParseNodePath(c.From)
	if name := cmp.Or(at.Node, c.From); name != "" && plane.Node(name) == nil {
		err := reason.With(fmt.Errorf("--node: %w: %q", topology.ErrChoice, name), reason.NoSuchNode)
		return nil, hint.New(err, "list the names: %s", c.status)
	}

	if isPath {
		return c.atPath(at), nil
	}
	if n := c.client(); n != nil {
		return live(n, "its API server uses an external etcd, which is up"), nil
	}

	v := plane.Verdict
	switch {
	case len(plane.External()) > 0:
		return nil, plane.Check()
	case c.From != "":
		return c.named()
	case v.Voters > 0 && v.Serving >= v.Quorum:
		return c.serving(), nil
	}
	return c.withoutQuorum()
}

// chooser chooses a member.
type chooser struct {
	Request
	plane  *topology.ControlPlane
	status string // the command status, for hints
}

func live(n *topology.Node, why string) *Plan {
	return &Plan{Node: n, Why: why, Request: nodeapi.SaveRequest{From: nodeapi.FromLive}}
}

func (c chooser) stopped(n *topology.Node, why, tail string) *Plan {
	return &Plan{Node: n, Why: why, base: c.Base, Request: nodeapi.SaveRequest{
		From: nodeapi.FromDataDir, Tail: tail, AllowPartial: c.AllowPartial, AllowDataLoss: c.AllowDataLoss,
	}}
}

// atPath returns the plan for a data directory or a snapshot on a node.
func (c chooser) atPath(at notation.NodePath) *Plan {
	p := c.stopped(c.plane.Node(at.Node), at.File+" was chosen with --node", c.Tail)
	p.Request.Path = at.File
	return p
}

// client returns a node whose API server uses an etcd that serves, if no host of etcd has shown that it serves.
// Otherwise it returns nil.
func (c chooser) client() *topology.Node {
	external := len(c.plane.External()) > 0
	unknown := c.plane.Verdict.Serving == 0 && c.plane.Verdict.State == topology.StateUnknown
	if !external && (c.From != "" || !unknown) {
		return nil
	}
	for i := range c.plane.Nodes {
		n := &c.plane.Nodes[i]
		if serves := n.Report != nil && n.Report.Health.Serves; serves && (external || !n.Report.Role.HasEtcd()) {
			return n
		}
	}
	return nil
}

// named returns the plan for the node that the user has named.
func (c chooser) named() (*Plan, error) {
	const why = "it was chosen with --node"
	n := c.plane.Node(c.From)
	switch {
	case n.Report == nil:
		return nil, hint.New(fmt.Errorf("%w: %s is %s: %s", ErrNoSource, n.Name, n.State, n.Error), "name another node, or omit --node")
	case n.State == topology.Serving, n.State == topology.Emptied, n.State == topology.NoLeader:
		return live(n, why), nil
	case n.State == topology.Foreign && n.Report.Health.Error == "":
		return live(n, why), nil
	default:
		return c.stopped(n, why, c.Tail), nil
	}
}

// serving returns the plan if a quorum serves.
func (c chooser) serving() *Plan {
	all := c.voters(topology.Serving)
	candidates := preferSound(all)
	p := live(mostRecent(candidates), "it is serving at the highest revision")
	if len(candidates) < len(all) {
		p.Why += ", of those without the alarm CORRUPT"
	}
	return p
}

// preferSound returns the running members whose data no alarm CORRUPT may concern, or all if there is none.
func preferSound(all []*topology.Node) []*topology.Node {
	sound := slices.DeleteFunc(slices.Clone(all), func(n *topology.Node) bool {
		id, _ := strconv.ParseUint(n.Member.ID, 16, 64) // 0 is not known
		return etcdclient.MemberStatus{MemberID: id, Alarms: n.Report.Health.Alarms}.State().Corrupt()
	})
	if len(sound) == 0 {
		return all
	}
	return sound
}

// mostRecent returns the member with the highest revision. Of equal ones, it prefers the leader.
func mostRecent(members []*topology.Node) (best *topology.Node) {
	for _, n := range members {
		if best == nil {
			best = n
		}
		order := cmp.Compare(n.Report.Health.Revision, best.Report.Health.Revision)
		winsTie := order == 0 && n.Report.Health.IsLeader
		if order > 0 || winsTie {
			best = n
		}
	}
	return best
}

// voters returns the voters that are in one of these states.
func (c chooser) voters(states ...topology.State) (all []*topology.Node) {
	for i := range c.plane.Nodes {
		if n := &c.plane.Nodes[i]; n.Voter() && slices.Contains(states, n.State) {
			all = append(all, n)
		}
	}
	return all
}

// withoutQuorum returns the plan if too few members serve.
func (c chooser) withoutQuorum() (*Plan, error) {
	s := c.plane.Salvage()
	v := c.plane.Verdict
	unprovenOn, unproven := c.plane.UnprovenData()
	switch {
	case s == nil && (fleet.Managed(c.plane) || v.State == topology.StateUnknown):
		return nil, hint.New(fmt.Errorf("%w: %s", ErrNoSource, strings.TrimSuffix(v.Message, ".")), "check the status: %s", c.status)
	case s == nil && len(c.voters(topology.Damaged)) == 1 && (c.Base != "" || c.AllowDataLoss):
		return c.stopped(c.voters(topology.Damaged)[0], "no other member has a WAL", c.Tail), nil
	case s == nil && c.Base != "" && c.longestLog() != nil:
		return c.stopped(c.longestLog(), "it has the most recent WAL of the remaining members", c.Tail), nil
	case s == nil && v.Older != nil:
		dir := notation.NodePath{Node: v.OlderOn, File: v.Older.Path}
		err := fmt.Errorf("%w, but there is other etcd data in %s, at revision %d", ErrNoSource, dir, v.Older.Revision)
		return nil, hint.New(err, "save that data: --tail include --node %s", hint.Path(dir.String()))
	case s == nil && unproven.Doubt == datacopy.Unproven:
		dir := notation.NodePath{Node: unprovenOn, File: unproven.Path}
		err := fmt.Errorf("%w; there is other etcd data in %s, at revision %d, but %s", ErrNoSource, dir, unproven.Revision, unproven.Doubt.Words())
		return nil, hint.New(err, "if it does, save that data: --tail include --node %s", hint.Path(dir.String()))
	case s == nil:
		return nil, hint.New(ErrNoSource, "check the status: %s", c.status)
	case s.Running:
		return c.running(c.plane.Node(s.From))
	case s.Majority:
		p := c.salvage(s, "it has the most recent WAL, and enough members were compared", cmp.Or(c.Tail, string(salvage.TailInclude)))
		p.complete = p.Request.Tail == string(salvage.TailInclude)
		return p, nil
	case c.Tail == "" && c.plane.Node(s.From).Report.Data.Guessed:
		likely := notation.NodePath{Node: s.From, File: c.plane.Node(s.From).Report.Data.Path}
		return nil, hint.New(fmt.Errorf("%w: %s", salvage.ErrNoMajority, v.Message), "name the directory, such as: --tail include --node %s", hint.Path(likely.String()))
	case c.Tail == "":
		return nil, hint.New(fmt.Errorf("%w: %s", salvage.ErrNoMajority, v.Message),
			"bring more members back; without them, --tail include keeps everything in the WAL of %s", s.From)
	case s.Damaged && !s.Repair && !c.AllowPartial:
		return nil, hint.New(fmt.Errorf("%w: the data on %s is damaged", ErrNoSource, s.From), "save the readable part: --allow-partial")
	}
	return c.salvage(s, "it has the most recent WAL of the remaining members", c.Tail), nil
}

// longestLog returns the damaged voter whose log Raft would elect, or nil if no log can be read.
func (c chooser) longestLog() *topology.Node {
	withLog := slices.DeleteFunc(c.voters(topology.Damaged), func(n *topology.Node) bool { return n.Report.Data.Log == nil })
	return datacopy.BestCopy(withLog, (*topology.Node).Copy)
}

func (c chooser) salvage(s *topology.Salvage, why, tail string) *Plan {
	p := c.stopped(c.plane.Node(s.From), why, tail)
	if s.BaseNode != "" && c.Base == "" {
		p.baseFrom = c.plane.Node(s.BaseNode)
		p.Why = why + "; that WAL is replayed on the database of " + s.BaseNode
	}
	return p
}

// running returns the plan if newest, the member with the highest revision, is running, and too few members are known
// to serve. Only a member that answers can send a snapshot.
func (c chooser) running(newest *topology.Node) (*Plan, error) {
	answering := c.voters(topology.Serving, topology.NoLeader)
	inPod := newest.Report.Etcd.Runner().ByController()
	switch {
	case inPod && c.plane.Salvage().Provable: // a snapshot from the running member would lack the tail
		return c.stopped(newest, "its WAL has every acknowledged write", cmp.Or(c.Tail, string(salvage.TailInclude))), nil
	case len(answering) == 0 && inPod: // it waits for a quorum, and cannot be stopped alone
		return c.stopped(newest, "no member answers, and its database has the highest revision", cmp.Or(c.Tail, string(salvage.TailInclude))), nil
	case len(answering) == 0 && newest.State == topology.Hanging: // it may only be slow
		return live(newest, "no member has answered in time, and its database has the highest revision"), nil
	case len(answering) == 0:
		return nil, hint.New(fmt.Errorf("no member can be asked for a snapshot: %s", strings.TrimSuffix(c.plane.Verdict.Message, ".")),
			"see the next steps: %s", c.status)
	}

	best := datacopy.BestCopy(preferSound(answering), (*topology.Node).Copy)
	p := live(best, "it has the highest revision of the members that answer")
	if best.State == topology.NoLeader {
		p.Why += "; it has no leader"
	}
	if newest.Report.Revision() > best.Report.Revision() && !slices.Contains(answering, newest) {
		p.Why += fmt.Sprintf("; %s has newer data, at revision %d, but does not answer", newest.Name, newest.Report.Revision())
	}
	return p, nil
}
