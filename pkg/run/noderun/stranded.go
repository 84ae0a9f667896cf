package noderun

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// questionTimeout limits a question to the old etcd, whose answer only saves time.
const questionTimeout = 500 * time.Millisecond

// KillStrandedAPIServer ends the disabled pod of an API server without a grace period, if it has no etcd with the cluster's
// data. It has no requests to finish, but would use all of that period. A period that the user has chosen always
// applies. Errors are ignored, because Halt must follow.
func (m *Machine) KillStrandedAPIServer(ctx context.Context) {
	isPod := m.Part.Runs(nodesetup.APIServerComponent) && !m.Part.manifest(nodesetup.APIServerComponent).isUnit()
	if !isPod || !m.stranded || m.GraceChosen {
		return
	}

	server := m.Part.Pod(nodesetup.APIServerComponent)
	if enabled, err := m.Old.Where(server); err != nil || enabled {
		return
	}
	alive, _ := m.Old.Alive(ctx, server)
	for _, pod := range alive {
		_ = m.Old.Runtime.Stop(ctx, pod, 0)
	}
}

// isStranded reports whether neither etcd nor the API server served when the run began, or etcd has begun an empty cluster.
func (m *Machine) isStranded(ctx context.Context) bool {
	if !m.Part.Served.Etcd {
		return !m.Part.Served.API
	}

	server, err := m.Part.Manifest(m.Run, nodesetup.APIServerComponent)
	if err != nil || len(m.Etcd.Endpoints) != 1 {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	client, endpoint, err := m.DialEtcd(ctx)
	if err != nil {
		return false
	}
	defer client.Close()

	manifests := node.Manifests{Folder: &staticpod.Folder{Files: []staticpod.File{server}}}
	_, anew, err := manifests.Emptied(ctx, client, endpoint)
	return err == nil && anew
}

// EtcdServes reports whether the node's etcd has a leader now, in whichever cluster.
func (m *Machine) EtcdServes(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	return m.hasLeader(ctx) == nil
}
