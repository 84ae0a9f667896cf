package noderestore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// A node that rolls back informs the other nodes, so that they do not wait for it. It publishes that state
// until all of them have read it, and only then starts its old etcd, which needs the same address. Each
// node that reads the state rolls back, too, and also informs the other nodes.
//
// If a single node rolls back although the other nodes have finished, that causes no damage: its old
// cluster has no quorum then, and so its API server gets no data. That does not hold if the nodes had the data of
// several clusters. Each node then needs a majority that confirms that the restore was not committed (I6).

// announceTimeout is how long a node that rolls back tries to inform nodes that do not answer. A node that
// began at the same time has reached the meeting by then.
const announceTimeout = 15 * time.Second

// lingerTime is how long a node continues to publish its state after all have read it, because other nodes
// may still be counting answers.
const lingerTime = time.Second

// rollbackState returns the state that a node publishes while it rolls back and has no new etcd.
func rollbackState() rendezvous.State {
	return rendezvous.State{Phase: "back", Aborted: true, NoCommit: true}
}

// abortMeeting is called before a node rolls back that has confirmed to the other nodes that it has
// stopped. Because of that, another node may have started its new etcd. Then the commit point decides.
func (m *machine) abortMeeting(ctx context.Context) error {
	state := m.Run.State()
	if _, started := state.Step("start/etcd"); started || state.GoingBack || len(m.others()) == 0 {
		return nil // preventCommit decides this, or has already decided it
	}
	if len(m.plan.Decision.OldClusters) > 0 {
		return m.vote(ctx, true) // its log cannot have the commit, because its new etcd has never run
	}

	value := ""
	m.announce(ctx, func(ctx context.Context, answers []rendezvous.Answer) bool {
		for i, a := range answers {
			if m.inNewCluster(a) && value == "" {
				value = m.claimAt(ctx, m.clientURLs()[i:i+1], aborted)
			}
		}
		return value != ""
	})

	if value == committed {
		return othersFinished()
	}
	return nil
}

func othersFinished() error {
	return fmt.Errorf("%w: another node has finished the restore", workflow.ErrCommitted)
}

// inNewCluster reports whether an answer is from an etcd of the new cluster.
func (m *machine) inNewCluster(a rendezvous.Answer) bool {
	return a.Err == nil && a.State.ClusterID != 0 && notation.IDField(a.State.ClusterID) == m.plan.Decision.ClusterID
}

// inOldCluster reports whether an answer is from an etcd of another cluster, which must be the old one.
func (m *machine) inOldCluster(a rendezvous.Answer) bool {
	return a.Err == nil && a.State.ClusterID != 0 && !m.inNewCluster(a)
}

// isLeftBehind reports whether this node's etcd is in the old cluster while another node is running a newer
// cluster that was restored without this node. Then the old cluster will not get a quorum again.
func (m *machine) isLeftBehind(ctx context.Context) bool {
	_, files, err := m.meetingPlace()
	if err != nil {
		return false
	}
	client, err := rendezvous.NewClient(files)
	if err != nil {
		return false
	}

	cluster, err := m.plan.Decision.Cluster()
	if err != nil { // impossible: Decode has checked it
		return false
	}
	self, _ := cluster.Member(m.Part.Member)
	here, err := client.Ask(ctx, self.PeerURLs[0])
	if err != nil || here.ClusterID == 0 {
		return false
	}

	return slices.ContainsFunc(m.others(), func(other membership.Member) bool {
		there, err := client.Ask(ctx, other.PeerURLs[0])
		return err == nil && there.ClusterID != 0 && there.ClusterID != here.ClusterID
	})
}

// informOthers informs the other nodes that this one rolls back, unless they already know.
func (m *machine) informOthers(ctx context.Context) {
	if len(m.others()) > 0 {
		m.announce(ctx, func(context.Context, []rendezvous.Answer) bool { return false })
	}
}

// announce informs the other nodes that this one rolls back, until all have read it or enough returns true.
// If that is not possible, for example because the old etcd uses the address, the node rolls back anyway.
func (m *machine) announce(ctx context.Context, enough func(context.Context, []rendezvous.Answer) bool) {
	if m.announced {
		return
	}

	e, err := m.openMeeting(ctx, rollbackState())
	if err != nil {
		return
	}
	defer e.close()

	limited, cancel := context.WithTimeout(ctx, m.announceTimeout)
	defer cancel()

	_ = e.wait(limited, func(answers []rendezvous.Answer) (bool, error) {
		m.noteRollbacks(e, answers)
		if enough(limited, answers) {
			return true, nil
		}

		for i, a := range answers {
			switch {
			case m.rollingBack[e.names[i]] && !e.follows(a): // a node that still answers may be waiting for this vote
			case e.hasRead(e.names[i]) && !m.inNewCluster(a):
			case m.resumedRollback && m.inOldCluster(a): // that node has rolled back earlier
			default:
				return false, nil
			}
		}

		m.announced = true
		return true, nil
	})

	if m.announced {
		task.Wait(limited, lingerTime) // other nodes may still be counting answers
	}
	m.announced = m.announced || limited.Err() != nil
}

// noteRollbacks records which nodes have reported that they roll back. They need not be informed.
func (m *machine) noteRollbacks(e *meeting, answers []rendezvous.Answer) {
	for i, a := range answers {
		if e.follows(a) && a.State.Aborted {
			m.rollingBack[e.names[i]] = true
		}
	}
}
