//go:build e2e

package outage

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// client is a connection to one member. Unlike etcd's own client, it repeats no request.
type client struct {
	pb.KVClient
	pb.ClusterClient
	pb.MaintenanceClient
}

// call connects to a member for some requests.
func (w *world) call(m *machine, requests func(context.Context, client) error) error {
	conn, err := grpc.NewClient("passthrough:///"+m.ClientAddress(), grpc.WithContextDialer(w.Dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Second)
	defer cancel()
	if err := requests(ctx, client{pb.NewKVClient(conn), pb.NewClusterClient(conn), pb.NewMaintenanceClient(conn)}); err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	return nil
}

func (w *world) put(m *machine, key, value string) error {
	return w.call(m, func(ctx context.Context, c client) error {
		_, err := c.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(value)})
		return err
	})
}

// view is what a member serves with a quorum. The zero value is that of a member that does not serve.
type view struct {
	clusterID uint64
	memberID  uint64
	leaderID  uint64
	revision  int64
	members   []*pb.Member
	writes    writes // that have the right value
}

// cluster identifies the cluster. Its ID is not enough, because --force-new-cluster keeps it.
func (v view) cluster() string {
	if v.clusterID == 0 {
		return "no cluster"
	}
	text := fmt.Sprintf("cluster %x of", v.clusterID)
	for _, member := range v.members {
		text += fmt.Sprintf(" %x", member.ID)
	}
	if len(v.members) == 1 { // etcdutl gives the same IDs to each member that it restores without flags
		text += fmt.Sprint(" ", v.members[0].Name, v.members[0].PeerURLs)
	}
	return text
}

// idOf returns the ID of a machine's member, or 0 if it has none.
func (v view) idOf(m *machine) uint64 {
	for _, member := range v.members {
		if slices.Contains(member.PeerURLs, m.PeerURL()) {
			return member.ID
		}
	}
	return 0
}

func (w *world) viewOf(m *machine) (v view, err error) {
	err = w.call(m, func(ctx context.Context, c client) error {
		status, err := c.Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		if status.Leader == 0 {
			return rpctypes.ErrNoLeader
		}
		keys, err := c.Range(ctx, &pb.RangeRequest{Key: []byte(keyPrefix), RangeEnd: []byte(keyPrefix + "~")})
		if err != nil {
			return err
		}
		list, err := c.MemberList(ctx, &pb.MemberListRequest{})
		if err != nil {
			return err
		}
		v = view{clusterID: list.Header.ClusterId, memberID: list.Header.MemberId, leaderID: status.Leader, revision: keys.Header.Revision, members: list.Members}
		for _, kv := range keys.Kvs {
			if found := writesIn(kv.Key); len(found) == 1 && found[0].value() == string(kv.Value) {
				v.writes = append(v.writes, found[0])
			}
		}
		return nil
	})
	return v, err
}

// views returns the view of each member that serves.
func (w *world) views() map[*machine]view {
	all := map[*machine]view{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, m := range w.Machines {
		requests.Go(func() {
			if v, err := w.viewOf(m); err == nil {
				mu.Lock()
				defer mu.Unlock()
				all[m] = v
			}
		})
	}
	requests.Wait()
	return all
}

// awaitView waits until a member serves, before the outage.
func (w *world) awaitView(m *machine) (v view) {
	w.await(ruleSetup, "a member does not serve", func() (err error) {
		v, err = w.viewOf(m)
		return err
	})
	return v
}
