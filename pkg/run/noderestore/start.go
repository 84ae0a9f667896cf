package noderestore

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// ErrAborted is returned if another node rolls back.
var ErrAborted = reason.New(reason.AbortedByPeer, "the restore was aborted by another node")

// startEtcd starts etcd with the new directory and waits until it is ready in the new cluster, at the
// planned revision. That needs a quorum.
func (m *machine) startEtcd(ctx context.Context) error {
	if err := m.ClientsOut(); err != nil {
		return err
	}
	// Without data in that directory, etcd would create a new cluster.
	if id, err := clusterOf(m.Part.DataDir(), m.log()); err != nil || id != m.plan.Decision.ClusterID {
		return errors.Join(fmt.Errorf("%w: %s does not contain cluster %s", noderun.ErrEtcd, m.Part.DataDir(), m.plan.Decision.ClusterID), err)
	}

	if err := m.awaitTurn(ctx); err != nil {
		return err
	}
	if err := m.NewEtcd().Start(ctx); err != nil {
		return err
	}

	if err := m.WaitEtcd(ctx, m.Serve, m.abortWithOthers(m.restoredHere)); err != nil {
		return err
	}
	if err := m.checkNewVersion(ctx); err != nil {
		return err
	}
	return m.ClientsOut() // check again, because the wait may have taken long
}

// serves reports whether this node's etcd is ready in the new cluster. It does not wait.
func (m *machine) serves(ctx context.Context) (bool, error) {
	in, err := m.NewEtcd().Enabled()
	if err != nil {
		return false, err
	}
	if !in {
		return false, nil
	}
	return m.ClientsOut() == nil && m.restoredHere(ctx) == nil && m.checkNewVersion(ctx) == nil, ctx.Err()
}

// isRestored compares the status of a member with the plan.
func (m *machine) isRestored(s etcdclient.MemberStatus, member string) error {
	d := &m.plan.Decision
	switch {
	case s.Err != nil:
		return s.Err
	case notation.IDField(s.ClusterID) != d.ClusterID || notation.IDField(s.MemberID) != member:
		return fmt.Errorf("%w: %s is member %x of cluster %x, not %s of %s", noderun.ErrEtcd, s.Endpoint, s.MemberID, s.ClusterID, member, d.ClusterID)
	case s.Leader == 0:
		return fmt.Errorf("%w: %s sees no leader", noderun.ErrEtcd, s.Endpoint)
	case s.Revision < d.Revision:
		return fmt.Errorf("%w: %s is at revision %d, below %d", noderun.ErrEtcd, s.Endpoint, s.Revision, d.Revision)
	}
	return nil
}

func (m *machine) memberID() string {
	cluster, err := m.plan.Decision.Cluster()
	if err != nil { // impossible: Decode has checked it
		return ""
	}
	member, _ := cluster.Member(m.Part.Member)
	return notation.IDField(member.ID)
}

// startClients starts the components that use etcd. From then on, the API server serves the new data.
func (m *machine) startClients(ctx context.Context) error {
	m.keepHelpers(ctx)
	if err := m.unlock(ctx); err != nil {
		return err
	}
	var dropping sync.WaitGroup
	m.leasesDropped = m.released()
	dropping.Go(func() { m.dropLeases(ctx, m.leasesDropped) }) // while the API server starts
	err := m.StartClients(ctx)
	dropping.Wait()
	m.dropReleased(ctx)
	return err
}

// ErrNotCompacted is returned if clients can still read the old history, and so could continue an old watch
// without noticing the restore.
var ErrNotCompacted = errors.New("the old history is still served")

// checkRevision checks that the revisions of etcd and of the API server are above the old cluster's (I5).
func (m *machine) checkRevision(ctx context.Context) error {
	if m.runsEtcd() {
		// The API servers have just started, so etcd may answer late, or elect another leader.
		err := m.WaitEtcd(ctx, m.Serve, func(ctx context.Context) error {
			_, err := m.findMissing(ctx)
			return err
		})
		if err != nil {
			return err
		}
	}

	if m.Server == "" {
		return nil
	}

	return m.AskAPI(ctx, func(client *apiserver.Client, ctx context.Context) error {
		now, err := client.Revision(ctx)
		if err == nil && !revision.Clears(now, m.plan.Decision.Proof.Highest) {
			err = fmt.Errorf("%w: the API server is at revision %d, but the old cluster had reached %d", revision.ErrNotCleared, now, m.plan.Decision.Proof.Highest)
		}
		return err
	})
}

// checkWatches tries to continue from the last revision of the old cluster, like a client that has not
// noticed the restore. Both etcd and the API server must refuse that.
func (m *machine) checkWatches(ctx context.Context) error {
	last := m.plan.Decision.Proof.Highest
	var compacted bool
	err := m.WaitEtcd(ctx, m.Serve, func(ctx context.Context) error { // the node may have rebooted since the last step
		client, endpoint, err := m.DialEtcd(ctx)
		if err != nil {
			return err
		}
		defer client.Close()
		compacted, err = client.Compacted(ctx, endpoint, last)
		return err
	})
	if err != nil {
		return err
	}

	if !compacted {
		return hint.New(fmt.Errorf("%w by etcd at revision %d", ErrNotCompacted, last), "restart every client of the API server, controllers and kubelets first")
	}

	if m.Server == "" {
		return nil
	}
	return m.AskAPI(ctx, func(client *apiserver.Client, ctx context.Context) error { return client.Canary(ctx, last) })
}
