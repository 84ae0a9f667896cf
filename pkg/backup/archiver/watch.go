package archiver

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// transaction is a revision that a watch delivers.
type transaction struct {
	revision int64
	records  []archive.Record
	leases   []int64
}

// compactedError is returned if etcd has compacted revisions that should be watched.
type compactedError struct{ to int64 }

func (c *compactedError) Error() string {
	return fmt.Sprintf("the revisions up to %d are compacted", c.to)
}

// events is a watch of all keys.
type events struct {
	stream pb.Watch_WatchClient
	after  int64 // the last revision that was sent to the reader

	id      int64  // of the watch
	proxied bool   // a proxy has chosen the ID, and may continue the watch with another cluster
	cluster uint64 // ID of the cluster that sends the messages; 0: unknown

	messages int           // number of messages since the time in since
	since    time.Time     // zero while the watch is being renewed
	within   time.Duration // the watch is renewed if it delivers as many messages as busy in less time
}

// hugeMessage is the maximum size of a message. etcd cannot split a single event.
const hugeMessage = math.MaxInt32

// openWatch requests all revisions from start on. It returns an error if some may be incomplete, or if the
// cluster has not reached the revision seen. It does not use the Watch method of etcd's client, because this
// has a buffer without a limit, and silently continues at another member, whose cluster may have been
// restored.
func openWatch(ctx context.Context, client *clientv3.Client, start, seen int64) (*events, error) {
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(
		clientv3.WithRequireLeader(ctx), // otherwise a member without a quorum would send nothing, and no error
		grpc.MaxCallRecvMsgSize(hugeMessage))
	if err != nil {
		return nil, err
	}

	e := &events{stream: stream, after: start - 1, since: time.Now(), within: busyTime}
	if err := e.create(); err != nil {
		return nil, err
	}

	created, err := stream.Recv()
	if err == nil {
		err = endReason(created)
	}
	e.id = created.GetWatchId()
	e.proxied = e.id != watchID
	if at := created.GetHeader().GetRevision(); err == nil && !e.proxied && at < seen { // the watch would silently wait for these revisions
		err = wentBack(seen, at)
	}
	return e, err
}

// watchID is the ID of every watch. A server keeps the unsent events of a watch that has ended in memory
// until there is another watch with the same ID. etcd's proxy ignores the requested ID, and begins with 0.
const watchID = 1

// create starts a watch at the last known revision, not at the next one. If this next one is the compacted
// revision, etcd accepts the watch, but some servers omit its deletes.
//
// It requests no fragments, because etcd needs minutes to split a revision with many thousand events.
func (e *events) create() error {
	everything := &pb.WatchCreateRequest{WatchId: watchID, Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: e.after}
	return e.stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: everything}})
}

// etcd sends a separate message for each revision to a watch that is up to date. In a very busy cluster, this
// costs a fifth of the write speed. A new watch that starts a little in the past gets all revisions of a tenth
// of a second in one message. But etcd may compact revisions between the two watches, so the watch is only
// renewed if messages arrive faster than this.
const (
	busy     = 256 // messages
	busyTime = 100 * time.Millisecond
)

// renew ends the watch if messages arrive too fast, so that a new one can begin.
func (e *events) renew() error {
	if e.since.IsZero() || e.proxied {
		return nil
	}

	e.messages++
	if e.messages < busy {
		return nil
	}

	now := time.Now()
	fast := now.Sub(e.since) < e.within
	e.messages = 0
	e.since = now
	if !fast {
		return nil
	}

	e.since = time.Time{}
	return e.stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: e.id}}})
}

// restart begins a new watch after renew has ended the last one.
func (e *events) restart() error {
	e.since = time.Now()
	return e.create()
}

// wentBack returns the error for a cluster that was restored, so that its revision is lower than before.
func wentBack(from, to int64) error {
	return fmt.Errorf("the cluster went back from revision %d to %d", from, to)
}

// checkSender returns an error if a message comes from another cluster than the ones before.
func (e *events) checkSender(h *pb.ResponseHeader) error {
	if e.cluster != 0 && h.GetClusterId() != 0 && h.GetClusterId() != e.cluster {
		return errReplaced
	}
	e.cluster = max(e.cluster, h.GetClusterId())
	return nil
}

// endReason returns why the member has ended the watch, or nil if it has not.
func endReason(resp *pb.WatchResponse) error {
	switch {
	case resp.GetCompactRevision() > 0:
		return &compactedError{resp.GetCompactRevision()}
	case resp.GetCanceled():
		return fmt.Errorf("the member ended the watch: %s", resp.GetCancelReason())
	}
	return nil
}

// read sends every revision once and complete, until it fails or ctx ends.
func (e *events) read(ctx context.Context, out chan<- transaction) error {
	var t transaction
	send := func() error {
		if t.records == nil {
			return nil
		}
		select {
		case out <- t:
			e.after = t.revision
			t = transaction{}
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	for {
		resp, err := e.stream.Recv()
		if err == nil {
			err = e.checkSender(resp.GetHeader())
		}
		switch {
		case err != nil:
			return err
		case resp.GetCanceled() && e.since.IsZero():
			err = e.restart()
		default:
			err = endReason(resp)
		}
		if err != nil {
			return err
		}

		for _, event := range resp.GetEvents() {
			rev := event.GetKv().GetModRevision()
			if rev <= e.after {
				continue
			}
			if rev != t.revision {
				if err := send(); err != nil {
					return err
				}
				t.revision = rev
			}
			if err := t.add(event); err != nil {
				return err
			}
		}

		if err := errors.Join(send(), e.renew()); err != nil {
			return err
		}
	}
}

// add appends an event in the format in which etcd stores it.
func (t *transaction) add(e *mvccpb.Event) error {
	kv := e.GetKv()
	gone := e.GetType() == mvccpb.DELETE
	if gone {
		kv = &mvccpb.KeyValue{Key: kv.GetKey()}
	}

	value, err := proto.Marshal(kv)
	if err != nil {
		return err
	}

	t.records = append(t.records, archive.Record{Value: value, Delete: gone})
	if lease := kv.GetLease(); lease != 0 {
		t.leases = append(t.leases, lease)
	}
	return nil
}
