package noderestore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
)

// restoredHere checks that the node's own etcd is running in the new cluster.
func (m *machine) restoredHere(ctx context.Context) error {
	client, err := m.dialNew(ctx, m.Etcd.Endpoints[0])
	if err != nil {
		return err
	}
	defer client.Close()
	return m.isRestored(client.Members(ctx)[0], m.memberID())
}

// findMissing returns the names of the members that are not running in the new cluster. It returns an error
// if this node's own etcd is one of them, or if there is no quorum.
func (m *machine) findMissing(ctx context.Context) (missing []string, err error) {
	others := m.others()
	if err := m.restoredHere(ctx); err != nil {
		return nil, err
	}
	if len(others) == 0 {
		return nil, nil
	}

	if err := m.findClientURLs(ctx); err != nil {
		return nil, err
	}
	statuses, err := m.statuses(ctx, m.loggedIn(m.clientURLs()...))
	if err == nil && slices.ContainsFunc(statuses, func(s etcdclient.MemberStatus) bool { return hasOwnUsers(s.Err) }) {
		cfg := m.Etcd
		cfg.Endpoints = m.clientURLs()
		statuses, err = m.statuses(ctx, cfg)
	}
	if err != nil {
		return nil, err
	}

	var last error
	for i, s := range statuses {
		if err := m.isRestored(s, notation.IDField(others[i].ID)); err != nil {
			missing = append(missing, others[i].Name)
			last = err
		}
	}

	if len(others)+1-len(missing) < m.newQuorum() {
		return nil, last
	}
	return missing, nil
}

func (m *machine) statuses(ctx context.Context, cfg etcdclient.Config) ([]etcdclient.MemberStatus, error) {
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.Members(ctx), nil
}

// findClientURLs reads the client URLs of the other members from the node's own etcd. Members publish them
// when they start.
func (m *machine) findClientURLs(ctx context.Context) error {
	endpoint := m.Etcd.Endpoints[0]
	client, err := m.dialNew(ctx, endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	members, err := client.MemberList(ctx, endpoint)
	for _, e := range members {
		if len(e.ClientURLs) > 0 {
			m.publishedURLs[e.Name] = e.ClientURLs[0]
		}
	}
	return err
}

// waitMembers waits until all members are ready. As soon as there is a quorum, it waits for the other
// members for at most Options.Straggler, because they can also join after the commit point, when the run is
// resumed on their nodes. It returns earlier if another node commits or rolls back.
func (m *machine) waitMembers(ctx context.Context) error {
	var since time.Time // when the new cluster got a quorum
	return m.WaitEtcd(ctx, m.Serve+m.Straggler, m.abortWithOthers(func(ctx context.Context) error {
		missing, err := m.findMissing(ctx)
		switch {
		case err != nil:
			since = time.Time{}
			return err
		case len(missing) == 0:
			return nil
		case since.IsZero():
			since = time.Now()
		}

		value, err := m.claimed(ctx, m.Etcd.Endpoints[0])
		switch {
		case err != nil:
			return err
		case value == aborted:
			return fmt.Errorf("%w: according to the key %s", ErrAborted, m.key())
		case value != committed && time.Since(since) < m.Straggler:
			return fmt.Errorf("%w: a quorum is ready, but not %s", noderun.ErrEtcd, strings.Join(missing, ", "))
		}

		for _, name := range missing {
			if err := m.Run.Missing(name); err != nil {
				return err
			}
		}
		return nil
	}))
}

// abortWithOthers returns a function that calls ask. While ask fails, that function also checks whether
// another node is rolling back, and then returns a final error.
func (m *machine) abortWithOthers(ask func(context.Context) error) func(context.Context) error {
	next := time.Now().Add(time.Second) // ask usually succeeds before that
	return func(ctx context.Context) error {
		err := ask(ctx)
		if err != nil && len(m.others()) > 0 && time.Now().After(next) {
			if name := m.findRollingBack(ctx); name != "" {
				err = fmt.Errorf("%w: %s", ErrAborted, name)
			}
			next = time.Now().Add(time.Second)
		}

		if errors.Is(err, ErrAborted) {
			return noderun.Final(err)
		}
		return err
	}
}

// findRollingBack returns the name of the first other node that is rolling back, or has rolled back and is
// running its old etcd again. It returns "" if there is none.
func (m *machine) findRollingBack(ctx context.Context) string {
	client, err := m.newClient()
	if err != nil {
		return ""
	}
	asking, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, e := range m.others() {
		s, err := client.Ask(asking, e.PeerURLs[0])
		if m.isRollingBack(e.Name, rendezvous.Answer{State: s, Err: err}) {
			return e.Name
		}
	}
	return ""
}

// newClient returns a client that reads the states of the other nodes without publishing one.
func (m *machine) newClient() (*rendezvous.Client, error) {
	_, files, err := m.meetingPlace()
	if err != nil {
		return nil, err
	}
	client, err := rendezvous.NewClient(files)
	if err == nil {
		client.Member = m.Part.Member
	}
	return client, err
}

// isRollingBack reports whether the answer of a member shows that it is rolling back or has rolled back. It
// remembers members that have reported this themselves.
func (m *machine) isRollingBack(member string, a rendezvous.Answer) bool {
	digest, err := m.plan.Decision.Digest()
	reported := err == nil && a.Err == nil && a.State.Aborted && a.State.PlanSHA256 == digest
	if reported {
		m.rollingBack[member] = true
	}
	return reported || m.inOldCluster(a)
}
