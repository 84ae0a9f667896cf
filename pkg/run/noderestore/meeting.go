package noderestore

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
)

// meeting exchanges the states of the nodes while their etcds are stopped. Each node publishes its state at
// the peer address of its own etcd, with etcd's certificates.
type meeting struct {
	client *rendezvous.Client
	peers  []string // peer URLs of the other members
	names  []string // names of the other members, in the order of peers
	digest string   // of the decision, which must be the same on all nodes

	mu     sync.Mutex
	readBy map[string]bool // members that have read this node's state

	stop func() // stops the server, so that etcd can use the address
}

// openMeeting starts to publish a state of this node. Leave the meeting.
func (m *machine) openMeeting(ctx context.Context, state rendezvous.State) (*meeting, error) {
	digest, err := m.plan.Decision.Digest()
	if err != nil {
		return nil, err
	}
	address, files, err := m.meetingPlace()
	if err != nil {
		return nil, err
	}

	client, err := rendezvous.NewClient(files)
	if err != nil {
		return nil, err
	}
	client.Member = m.Part.Member
	listener, err := rendezvous.Listen(address, files)
	if err != nil {
		return nil, err
	}

	e := &meeting{client: client, digest: digest, readBy: map[string]bool{}}
	for _, member := range m.others() {
		e.peers = append(e.peers, member.PeerURLs[0])
		e.names = append(e.names, member.Name)
	}
	listener.Heard = e.noteRead

	state.PlanSHA256 = digest
	state.Member = m.Part.Member

	serving, stop := context.WithCancel(ctx)
	var server sync.WaitGroup
	server.Go(func() { // the other nodes notice an error because this node does not answer
		_ = listener.Serve(serving, func() rendezvous.State { return state })
	})
	e.stop = func() { stop(); server.Wait() }
	return e, nil
}

func (e *meeting) close() { e.stop() }

// noteRead records that a member has read this node's state. It ignores members that are not in the plan.
func (e *meeting) noteRead(member string) {
	if !slices.Contains(e.names, member) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.readBy[member] = true
}

func (e *meeting) hasRead(member string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.readBy[member]
}

// wait calls met with the answers of the other nodes, in the order of peers, until met returns true.
func (e *meeting) wait(ctx context.Context, met func([]rendezvous.Answer) (bool, error)) error {
	return e.client.Wait(ctx, e.peers, met)
}

// follows reports whether an answer is from a node with the same decision.
func (e *meeting) follows(a rendezvous.Answer) bool {
	return a.Err == nil && a.State.ClusterID == 0 && a.State.PlanSHA256 == e.digest
}

// meet waits until every other node has proved that its old etcd has stopped (I6). A node whose new etcd is
// already running has proved it before. Because the wait may have taken long, meet finally checks again
// that the old etcd on this node is stopped.
func (m *machine) meet(ctx context.Context) error {
	if len(m.others()) == 0 {
		return nil
	}

	e, err := m.openMeeting(ctx, rendezvous.State{Phase: "stop", Stopped: true})
	if err != nil {
		return err
	}
	defer e.close()

	limited, cancel := context.WithTimeout(ctx, m.Meet)
	defer cancel()

	var since time.Time // when all nodes had stopped
	last := lastAnswers{}
	err = e.wait(limited, func(answers []rendezvous.Answer) (bool, error) {
		m.noteRollbacks(e, answers)
		last.fill(answers, time.Now())

		met, err := m.met(answers, e.digest)
		if met && since.IsZero() {
			since = time.Now()
		}
		return !since.IsZero() && (m.allHaveRead(e, answers) || time.Since(since) > lingerTime), err
	})
	if err != nil {
		return err
	}

	return m.stopped(ctx)
}

// lastAnswers contains the last answer of each node that has stopped, and when it was received.
type lastAnswers map[string]struct {
	answer rendezvous.Answer
	at     time.Time
}

// maxSilence is how long a stopped node still counts as stopped after it no longer answers. It is probably
// about to start its new etcd. A node that rolls back announces that for a longer time before it starts its
// old etcd.
const maxSilence = 5 * time.Second

// fill replaces the missing answer of a stopped node by its last answer.
func (p lastAnswers) fill(answers []rendezvous.Answer, now time.Time) {
	for i, a := range answers {
		was, known := p[a.Peer]
		switch {
		case a.Err == nil && a.State.Stopped && !a.State.Aborted:
			p[a.Peer] = struct {
				answer rendezvous.Answer
				at     time.Time
			}{a, now}
		case a.Err == nil:
			delete(p, a.Peer)
		case known && now.Sub(was.at) < maxSilence:
			answers[i] = was.answer
		}
	}
}

// allHaveRead reports whether all other nodes have read this node's state, or no longer need it. Without
// this check, this node could stop publishing before the last node arrives, which would then have to wait
// for this node's new etcd.
func (m *machine) allHaveRead(e *meeting, answers []rendezvous.Answer) bool {
	for i, a := range answers {
		if !e.hasRead(e.names[i]) && !m.inNewCluster(a) {
			return false
		}
	}
	return true
}

// met reports whether all other nodes have stopped for the same decision.
func (m *machine) met(answers []rendezvous.Answer, digest string) (bool, error) {
	all := true
	for _, a := range answers {
		s := a.State
		switch {
		case a.Err != nil:
			all = false
		case s.ClusterID != 0:
			all = all && notation.IDField(s.ClusterID) == m.plan.Decision.ClusterID
		case s.PlanSHA256 != digest:
			return false, fmt.Errorf("%w: %s at %s uses another plan", ErrPlan, s.Member, a.Peer)
		case s.Aborted:
			return false, fmt.Errorf("%w: %s", ErrAborted, s.Member)
		default:
			all = all && s.Stopped
		}
	}
	return all, nil
}

// others returns the members on the other nodes.
func (m *machine) others() []membership.Member {
	cluster, err := m.plan.Decision.Cluster()
	if err != nil { // impossible: Decode has checked it
		return nil
	}
	var others []membership.Member
	for _, e := range cluster.Members {
		if e.Name != m.Part.Member {
			others = append(others, e)
		}
	}
	return others
}

// newQuorum returns the size of a quorum in the new cluster.
func (m *machine) newQuorum() int { return safety.Majority(len(m.others()) + 1) }

// peerAddress returns the address where this node's etcd listens for peers, and its certificates, from the
// manifest.
func (m *machine) peerAddress() (string, rendezvous.Files, error) {
	file, err := m.OldEtcd().Manifest()
	if err != nil {
		return "", rendezvous.Files{}, err
	}
	etcd, err := file.Manifest.Etcd()
	if err != nil {
		return "", rendezvous.Files{}, err
	}

	flags, err := etcd.EtcdFlags()
	if err != nil {
		return "", rendezvous.Files{}, err
	}
	listen, err := flags.Get("listen-peer-urls")
	if err != nil {
		return "", rendezvous.Files{}, err
	}
	u, err := url.Parse(firstOf(listen.Value))
	if err != nil {
		return "", rendezvous.Files{}, err
	}

	files, err := rendezvous.PeerFiles(file.Manifest, kubeadm.Node{})
	return u.Host, files, err
}

// endpoints returns the client URLs of all members, the nearest first.
func (m *machine) endpoints() []string {
	if !m.runsEtcd() {
		return m.Etcd.Endpoints
	}
	return append([]string{m.Etcd.Endpoints[0]}, m.clientURLs()...)
}

// clientURLs returns the client URLs of the other members, in the order of [machine.others]. These are the
// URLs that the members have published, or else the peer's host with the port of this node's etcd.
func (m *machine) clientURLs() []string {
	own, err := url.Parse(m.Etcd.Endpoints[0])
	if err != nil {
		return nil
	}
	var urls []string
	for _, e := range m.others() {
		clientURL := m.publishedURLs[e.Name]
		if peer, err := url.Parse(e.PeerURLs[0]); clientURL == "" && err == nil {
			clientURL = own.Scheme + "://" + net.JoinHostPort(peer.Hostname(), own.Port())
		}
		urls = append(urls, clientURL)
	}
	return urls
}
