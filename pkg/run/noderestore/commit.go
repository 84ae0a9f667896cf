package noderestore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// The commit point (I7) is one key in the new cluster. It is written once, and its value is the result of
// the restore. Before it is written, no API server serves the new data, and all nodes can still roll back.
// A node that rolls back first makes sure that no other node can commit: see preventCommit.
const (
	keyPrefix = "/etcd-restore/"
	committed = "committed"
	aborted   = "aborted"
)

func (m *machine) key() string { return keyPrefix + m.plan.Decision.ClusterID }

// commitServed commits when the members are ready. It starts etcd again if preventCommit has stopped it.
func (m *machine) commitServed(ctx context.Context) error {
	etcd := m.NewEtcd()
	if in, err := etcd.Enabled(); err != nil {
		return err
	} else if !in || m.Part.Service() != "" { // the process may have been killed after it unblocked a service, but before it started it
		if err := etcd.Start(ctx); err != nil {
			return err
		}
	}

	if err := m.waitMembers(ctx); err != nil {
		return err
	}
	if err := m.ClientsOut(); err != nil {
		return err
	}

	return m.commit(ctx)
}

// commit claims the key until etcd answers. An attempt whose answer was lost does no harm, because the first value stays.
func (m *machine) commit(ctx context.Context) error {
	return m.WaitEtcd(ctx, m.Serve, m.abortWithOthers(func(ctx context.Context) error {
		value, err := m.claim(ctx, m.Etcd.Endpoints[0], committed)
		if err == nil && value != committed {
			err = fmt.Errorf("%w: the key %s contains %q", ErrAborted, m.key(), value)
		}
		return err
	}))
}

// committed reports whether the restore is committed. If no etcd of the new cluster answers, it reads the
// log. If the log does not prove that, it returns false, and preventCommit decides.
func (m *machine) committed(ctx context.Context) (bool, error) {
	if m.sawCommit {
		return true, nil
	}

	for _, endpoint := range m.endpoints() {
		value, err := m.claimed(ctx, endpoint)
		if err == nil {
			return value == committed, nil
		}
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
	}

	if !m.runsEtcd() {
		return false, fmt.Errorf("%w: none of %s answers", ErrUnsettled, strings.Join(m.endpoints(), ", "))
	}

	log, err := m.claimInLog()
	return log.value == committed && (log.sure || len(m.others()) == 0), err
}

// claim tries to create the key with a value, and returns the key's value afterwards. It refuses to write
// to another cluster, because a node that has rolled back runs the old one.
func (m *machine) claim(ctx context.Context, endpoint, value string) (string, error) {
	client, err := m.dialNew(ctx, endpoint)
	if err != nil {
		return "", err
	}
	defer client.Close()
	claim, err := client.Claim(ctx, endpoint, m.key(), value)
	return claim.Value, err
}

// claimed reads the value of the key from an endpoint. It returns "" if the key does not exist.
func (m *machine) claimed(ctx context.Context, endpoint string) (string, error) {
	client, err := m.dialNew(ctx, endpoint)
	if err != nil {
		return "", err
	}
	defer client.Close()
	claim, err := client.Claimed(ctx, endpoint, m.key())
	return claim.Value, err
}

// dialNew connects to an etcd of the new cluster. It returns an error for any other cluster. Close the
// client.
func (m *machine) dialNew(ctx context.Context, endpoint string) (*etcdclient.Client, error) {
	client, err := m.Dial(ctx, endpoint)
	if err != nil {
		return nil, err
	}

	s := client.Members(ctx)[0]
	servesNew := s.Err == nil && notation.IDField(s.ClusterID) == m.plan.Decision.ClusterID && s.Leader != 0
	if servesNew || errors.Is(s.Err, etcdclient.ErrDenied) {
		user, err := etcdclient.Dial(ctx, m.loggedIn(endpoint)) // this needs a quorum
		if err != nil {
			client.Close()
			return nil, err
		}
		if status := user.Members(ctx)[0]; hasOwnUsers(status.Err) {
			user.Close()
		} else {
			client.Close()
			client = user
			s = status
		}
	}

	if s.Err != nil {
		client.Close()
		return nil, s.Err
	}
	if notation.IDField(s.ClusterID) != m.plan.Decision.ClusterID {
		client.Close()
		return nil, fmt.Errorf("%w: %s is in cluster %x", noderun.ErrEtcd, endpoint, s.ClusterID)
	}

	return client, nil
}

// loggedIn returns the configuration for clients of the new cluster while its data is locked. It can be used
// after that, too.
func (m *machine) loggedIn(endpoints ...string) etcdclient.Config {
	cfg := m.Etcd
	cfg.Endpoints = endpoints
	cfg.Username = schema.LockUser
	cfg.Password = schema.LockPassword
	return cfg
}

// unlock lets all clients access the data of the new cluster.
func (m *machine) unlock(ctx context.Context) error {
	return m.WaitEtcd(ctx, m.Serve, func(ctx context.Context) (err error) {
		for _, endpoint := range m.endpoints() {
			if err = m.unlockAt(ctx, endpoint); err == nil {
				return nil
			}
		}
		return err
	})
}

// unlockTimeout limits tryUnlock.
const unlockTimeout = 10 * time.Second

// tryUnlock unlocks the data of a committed run that is given up, because no later step would. It ignores errors: the
// run may be given up because its etcd does not start, and a restore of that data removes the lock.
func (m *machine) tryUnlock() {
	if !m.Run.State().Committed {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), unlockTimeout)
	defer cancel()
	_ = m.unlock(ctx)
}

func (m *machine) unlockAt(ctx context.Context, endpoint string) error {
	client, err := etcdclient.Dial(ctx, m.loggedIn(endpoint))
	if err != nil {
		return err
	}
	defer client.Close()

	s := client.Members(ctx)[0]
	switch {
	case hasOwnUsers(s.Err):
		return nil
	case s.Err != nil:
		return s.Err
	case notation.IDField(s.ClusterID) != m.plan.Decision.ClusterID:
		return fmt.Errorf("%w: %s is in cluster %x", noderun.ErrEtcd, endpoint, s.ClusterID)
	}

	return client.DisableAuth(ctx, endpoint, schema.LockUser, schema.LockRole)
}

// hasOwnUsers reports whether an etcd has refused the password of the lock. Then the data is not locked,
// because the cluster has users of its own.
func hasOwnUsers(err error) bool {
	return reason.Has(err, reason.WrongPassword)
}

// loggedClaim is the state of the key according to the log of a member.
type loggedClaim struct {
	value string // first value written to the key; "" if there is none
	sure  bool   // the entry is committed: a majority of the members has it
}

// claimInLog reads the first value of the key from this member's own log, which is short because it begins
// with the restore. It ignores entries that another leader has replaced by an entry with the same or a
// lower index.
func (m *machine) claimInLog() (loggedClaim, error) {
	r, err := datadir.NewReader(m.log())
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, datadir.ErrNotDataDir) {
		return loggedClaim{}, nil
	} else if err != nil {
		return loggedClaim{}, err
	}
	defer r.Close()

	var (
		value  string
		at     uint64 // index of the entry that has written value
		commit uint64
	)
	for {
		record, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return loggedClaim{value, value != "" && at <= commit}, nil
		case err != nil:
			return loggedClaim{}, fmt.Errorf("find the commit point in the WAL: %w", err)
		case record.State != nil:
			commit = record.State.GetCommit()
			continue
		case record.Entry == nil:
			continue
		}

		if record.Entry.GetIndex() <= at {
			value = ""
			at = 0
		}
		if v := m.written(record.Entry.GetData()); value == "" && v != "" {
			value = v
			at = record.Entry.GetIndex()
		}
	}
}

// written returns the value that a request writes to the key, or "".
func (m *machine) written(request []byte) string {
	if bytes.Contains(request, []byte(m.key())) {
		for _, value := range []string{committed, aborted} {
			if bytes.Contains(request, []byte(value)) {
				return value
			}
		}
	}
	return ""
}

// ErrUnsettled is returned if a node can neither continue nor roll back, because it cannot determine
// whether another node has committed.
var ErrUnsettled = errors.New("it is unknown whether the restore was finished")

// voteTimeout is how long a node waits until a majority confirms that the restore was not committed.
const voteTimeout = time.Minute

// preventCommit is called before this node stops its new etcd and rolls back. It sets the key to "aborted",
// so that no other node can commit. If another node has already committed, this node must not roll back.
//
// If the new cluster has no quorum, the logs of the members decide. This node stops its new etcd
// permanently, reads its own log and shares the result with the other nodes. A committed entry is in the
// logs of a majority. So if a majority confirms that its logs do not contain the entry and that it will not
// start the new etcd again, the restore was not committed and never will be.
func (m *machine) preventCommit(ctx context.Context) error {
	if len(m.others()) == 0 || m.Run.State().GoingBack {
		return nil
	}

	switch m.claimAt(ctx, m.endpoints(), aborted) {
	case committed:
		return othersFinished()
	case aborted:
		return nil
	}

	if err := m.StopEtcd(ctx); err != nil {
		return err
	}

	log, err := m.claimInLog() // etcd has stopped, so the log does not change any more
	switch {
	case err != nil:
		return err
	case log.sure && log.value == committed:
		return othersFinished()
	case log.sure && log.value == aborted:
		return nil
	}

	return m.vote(ctx, log.value != committed)
}

// vote waits until a majority of the members confirms that its logs contain no commit, or until the key can
// be claimed after all.
func (m *machine) vote(ctx context.Context, noCommit bool) error {
	state := rollbackState()
	state.NoCommit = noCommit
	e, err := m.openMeeting(ctx, state)
	if err != nil {
		return err
	}
	defer e.close()

	limited, cancel := context.WithTimeout(ctx, m.voteTimeout)
	defer cancel()

	value := ""
	err = e.wait(limited, func(answers []rendezvous.Answer) (bool, error) {
		m.noteRollbacks(e, answers)

		votes := 0
		if noCommit {
			votes++
		}
		for i, a := range answers {
			switch {
			case m.inNewCluster(a):
				if value == "" {
					value = m.claimAt(limited, m.clientURLs()[i:i+1], aborted)
				}
			case slices.Contains(m.RolledBack, e.names[i]), m.inOldCluster(a): // it has rolled back already
				votes++
			case e.follows(a) && a.State.Aborted && a.State.NoCommit:
				votes++
			}
		}
		return value != "" || votes >= m.newQuorum(), nil
	})

	switch {
	case value == committed:
		return othersFinished()
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return hint.New(fmt.Errorf("%w: no majority of the members answers: %w", ErrUnsettled, err),
		"start the other nodes again and resume the restore on all of them; or roll back on a majority of them at the same time, with --assert-rolled-back NAME for each node that has already rolled back or is destroyed")
}

// claimAt claims the key at the first endpoint that has a quorum. It returns the key's value afterwards, or
// "" if no endpoint has a quorum.
func (m *machine) claimAt(ctx context.Context, endpoints []string, value string) string {
	for _, endpoint := range endpoints {
		if ctx.Err() != nil {
			return ""
		}
		if current, err := m.claim(ctx, endpoint, value); err == nil {
			return current
		}
	}
	return ""
}
