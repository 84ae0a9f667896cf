package noderestore

import (
	"context"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// A host that runs an API server, but no etcd, takes part in a restore as a client of the members on the
// other hosts. It stops its API server and starts it again when they have committed. It cannot prevent their
// commit, and they do not wait for it: until the commit point, the data is locked for all clients (I7).

// clientPhases returns the steps on such a host. Their names are the same as on the other hosts.
func (m *machine) clientPhases() []workflow.Phase {
	stage := m.stagePhase()
	stop := workflow.Phase{Name: "stop", Steps: []workflow.Step{
		{Name: "manifests", Do: m.takeOut, Undo: m.serveAgain},
		{Name: "containers", Do: m.Halt},
		{Name: "prove", Do: func(ctx context.Context) error { return m.All().Each(ctx, noderun.Component.ProveStopped) }},
	}}
	start := workflow.Phase{Name: "start", Steps: []workflow.Step{
		{Name: "commit", Do: m.awaitCommit, Done: m.committed, Commit: true},
		{Name: "control-plane", Do: m.startClients},
	}}
	return append([]workflow.Phase{m.abortable(stage), m.abortable(stop), m.abortable(start)}, m.checks()...)
}

// awaitCommit waits until the members have committed. It returns ErrAborted if a member has stopped its old
// etcd, and rolls back after that.
func (m *machine) awaitCommit(ctx context.Context) error {
	client, err := m.newClient()
	if err != nil {
		return err
	}
	digest, err := m.plan.Decision.Digest()
	if err != nil {
		return err
	}

	var peers []string
	for _, member := range m.others() {
		peers = append(peers, member.PeerURLs[0])
	}

	limited, cancel := context.WithTimeout(ctx, m.Meet+m.Serve+m.Straggler)
	defer cancel()

	stopped := map[string]bool{} // peers whose old etcd has stopped
	next := time.Now()
	return client.Wait(limited, peers, func(answers []rendezvous.Answer) (bool, error) {
		for _, a := range answers {
			follows := a.Err == nil && a.State.PlanSHA256 == digest
			aborted := follows && a.State.Aborted
			rolledBack := stopped[a.Peer] && m.inOldCluster(a)
			if aborted || rolledBack {
				return false, fmt.Errorf("%w: %s", ErrAborted, a.Peer)
			}

			hasStopped := follows && a.State.Stopped
			stopped[a.Peer] = stopped[a.Peer] || hasStopped || m.inNewCluster(a)
		}

		if time.Now().Before(next) {
			return false, nil
		}
		m.sawCommit, _ = m.committed(limited) // an error means that it is not known yet
		next = time.Now().Add(commitInterval)
		return m.sawCommit, nil
	})
}

// commitInterval is the interval between two requests for the key of the commit point.
const commitInterval = 300 * time.Millisecond

// clientFiles returns the certificates with which the API server connects to etcd. They are from the same CA
// as the members' certificates.
func (m *machine) clientFiles() (string, rendezvous.Files, error) {
	return "", rendezvous.Files{Cert: m.Etcd.CertFile, Key: m.Etcd.KeyFile, CA: m.Etcd.CAFile}, nil
}

func (m *machine) runsEtcd() bool { return m.Part.Runs(controlplane.Etcd) }
