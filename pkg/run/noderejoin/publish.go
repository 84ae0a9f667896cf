package noderejoin

// A new member serves clients only after it has applied the Raft entry in which it publishes its client URLs. It proposes
// that entry at its first contact with the leader. If the leader applies the entry before it makes the snapshot for this
// member, the member gets the result but never the entry. It then waits 7 s, and publishes again (publishV3 in etcd's
// server/etcdserver/server.go). The order is a race inside the leader. After a restart, the member needs no snapshot, and
// serves at once.

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
)

const (
	// restartWindow is how long after etcd's start a restart still saves time. If the data takes longer to arrive, loading
	// it again takes as long as the rest of etcd's own wait.
	restartWindow = 3 * time.Second
	// serveDelay is how long a member may take from applying its entry until it answers a client.
	serveDelay = 400 * time.Millisecond
	// publishInterval is the time between two requests for the member's own list.
	publishInterval = 50 * time.Millisecond
	// maxMemberList limits that list, in bytes.
	maxMemberList = 1 << 20
)

// errPublishMissed means that the member has its data, but waits for an entry that will not arrive.
var errPublishMissed = errors.New("etcd has missed its own entry")

// awaitServing waits until the new etcd serves. It calls restart once if etcd has missed its entry.
func (m *machine) awaitServing(ctx context.Context, peer *http.Client, restart func(context.Context) error) error {
	first, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() {
		if m.awaitPublished(first, peer) {
			task.Wait(first, serveDelay)
			end(errPublishMissed)
		}
	}()

	err := m.WaitEtcd(first, m.Serve, m.serves)
	if err == nil || !errors.Is(context.Cause(first), errPublishMissed) {
		return err
	}

	if err := restart(ctx); err != nil {
		return err
	}
	return m.WaitEtcd(ctx, m.Serve, m.serves)
}

// peerClient returns a client for the peer port of the node's etcd, or nil if its certificates cannot be read. The rejoin
// then only takes longer.
func (m *machine) peerClient() *http.Client {
	file, err := m.OldEtcd().Manifest()
	if err != nil {
		return nil
	}
	files, err := rendezvous.PeerFiles(file.Manifest, kubeadm.Node{})
	if err != nil {
		return nil
	}
	client, _ := rendezvous.PeerClient(files)
	return client
}

// awaitPublished reports whether the member's own data contains its client URLs within restartWindow.
func (m *machine) awaitPublished(ctx context.Context, peer *http.Client) bool {
	if peer == nil {
		return false
	}
	defer peer.CloseIdleConnections()

	ctx, cancel := context.WithTimeout(ctx, restartWindow)
	defer cancel()
	for ctx.Err() == nil {
		if isPublished(ctx, peer, m.plan.PeerURLs[0]) {
			return true
		}
		task.Wait(ctx, publishInterval)
	}
	return false
}

// isPublished reports whether the member at a peer URL lists itself with client URLs. The peer port answers before the
// member serves clients.
func isPublished(ctx context.Context, peer *http.Client, peerURL string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, peerURL+"/members", nil)
	if err != nil {
		return false
	}

	response, err := peer.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()

	type member struct{ PeerURLs, ClientURLs []string }
	var members []member
	if err := json.NewDecoder(io.LimitReader(response.Body, maxMemberList)).Decode(&members); err != nil {
		return false
	}
	return slices.ContainsFunc(members, func(m member) bool {
		return slices.Contains(m.PeerURLs, peerURL) && len(m.ClientURLs) > 0
	})
}
