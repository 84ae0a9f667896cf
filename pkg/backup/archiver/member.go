package archiver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/archiver/internal/statemachine"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// source is a cluster.
type source interface {
	// connect chooses a member.
	connect(ctx context.Context) (member, statemachine.Connected, error)
}

// member is a member that can be watched.
type member interface {
	endpoint() string
	// watch starts to watch the revisions after a given one. It returns an error if the revision of the
	// cluster is lower than at connect, or if the cluster was replaced since. read sends every revision once
	// and complete, until it fails or ctx ends.
	watch(ctx context.Context, after int64) (read func(ctx context.Context, out chan<- transaction) error, err error)
	// newest returns the revision of the cluster, confirmed by a majority. A member without a quorum returns
	// an error.
	newest(ctx context.Context) (int64, error)
	// log returns the ID of the cluster, and the highest possible difference between the Raft index and the
	// revision.
	log(ctx context.Context) (cluster string, ahead int64, err error)
	// accused returns the IDs of the members with the alarm CORRUPT, in hexadecimal, and an error if an alarm may concern
	// this member.
	accused(ctx context.Context) ([]string, error)
	// users returns the state of users, roles and authentication, or nil if it is unknown.
	users(ctx context.Context) *archive.Users
	// granted returns the TTL of a lease in seconds.
	granted(ctx context.Context, lease int64) (int64, error)
	// modRevision is an etcdclient.ModReader.
	modRevision(ctx context.Context, key []byte, at int64) (int64, error)
	// throughProxy reports whether the watch goes through a proxy.
	throughProxy() bool
	// follows returns an error if the watch may have delivered changes of another cluster.
	follows(ctx context.Context) error
	// save writes a snapshot to a file in dir, and returns the ID of the member that sent it: if possible,
	// another one than this. The snapshot includes the revision after.
	save(ctx context.Context, after int64, dir string, file *scratch.File) (from string, err error)
}

// connect chooses a member. After a failure, the next attempt has a new client: a client does not repeat a login that
// has failed, and a restored cluster does not answer requests with a token of the old one.
func (e *etcd) connect(ctx context.Context) (member, statemachine.Connected, error) {
	m, c, err := e.choose(ctx)
	if err != nil && e.dial != nil && ctx.Err() == nil {
		_ = e.replace(e.endpoints) // the old client stays, and err is the more useful error
	}
	return m, c, err
}

// choose chooses a sound voting member that has a leader, preferably a follower.
func (e *etcd) choose(ctx context.Context) (member, statemachine.Connected, error) {
	members := e.trusted(e.Members(ctx))
	if err := checkVoters(members); err != nil {
		return nil, statemachine.Connected{}, err
	}
	chosen, found := preferredMember(soundMembers(ctx, e.Client, members), 0, 0)
	if suspect, serves := preferredMember(members, 0, 0); serves && !found {
		if err := e.addSound(ctx, suspect); err != nil {
			return nil, statemachine.Connected{}, err
		}
		return e.choose(ctx)
	}
	if !found {
		answers := slices.IndexFunc(members, func(m etcdclient.MemberStatus) bool { return m.Err == nil })
		return nil, statemachine.Connected{}, e.Explain(ctx, members[answers].Endpoint, rpctypes.ErrGRPCNoLeader)
	}

	m, c, err := e.attach(ctx, chosen)
	if err != nil {
		return nil, c, at(chosen.Endpoint, err)
	}

	listed, err := e.MemberList(ctx, chosen.Endpoint)
	if err != nil {
		return nil, c, err
	}
	if extended, err := e.extend(listed, members); err != nil {
		return nil, c, err
	} else if extended {
		return e.choose(ctx)
	}

	for _, m := range listed {
		c.Members = append(c.Members, fmt.Sprintf("%x", m.ID))
	}
	return m, c, nil
}

// attach reads the revision and the Raft log of a member.
func (e *etcd) attach(ctx context.Context, chosen etcdclient.MemberStatus) (m *etcdMember, c statemachine.Connected, err error) {
	m = &etcdMember{cluster: e.Client, status: chosen}
	if m.client, err = e.Raw(chosen.Endpoint); err != nil {
		return m, c, err
	}

	var now etcdclient.MemberStatus
	if m.revision, now, err = m.caughtUp(ctx); err != nil {
		return m, c, err
	}

	c.Revision = m.revision
	c.Term = now.Term
	c.Log.Cluster, c.Ahead = logOf(now)
	c.Log.Ahead = int64(chosen.AppliedIndex) - c.Revision // the index was read before the revision, so this is the lowest possible difference
	m.begun = c.Log
	m.status.Term = now.Term

	m.proxied, err = m.behindProxy(ctx)
	c.Proxied = m.proxied
	return m, c, err
}

// checkVoters returns an error if no voting member has answered, or if the answers come from different clusters.
func checkVoters(members []etcdclient.MemberStatus) error {
	_, _, err := etcdclient.Best(members) // its choice is not used, because it prefers the leader
	return err
}

// preferredMember returns a voting member that has a leader and the revision after. It prefers members other than the
// one with the ID other, then followers.
func preferredMember(members []etcdclient.MemberStatus, after int64, other uint64) (best etcdclient.MemberStatus, found bool) {
	rank := func(s etcdclient.MemberStatus) (n int) {
		if s.MemberID != other {
			n += 2
		}
		if !s.IsLeader() {
			n++
		}
		return n
	}

	for _, s := range members {
		serves := s.Err == nil && !s.Learner && s.Leader != 0
		better := !found || rank(s) > rank(best)
		if serves && s.Revision >= after && better {
			best = s
			found = true
		}
	}
	return best, found
}

// logOf returns the highest possible difference between the Raft index and the revision. It uses the index of
// the last entry, because etcd updates the index of the last applied entry a little later than the revision.
func logOf(s etcdclient.MemberStatus) (cluster string, ahead int64) {
	return fmt.Sprintf("%x", s.ClusterID), int64(s.RaftIndex) - s.Revision
}

// etcdMember is a member of a real cluster.
type etcdMember struct {
	cluster  *etcdclient.Client
	client   *clientv3.Client
	status   etcdclient.MemberStatus
	revision int64       // newest revision when it was chosen
	begun    archive.Log // Raft log when it was chosen
	proxied  bool        // the watch goes through a proxy, which may continue it with another cluster

	stable       archive.Users // cannot change without a new revision of users and roles; zero: none
	lastRevision uint64        // of users and roles
}

func (m *etcdMember) endpoint() string { return m.status.Endpoint }

// at adds the endpoint to an error, unless the error begins with it.
func at(endpoint string, err error) error {
	if strings.HasPrefix(err.Error(), endpoint+": ") {
		return err
	}
	return fmt.Errorf("%s: %w", endpoint, err)
}

// answerTimeout limits requests that a majority must confirm. Without it, the client would repeat them for
// minutes.
const answerTimeout = 10 * time.Second

func (m *etcdMember) newest(ctx context.Context) (int64, error) {
	header, err := m.read(ctx)
	return header.GetRevision(), err
}

// read sends a read request that a majority must confirm, so the member has the newest revision afterwards.
// It returns the header of the answer.
func (m *etcdMember) read(ctx context.Context) (*pb.ResponseHeader, error) {
	within, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	now, err := m.client.Get(within, "\x00", clientv3.WithKeysOnly())
	if err != nil {
		return nil, m.cluster.Explain(ctx, m.endpoint(), err)
	}
	return now.Header, nil
}

// maxStatusRequests is how many times to request the status at an endpoint until the right member answers.
// Behind a proxy, different members answer.
const maxStatusRequests = 10

// caughtUp returns the newest revision, and the status of a member that has it. Without the newest log
// entries, the difference between index and revision would be too small, as after a restore.
func (m *etcdMember) caughtUp(ctx context.Context) (revision int64, s etcdclient.MemberStatus, err error) {
	header, err := m.read(ctx)
	if err != nil {
		return 0, s, err
	}
	for range maxStatusRequests {
		s = m.cluster.Status(ctx, m.endpoint())
		if s.Err != nil {
			return header.GetRevision(), s, s.Err
		}
		if s.MemberID == header.GetMemberId() {
			return header.GetRevision(), s, nil
		}
	}
	return 0, s, errors.New("different members answer at this endpoint")
}

func (m *etcdMember) log(ctx context.Context) (cluster string, ahead int64, err error) {
	_, s, err := m.caughtUp(ctx)
	if err != nil {
		return "", 0, at(m.endpoint(), err)
	}
	cluster, ahead = logOf(s)
	return cluster, ahead, nil
}

func (m *etcdMember) granted(ctx context.Context, lease int64) (int64, error) {
	answer, err := m.client.TimeToLive(ctx, clientv3.LeaseID(lease))
	if err != nil {
		return 0, err
	}
	return answer.GrantedTTL, nil
}

func (m *etcdMember) watch(ctx context.Context, after int64) (read func(context.Context, chan<- transaction) error, err error) {
	events, err := openWatch(ctx, m.client, after+1, m.revision)
	if err == nil {
		err = m.checkSame(ctx) // if the cluster is replaced later, the watch ends
	}
	if err != nil {
		return nil, at(m.endpoint(), err)
	}
	return func(ctx context.Context, out chan<- transaction) error {
		return fmt.Errorf("%s: %w", m.endpoint(), events.read(ctx, out))
	}, nil
}

// errReplaced is returned if the cluster was restored, and the client has connected to the new one
// automatically.
var errReplaced = errors.New("another cluster has taken its place")

// checkSame returns an error unless the member has the same Raft log as when it was chosen. With
// --force-new-cluster, the log continues, but there is at least one election. So checkSame also returns an
// error after any election.
func (m *etcdMember) checkSame(ctx context.Context) error {
	_, s, err := m.caughtUp(ctx)
	if err != nil {
		return err
	}
	if cluster, ahead := logOf(s); cluster != m.begun.Cluster || ahead < m.begun.Ahead || s.Term != m.status.Term {
		return errReplaced
	}
	return nil
}

// follows only needs to check a watch through a proxy, because a proxy continues the watch after the cluster
// was restored. Without a proxy, the watch ends with the member.
func (m *etcdMember) follows(ctx context.Context) error {
	if !m.proxied {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerTimeout)
	defer cancel()
	return m.checkSame(ctx)
}

func (m *etcdMember) save(ctx context.Context, after int64, dir string, file *scratch.File) (string, error) {
	from, err := m.choose(ctx, after)
	if err != nil {
		return "", err
	}
	if durable.Spare(dir) < 2*from.DBSize { // for the snapshot, and for its compressed form
		return "", noRoom(dir)
	}
	if _, err := m.cluster.Snapshot(ctx, from.Endpoint, &reserveWriter{Writer: file, dir: dir}, etcdclient.StreamOptions{}); err != nil {
		return "", err
	}
	return fmt.Sprintf("%x", from.MemberID), file.Sync() // some file systems only report a full disk now
}

// choose waits until a sound member can send a snapshot that includes the revision after. It prefers other members
// than m. If there is no such member for a while, it returns an error.
func (m *etcdMember) choose(ctx context.Context, after int64) (etcdclient.MemberStatus, error) {
	otherCluster := func(s etcdclient.MemberStatus) bool { return s.ClusterID != m.status.ClusterID }
	begun := time.Now()
	for {
		all := m.cluster.Members(ctx)
		candidates := slices.DeleteFunc(slices.Clone(all), otherCluster)
		chosen, found := preferredMember(soundMembers(ctx, m.cluster, candidates), after, m.status.MemberID)
		if err := ctx.Err(); err != nil {
			return chosen, err
		}
		if found {
			return chosen, nil
		}

		if _, err := m.accused(ctx); err != nil {
			return etcdclient.MemberStatus{}, err
		}
		if time.Since(begun) > answerTimeout {
			if err := checkVoters(all); err != nil {
				return etcdclient.MemberStatus{}, err
			}
			return etcdclient.MemberStatus{}, m.cluster.Explain(ctx, m.endpoint(), rpctypes.ErrGRPCNoLeader)
		}
		task.Wait(ctx, pause)
	}
}
