package safety

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// The refusals of a rejoin. pkg/run/noderejoin describes them.
var (
	ErrMember  = errors.New("already a serving member")
	ErrNode    = errors.New("the node cannot rejoin now")
	ErrCluster = errors.New("no member of the target cluster answers")
)

// Rejoin is the report of a node or a pod that is to replace its member.
type Rejoin struct {
	ClusterID string // hexadecimal
	Members   []Member

	Name        string
	PeerURLs    []string
	Old         OldMember
	Version     string // of its etcd; "" if it is not known
	MaxLearners int    // in its flags; the other members are assumed to have the same
	Dir         string // on the disk for the new data
	Free        *int64 // bytes in Dir; nil if that is not known
	SeparateLog bool

	Certificate error                    `json:"-"` // why a certificate of its etcd is not valid
	Settings    string                   `json:"-"` // where the user changes its flags and its image
	MakeRoom    string                   `json:"-"` // how the user gets more space
	Etcdctl     func(args string) string `json:"-"` // returns a command for another member
}

// Member is an entry in the list of members.
type Member struct {
	ID, Name string // it has no name until it has started
	PeerURLs []string
	Learner  bool
	Own      bool // it has the address of the node
	Listens  bool // a peer URL accepts connections; only tested if its removal is in question

	// The status of the other voters.
	Answers, Serves, Leads bool
	Version                string
	DBSize                 int64
}

// CheckGone returns an error if there is a sign that the member runs. Such a member is neither removed as gone, nor named in a
// command that removes it.
func (m Member) CheckGone() error {
	switch {
	case m.Answers:
		return errors.New("the member is not gone: it answers")
	case m.Listens:
		return fmt.Errorf("the member is not gone: %s accepts connections", m.urls())
	}
	return nil
}

// OldMember is the state of the member that a rejoin removes.
type OldMember int

// The states of an old member.
const (
	NoVote OldMember = iota // it is stopped, a learner, or in another cluster
	Silent                  // it runs, and has not answered with a leader
	Faulty                  // it serves, but its data differs or has to move
	Healthy
)

// Result is the result of a rule. Name is for --ignore-preflight-errors, which has no effect on a vital rule.
type Result struct {
	Name  string
	Vital bool
	Err   error
}

// FirstError returns the first error.
func FirstError(all []Result) error {
	for _, r := range all {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}

// MayRemove decides whether the cluster can do without the old member.
func (r *Rejoin) MayRemove() []Result {
	return []Result{{"Members", true, r.sameMember()}, {"HealthyMember", false, r.needsRepair()}, {"Quorum", true, r.keepsQuorum()}}
}

// CanJoin decides whether the new member would work. The removal of the old one cannot be undone.
func (r *Rejoin) CanJoin() []Result {
	return []Result{
		{"EtcdCertificates", false, r.validCertificates()},
		{"EtcdVersion", false, r.suitableVersion()},
		{"Learners", false, r.roomForLearner()},
		{"DiskSpace", false, r.roomForCopy()},
	}
}

// Doubts returns notes about the other voters that do not answer.
func (r *Rejoin) Doubts() (notes []string) {
	for _, m := range r.Where(func(m Member) bool { return !m.Own && !m.Learner && !m.Answers }) {
		notes = append(notes, "member "+cmp.Or(m.Name, m.ID)+" does not answer. Older etcd versions cannot add a member while one is down, "+
			"and the rejoin would fail after it has removed the old one: start that member first, or remove it")
	}
	return notes
}

// Where returns the members that match.
func (r *Rejoin) Where(matches func(Member) bool) []Member {
	return slices.DeleteFunc(slices.Clone(r.Members), func(m Member) bool { return !matches(m) })
}

// sameMember requires that the name and the address identify the same member, or none. Otherwise the rejoin would remove
// another member, or leave the old one as a voter. Several members may have etcd's default name.
func (r *Rejoin) sameMember() error {
	own := r.Where(func(m Member) bool { return m.Own && m.Name != "" })
	named := r.Where(func(m Member) bool { return m.Name == r.Name })
	switch {
	case len(own) > 0 && own[0].Name != r.Name:
		return hint.New(fmt.Errorf("%w: %s is the address of member %s, but its etcd has the name %s", ErrNode, own[0].urls(), own[0].Name, r.Name),
			"fix --initial-advertise-peer-urls, or --name, in %s", r.Settings)
	case len(own) == 0 && len(named) > 0, len(named) > 1 && r.Name != "default":
		other := named[slices.IndexFunc(named, func(m Member) bool { return !m.Own })]
		err := fmt.Errorf("%.0wthe member list contains another member %s, at %s", ErrCluster, other.Name, other.urls())
		if command := r.removal(other); command != "" {
			return hint.New(err, "if that is this node's old address, remove the member on another node: %s", command)
		}
		return hint.New(err, "that member is running, so give this etcd another --name (ETCD_NAME), in %s", r.Settings)
	}
	return nil
}

// removal returns the command that removes another member, or "" if that member runs.
func (r *Rejoin) removal(m Member) string {
	if m.CheckGone() != nil {
		return ""
	}
	return r.Etcdctl("member remove " + m.ID)
}

func (m Member) urls() string { return strings.Join(m.PeerURLs, ",") }

func (r *Rejoin) needsRepair() error {
	if r.Old != Healthy {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s of cluster %s", ErrMember, r.PeerURLs[0], r.ClusterID), "nothing to do; to check it: %s", hint.Plugin("check"))
}

// keepsQuorum requires that the other members can commit the removal. The old member stops first, but remains a
// voter until its removal. If the old member has no vote, the existing leader proves the quorum.
func (r *Rejoin) keepsQuorum() error {
	voters := r.Where(func(m Member) bool { return !m.Learner })
	serving := r.Where(func(m Member) bool { return m.Serves })
	if r.Old == NoVote || len(serving) >= Majority(len(voters)) {
		return nil
	}
	return hint.New(fmt.Errorf("%.0wwithout %s, the other members have no quorum", ErrCluster, r.Name), "start the other members first: %s", hint.Plugin("status"))
}

func (r *Rejoin) validCertificates() error {
	if r.Certificate != nil {
		return fmt.Errorf("%w: %w", ErrNode, r.Certificate)
	}
	return nil
}

// suitableVersion refuses an etcd that is too new for this program, or too old for the cluster.
func (r *Rejoin) suitableVersion() error {
	if err := NotTooNew(notation.ParseVersion(r.Version)); err != nil {
		return err
	}
	return r.newEnough()
}

// newEnough refuses a node if all other members have a later minor version. The cluster has their version as soon as the
// old member is removed, and then refuses an older etcd. newEnough accepts an unknown version.
func (r *Rejoin) newEnough() error {
	own, _ := semver.NewVersion(r.Version)
	others := r.Where(func(m Member) bool { return m.Answers })
	if own == nil || len(others) == 0 || slices.ContainsFunc(others, func(m Member) bool {
		v, _ := semver.NewVersion(m.Version)
		return v == nil || v.Major != own.Major || v.Minor <= own.Minor
	}) {
		return nil
	}
	return hint.New(fmt.Errorf("%w: its etcd has version %s, and cannot join members with version %s", ErrNode, own, others[0].Version),
		"give it the version of the other members, in %s", r.Settings)
}

func (r *Rejoin) roomForLearner() error {
	others := r.Where(func(m Member) bool { return m.Learner && !m.Own })
	if len(others) < max(r.MaxLearners, 1) {
		return nil
	}
	err := fmt.Errorf("%w: the cluster accepts no further learner, because it already has one at %s", ErrNode, others[0].urls())
	if command := r.removal(others[0]); command != "" {
		return hint.New(err, "wait until that member has joined, or remove it on another node: %s", command)
	}
	return hint.New(err, "that learner is running: wait until it has joined. If it stays a learner, see what to do: %s", hint.Plugin("status"))
}

// roomForCopy requires space for the file of the leader, which sends it, and for the log. The old data is kept.
func (r *Rejoin) roomForCopy() error {
	var need int64
	if !r.SeparateLog {
		need = LogSpace
	}
	for _, leader := range r.Where(func(m Member) bool { return m.Leads }) {
		need += leader.DBSize
	}
	if r.Free == nil || *r.Free >= need {
		return nil
	}
	return hint.New(fmt.Errorf("%w: the copy of the data needs %d bytes in %s, and %d are free", ErrNode, need, r.Dir, *r.Free), "the old data is kept, so %s", r.MakeRoom)
}
