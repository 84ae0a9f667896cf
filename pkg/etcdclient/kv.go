package etcdclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// ErrTooLarge is returned for a request that exceeds etcd's --max-request-bytes.
var ErrTooLarge = errors.New("the request is too large")

// ErrNoSpace is returned for a write that etcd refuses because its database has reached the quota.
var ErrNoSpace = errors.New("the database is full")

// errTooManyOperations is returned for a transaction that exceeds etcd's --max-txn-ops.
var errTooManyOperations = errors.New("the transaction has too many operations")

const (
	// outageTimeout is how long a KV repeats a request that gets no answer. An election takes a few seconds.
	outageTimeout = 15 * time.Second
	retryPause    = 200 * time.Millisecond
)

// KV reads and writes many keys. It needs no other permissions than those for these keys. If a member fails, it
// continues with the next one. etcd does not report its limits for a transaction, so KV learns them from refusals.
// Only one goroutine may use it.
type KV struct {
	client  *Client
	members []*member // requests go to the first one
	cluster uint64    // ID in the first answer; 0: there was none yet

	operations int // most operations in a transaction
	writeBytes int // most bytes of keys and values in a transaction with several keys
	reads      int // keys in the next read, which depends on the size of the last values
}

// KV returns a KV for the voters that answer.
func (c *Client) KV(ctx context.Context) (*KV, error) {
	all := c.Members(ctx)
	for i, s := range all {
		if loggedIn := c.members[i].err == nil; loggedIn && errors.Is(s.Err, ErrDenied) { // some versions only answer root
			all[i] = MemberStatus{Endpoint: s.Endpoint}
		}
	}
	best, _, err := Best(all)
	if err != nil {
		return nil, err
	}

	k := &KV{client: c, operations: defaultOperations, writeBytes: defaultWriteBytes, reads: firstReads}
	for i, s := range all {
		switch {
		case s.Endpoint == best.Endpoint:
			k.members = slices.Insert(k.members, 0, c.members[i])
		case s.Err == nil && !s.Learner:
			k.members = append(k.members, c.members[i])
		}
	}
	return k, nil
}

// Endpoint returns the endpoint to which the next request goes.
func (k *KV) Endpoint() string { return k.members[0].endpoint }

// MemberList returns the members of the cluster.
func (k *KV) MemberList(ctx context.Context) ([]Member, error) {
	return k.client.MemberList(ctx, k.Endpoint())
}

// Snapshot is like [Client.Snapshot]. The snapshot contains all writes that were acknowledged before the last read.
func (k *KV) Snapshot(ctx context.Context, sink Sink, opts StreamOptions) error {
	_, err := k.client.Snapshot(ctx, k.Endpoint(), sink, opts)
	return err
}

// State returns the alarms of the member that gets the requests. It has none if the user may not read the status.
func (k *KV) State(ctx context.Context) soundness.State {
	return k.client.StateAt(ctx, k.client.Status(ctx, k.Endpoint()))
}

// txn sends a transaction, and repeats it until a member answers. So it must only write if a comparison shows that it has
// not done so before. answerLimit is in bytes.
func (k *KV) txn(ctx context.Context, request *pb.TxnRequest, answerLimit int) (*pb.TxnResponse, error) {
	began := time.Now()
	for attempt := 1; ; attempt++ {
		m := k.members[0]
		short, cancel := k.client.short(ctx)
		answer, err := pb.NewKVClient(m.client.ActiveConnection()).Txn(short, request,
			grpc.MaxCallSendMsgSize(math.MaxInt32), grpc.MaxCallRecvMsgSize(answerLimit))
		cancel()
		if err == nil {
			return answer, k.checkCluster(answer.GetHeader().GetClusterId())
		}

		exhausted := attempt >= len(k.members) && time.Since(began) > outageTimeout
		if !temporary(err) || exhausted || !task.Wait(ctx, retryPause) {
			return nil, m.explainTxn(ctx, err)
		}
		k.members = append(k.members[1:], m)
	}
}

// temporary reports whether a request may succeed if it is repeated. A member drops proposals while the leader changes.
func temporary(err error) bool {
	why := messageOf(err)
	return disconnected(err) || why == rpctypes.ErrTooManyRequests.Error() || why == "raft proposal dropped"
}

// checkCluster returns an error if an answer is from another cluster than the first one.
func (k *KV) checkCluster(id uint64) error {
	if k.cluster = cmp.Or(k.cluster, id); id != k.cluster {
		return hint.New(fmt.Errorf("%w: %s is in cluster %x, and earlier answers were from %x", ErrDifferentClusters, k.Endpoint(), id, k.cluster),
			"give endpoints of one cluster only")
	}
	return nil
}

// explainTxn is like explain, with the errors that only reads and writes of keys have.
func (m *member) explainTxn(ctx context.Context, err error) error {
	explained := m.explain(ctx, err)
	switch why := messageOf(err); {
	case why == rpctypes.ErrTooManyOps.Error():
		return fmt.Errorf("%.0w%w", errTooManyOperations, explained)
	case why == rpctypes.ErrRequestTooLarge.Error(), strings.Contains(why, "larger than max"): // gRPC has a limit, too
		return fmt.Errorf("%.0w%w", ErrTooLarge, explained)
	case why == rpctypes.ErrCompacted.Error():
		return fmt.Errorf("%.0w%w", keyspace.ErrCompacted, explained)
	case why == rpctypes.ErrFutureRev.Error():
		return fmt.Errorf("%.0w%w", keyspace.ErrFuture, explained)
	case why == rpctypes.ErrNoSpace.Error():
		return hint.New(fmt.Errorf("%.0w%w", ErrNoSpace, explained),
			"a compaction frees space, but also removes the deleted keys from etcd's history, so save a snapshot first. See: %s", hint.Help("nospace"))
	case why == rpctypes.ErrPermissionDenied.Error():
		return m.cfg.advise(explained, "select fewer keys, or log in as a user with the permission readwrite for all of them", "--user root:PASSWORD")
	}
	return explained
}
