package etcdclient

import (
	"context"
	"errors"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Proxied reports whether the endpoint is a proxy. It watches a key that the user must be allowed to read: a member gives
// the watch the requested ID, and etcd's proxy begins with 0.
func (k *KV) Proxied(ctx context.Context, key string) (bool, error) {
	const id = 1
	m := k.members[0]
	short, cancel := k.client.short(ctx)
	defer cancel()

	stream, err := pb.NewWatchClient(m.client.ActiveConnection()).Watch(short)
	if err != nil {
		return false, m.explain(ctx, err)
	}
	create := &pb.WatchCreateRequest{WatchId: id, Key: []byte(key)}
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if err != nil && !errors.Is(err, io.EOF) { // after EOF, Recv returns the reason
		return false, m.explain(ctx, err)
	}

	created, err := stream.Recv()
	switch {
	case status.Code(err) == codes.Unimplemented: // every member has watches
		return true, nil
	case err != nil:
		return false, m.explain(ctx, err)
	}
	return !created.Canceled && created.WatchId != id, nil
}
