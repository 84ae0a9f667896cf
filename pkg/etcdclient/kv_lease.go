package etcdclient

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// HasLease reports whether a lease exists and has not expired.
func (k *KV) HasLease(ctx context.Context, id int64) (bool, error) {
	m := k.members[0]
	short, cancel := k.client.short(ctx)
	defer cancel()
	answer, err := pb.NewLeaseClient(m.client.ActiveConnection()).LeaseTimeToLive(short, &pb.LeaseTimeToLiveRequest{ID: id})
	return answer.GetTTL() > 0, m.explain(ctx, err)
}

// Grant creates a lease, and returns its ID.
func (k *KV) Grant(ctx context.Context, ttl time.Duration) (int64, error) {
	m := k.members[0]
	short, cancel := k.client.short(ctx)
	defer cancel()
	answer, err := pb.NewLeaseClient(m.client.ActiveConnection()).LeaseGrant(short, &pb.LeaseGrantRequest{TTL: int64(ttl.Seconds())})
	if err != nil {
		return 0, m.explainTxn(ctx, err)
	}
	return answer.ID, nil
}
