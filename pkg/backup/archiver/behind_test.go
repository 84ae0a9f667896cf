package archiver

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// behind is a follower that lacks the last entries of the Raft log until a majority confirms a read. It has
// the last revision, because these entries made none: for example, they granted leases.
type behind struct {
	pb.UnimplementedKVServer
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedClusterServer
	pb.UnimplementedWatchServer
	caughtUp atomic.Bool
	others   atomic.Int32 // how many further status requests another member answers, as behind a proxy
}

func header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: 1, MemberId: 2, Revision: 100, RaftTerm: 3}
}

func (b *behind) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	b.caughtUp.Store(true)
	return &pb.RangeResponse{Header: header()}, nil
}

func (b *behind) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	if b.others.Add(-1) >= 0 {
		return &pb.StatusResponse{Header: &pb.ResponseHeader{ClusterId: 1, MemberId: 5}, Leader: 5}, nil
	}
	index := uint64(104)
	if b.caughtUp.Load() {
		index = 130
	}
	return &pb.StatusResponse{Header: header(), Leader: 5, RaftTerm: 3, RaftIndex: index, RaftAppliedIndex: index}, nil
}

func (b *behind) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Header: header(), Members: []*pb.Member{{ID: 2}}}, nil
}

func (b *behind) Watch(stream grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]) error {
	request, err := stream.Recv()
	if err != nil {
		return err
	}
	return stream.Send(&pb.WatchResponse{Header: header(), WatchId: request.GetCreateRequest().GetWatchId(), Created: true})
}

// start serves until the end of the test, and returns a client.
func (b *behind) start(t *testing.T) *etcd {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	server := grpc.NewServer()
	pb.RegisterKVServer(server, b)
	pb.RegisterMaintenanceServer(server, b)
	pb.RegisterClusterServer(server, b)
	pb.RegisterWatchServer(server, b)
	go func() { _ = server.Serve(listener) }() // until Stop
	t.Cleanup(server.Stop)
	endpoint := fmt.Sprint("http://", listener.Addr())
	client, err := etcdclient.Dial(t.Context(), etcdclient.Config{Endpoints: []string{endpoint}})
	kit.Must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return &etcd{Client: client}
}

// TestFollowerIsBehind connects to a follower that lacks the last entries of the Raft log. It must not count
// as a restored cluster, in which the difference between index and revision is smaller, too.
func TestFollowerIsBehind(t *testing.T) {
	t.Parallel()
	_, is, err := new(behind).start(t).connect(t.Context())
	kit.Must(t, err)
	if is.Ahead != 30 || is.Log.Ahead != 4 {
		t.Errorf("its log is %d to %d entries ahead, not 4 to 30", is.Log.Ahead, is.Ahead)
	}
}

// TestOtherMembersAnswer repeats a status request until the member answers that has confirmed the revision.
func TestOtherMembersAnswer(t *testing.T) {
	t.Parallel()
	b := &behind{}
	m, _, err := b.start(t).connect(t.Context())
	kit.Must(t, err)
	b.others.Store(maxStatusRequests - 1)
	if _, ahead, err := m.log(t.Context()); err != nil || ahead != 30 {
		t.Errorf("the member answers the last request: %d entries ahead, %v", ahead, err)
	}
	b.others.Store(maxStatusRequests)
	if _, ahead, err := m.log(t.Context()); err == nil {
		t.Errorf("the member answers no request: %d entries ahead", ahead)
	}
}
