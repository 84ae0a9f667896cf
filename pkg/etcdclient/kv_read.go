package etcdclient

import (
	"context"
	"errors"
	"iter"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

const (
	// answerBytes limits an answer with several values, and so the memory. A larger one is dropped, and fewer keys are read.
	answerBytes = 4 << 20
	firstReads  = 8
)

// Span is a range of keys as etcd defines it. If End is "", it is only the key From.
type Span struct{ From, End string }

// Below returns the span of the keys that begin with prefix.
func Below(prefix string) Span {
	from, end := below(prefix)
	return Span{from, end}
}

// Lookup is a key at a revision.
type Lookup struct {
	Key      string
	Revision int64 // 0: the current one
}

func rangeOp(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

// Read calls visit for each lookup, in order, with its index. found is nil if the key does not exist.
func (k *KV) Read(ctx context.Context, lookups []Lookup, visit func(i int, found *mvccpb.KeyValue) error) error {
	for first := 0; first < len(lookups); {
		answer, err := k.readSome(ctx, lookups[first:])
		if err != nil {
			return err
		}

		for _, r := range answer.Responses {
			var found *mvccpb.KeyValue
			if all := r.GetResponseRange().GetKvs(); len(all) > 0 {
				found = all[0]
			}
			if err := visit(first, found); err != nil {
				return err
			}
			first++
		}
	}
	return nil
}

// readSome reads as many of the first keys as fit into a transaction, and at least one.
func (k *KV) readSome(ctx context.Context, lookups []Lookup) (*pb.TxnResponse, error) {
	for {
		n := min(len(lookups), k.reads, k.operations)
		request := &pb.TxnRequest{}
		for _, l := range lookups[:n] {
			request.Success = append(request.Success, rangeOp(&pb.RangeRequest{Key: []byte(l.Key), Revision: l.Revision}))
		}
		limit := answerBytes
		if n == 1 {
			limit = math.MaxInt32
		}

		answer, err := k.txn(ctx, request, limit)
		switch {
		case n > 1 && errors.Is(err, errTooManyOperations):
			k.operations = n / 2
		case n > 1 && errors.Is(err, ErrTooLarge):
			k.reads = n / 2
		case err != nil:
			return nil, err
		default:
			if n == k.reads && proto.Size(answer) < answerBytes/4 {
				k.reads *= 2
			}
			return answer, nil
		}
	}
}

// List returns the keys of a span at a revision, in order and without their values; 0: the current revision of each request.
func (k *KV) List(ctx context.Context, s Span, revision int64) iter.Seq2[*mvccpb.KeyValue, error] {
	const page = 1000 // before 3.7, a member loads their values, too
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		for from := s.From; ; {
			r := &pb.RangeRequest{Key: []byte(from), RangeEnd: []byte(s.End), Revision: revision, KeysOnly: true, Limit: page}
			answer, err := k.txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{rangeOp(r)}}, math.MaxInt32)
			if err != nil {
				yield(nil, err)
				return
			}

			found := answer.Responses[0].GetResponseRange()
			for _, kv := range found.GetKvs() {
				if !yield(kv, nil) {
					return
				}
				from = string(kv.Key) + "\x00"
			}
			if !found.GetMore() {
				return
			}
		}
	}
}

// ModRevision is a [ModReader].
func (k *KV) ModRevision(ctx context.Context, key []byte, at int64) (mod int64, err error) {
	err = k.Read(ctx, []Lookup{{string(key), at}}, func(_ int, found *mvccpb.KeyValue) error {
		mod = found.GetModRevision()
		return nil
	})
	return mod, err
}

// Revision returns the current revision of the cluster. It reads a key for that, so that it also checks the quorum and
// the permission.
func (k *KV) Revision(ctx context.Context, key string) (int64, error) {
	request := &pb.TxnRequest{Success: []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: []byte(key), CountOnly: true})}}
	answer, err := k.txn(ctx, request, answerBytes)
	return answer.GetHeader().GetRevision(), err
}
