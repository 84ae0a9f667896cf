package etcdclient

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
)

// SaveOptions are the options of Save.
type SaveOptions struct {
	StreamOptions
	Force  bool   // replace an existing file, unless it is an intact snapshot with better data
	Member uint64 // ID of the member, which shows whether an alarm CORRUPT concerns its data; 0: Save asks the member

	AllowCorrupt bool // create the file even if an alarm CORRUPT may concern its data
}

// Saved describes a snapshot file that was written and synced.
type Saved struct {
	Path   string
	Size   int64  // bytes, before compression
	SHA256 string // of the database, hexadecimal; the snapshot ends with it
	Status *snapshot.Status

	FileSHA256 string // of the database and its trailer, before compression
}

// Save writes a snapshot of the member at endpoint to the file path, which is compressed if it ends in .zst or .gz.
// The file only appears when it is complete, matches the member's digest, has a readable database, and is synced.
// Package savefile has the rules for replacing a file, and for data that may be corrupt.
//
// The file lacks the alarms CORRUPT of other members, because a restore could not know that they do not concern its data.
func (c *Client) Save(ctx context.Context, endpoint, path string, opts SaveOptions) (Saved, error) {
	target := savefile.Target{Path: path, Force: opts.Force, AllowCorrupt: opts.AllowCorrupt, NoDigest: true}
	if err := target.Check(); err != nil {
		return Saved{}, err
	}
	state := c.StateAt(ctx, c.Status(ctx, endpoint))
	target.Member = cmp.Or(opts.Member, state.Member)
	state.Member = target.Member

	file, err := target.Create()
	if err != nil {
		return Saved{}, err
	}
	defer file.Discard()

	var saved Saved
	if state.ClearsAny() {
		saved, err = c.receiveCleared(ctx, endpoint, file.Draft(), state.Member, opts.StreamOptions)
	} else {
		saved, err = c.receive(ctx, endpoint, file, opts.StreamOptions)
	}
	if err != nil {
		return Saved{}, err
	}

	written, err := file.Commit(ctx)
	if err != nil {
		return Saved{}, err
	}
	saved.Path = path
	saved.Status = written.Status
	return saved, nil
}

// receive writes a snapshot to sink, and returns its size and hashes.
func (c *Client) receive(ctx context.Context, endpoint string, sink Sink, opts StreamOptions) (Saved, error) {
	received, err := c.Snapshot(ctx, endpoint, sink, opts)
	return Saved{Size: received.Size, SHA256: hex.EncodeToString(received.SHA256[:]), FileSHA256: received.FileSHA256}, err
}

// receiveCleared is like receive, but removes the alarms CORRUPT of all members except the one with this ID.
func (c *Client) receiveCleared(ctx context.Context, endpoint string, file *scratch.File, member uint64, opts StreamOptions) (Saved, error) {
	if _, err := c.Snapshot(ctx, endpoint, file, opts); err != nil {
		return Saved{}, err
	}
	cleared, _, err := restore.Raise(ctx, file.OS(), restore.Config{Path: endpoint, Member: member, Bump: restore.Bump{Mode: restore.BumpBy}})
	if err != nil {
		return Saved{}, file.Explain(err)
	}

	whole := sha256.New()
	size, err := io.Copy(whole, io.NewSectionReader(file.OS(), 0, math.MaxInt64))
	return Saved{Size: size, SHA256: cleared.SHA256, FileSHA256: hex.EncodeToString(whole.Sum(nil))}, err
}

// Progress receives the progress of a long task. Add may be called from several goroutines.
type Progress interface {
	Start(what string, total int64)
	Add(n int64)
	Finish()
}

type noProgress struct{}

func (noProgress) Start(string, int64) {}
func (noProgress) Add(int64)           {}
func (noProgress) Finish()             {}

// DefaultStallTimeout is the default of StreamOptions.StallTimeout.
const DefaultStallTimeout = 30 * time.Second

// Limits for the memory of a stream. Each of its two queues contains up to queueLength messages. etcd sends
// messages of 32 KiB.
const (
	queueLength    = 256
	maxMessageSize = 64 << 10 // a larger message is refused
)

// Sink receives a snapshot: first one call of Begin with the size of the complete snapshot in bytes, then
// its data in order.
type Sink interface {
	Begin(size int64) error
	io.Writer
}

// StreamOptions are the options of a snapshot stream.
type StreamOptions struct {
	StallTimeout time.Duration // the longest time in which the member sends nothing; 0: DefaultStallTimeout
	Progress     Progress      // nil: none
}

// Received describes a snapshot that is complete and matches the member's digest.
type Received struct {
	Size           int64 // of the database and its digest, in bytes
	SHA256         [sha256.Size]byte
	FileSHA256     string // of the database and its digest, in hexadecimal
	StorageVersion string // of the database; empty if the server is older than 3.6
}

// Snapshot writes a snapshot of the member at endpoint to sink: the database, and then its SHA-256 if that
// matches the one that the member sent. etcdctl writes the same format.
//
// Only ctx limits the total time, because a large database takes long. The stall timeout detects a member
// that is down.
func (c *Client) Snapshot(ctx context.Context, endpoint string, sink Sink, opts StreamOptions) (Received, error) {
	m, err := c.member(endpoint)
	if err != nil {
		return Received{}, err
	}

	if opts.StallTimeout <= 0 {
		opts.StallTimeout = DefaultStallTimeout
	}
	if opts.Progress == nil {
		opts.Progress = noProgress{}
	}

	streamCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := &stream{ctx: streamCtx, cancel: cancel, stall: opts.StallTimeout, codec: newCodec()}
	got, err := s.run(m.maintenance, sink, opts.Progress)
	if err != nil {
		return Received{}, s.explain(ctx, m, err)
	}
	return got, nil
}

// stream is the transfer of one snapshot. It has three stages that run simultaneously: receive, hash and
// write. The first two are goroutines with a queue after each of them. A stage that fails cancels ctx,
// which ends the other stages.
type stream struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	stall  time.Duration
	codec  codec

	rpc      grpc.ServerStreamingClient[pb.SnapshotResponse]
	watchdog *time.Timer // cancels ctx with ErrStalled; only runs while the stream waits for a message

	trailer []byte            // the member's digest; set before the first queue is closed
	sum     [sha256.Size]byte // the digest of the received data; set before the second queue is closed
	fileSum string            // like sum, but of the data and sum, in hexadecimal
}

func (s *stream) run(maintenance pb.MaintenanceClient, sink Sink, progress Progress) (Received, error) {
	s.watchdog = time.AfterFunc(s.stall, func() { s.cancel(ErrStalled) })
	defer s.watchdog.Stop()

	var err error
	s.rpc, err = maintenance.Snapshot(s.ctx, &pb.SnapshotRequest{},
		grpc.MaxCallRecvMsgSize(maxMessageSize), grpc.ForceCodecV2(s.codec))
	if err != nil {
		return Received{}, err
	}

	first, err := s.next()
	if errors.Is(err, io.EOF) {
		return Received{}, fmt.Errorf("%w: the member sent nothing", ErrBroken)
	} else if err != nil {
		return Received{}, err
	}

	// remaining_bytes is the size of the data that follows, without the digest.
	size := int64(first.GetRemainingBytes()) + int64(len(first.GetBlob()))
	if size < int64(len(first.GetBlob())) {
		return Received{}, fmt.Errorf("%w: %d bytes announced", ErrBroken, first.GetRemainingBytes())
	}
	if err := sink.Begin(size + sha256.Size); err != nil {
		return Received{}, sinkError{err}
	}

	progress.Start("receive snapshot", size)
	defer progress.Finish()

	received := make(chan []byte, queueLength)
	hashed := make(chan []byte, queueLength)
	go s.receive(first, size, received)
	go s.hash(received, hashed)
	for blob := range hashed {
		if _, err := sink.Write(blob); err != nil {
			s.cancel(err)
			return Received{}, sinkError{err}
		}
		progress.Add(int64(len(blob)))
		s.codec.recycle(blob)
	}

	if s.ctx.Err() != nil {
		return Received{}, context.Cause(s.ctx)
	}
	if s.sum != [sha256.Size]byte(s.trailer) {
		return Received{}, fmt.Errorf("%w: the member sent %x, the received data has %x", ErrDigest, s.trailer, s.sum)
	}

	if _, err := sink.Write(s.trailer); err != nil {
		return Received{}, sinkError{err}
	}
	return Received{
		Size: size + sha256.Size, SHA256: s.sum, FileSHA256: s.fileSum, StorageVersion: first.GetVersion(),
	}, nil
}

// next waits for one message until the stall timeout. The timeout only runs here, so that a slow sink is
// not reported as a stalled member.
func (s *stream) next() (*pb.SnapshotResponse, error) {
	s.watchdog.Reset(s.stall)
	defer s.watchdog.Stop()
	return s.rpc.Recv()
}

// receive sends size bytes of the database to received, and then reads the digest.
func (s *stream) receive(message *pb.SnapshotResponse, size int64, received chan<- []byte) {
	defer close(received)
	for passed := int64(0); passed < size; {
		blob := message.GetBlob()
		passed += int64(len(blob))
		switch {
		case len(blob) == 0:
			// A server that cannot read its database sends empty messages endlessly.
			s.cancel(fmt.Errorf("%w: empty message with %d bytes to come: the member cannot read its database",
				ErrBroken, size-passed))
			return
		case passed > size || int64(message.GetRemainingBytes()) != size-passed:
			s.cancel(fmt.Errorf("%w: received %d of %d bytes, but the member reports %d remaining",
				ErrBroken, passed, size, message.GetRemainingBytes()))
			return
		}

		select {
		case received <- blob:
		case <-s.ctx.Done():
			return
		}

		var err error
		if message, err = s.next(); err != nil {
			if errors.Is(err, io.EOF) {
				err = fmt.Errorf("%w: it ended after %d of %d bytes, without a digest", ErrBroken, passed, size)
			}
			s.cancel(err)
			return
		}
	}
	s.receiveTrailer(message)
}

// receiveTrailer checks the message with the digest, and that nothing follows it.
func (s *stream) receiveTrailer(message *pb.SnapshotResponse) {
	s.trailer = message.GetBlob()
	if len(s.trailer) != sha256.Size || message.GetRemainingBytes() != 0 {
		s.cancel(fmt.Errorf("%w: %d bytes where the SHA-256 should be", ErrBroken, len(s.trailer)))
		return
	}
	if _, err := s.next(); err == nil {
		s.cancel(fmt.Errorf("%w: more data after the SHA-256", ErrBroken))
	} else if !errors.Is(err, io.EOF) {
		s.cancel(err)
	}
}

// hash computes the digest of all blobs from received, and passes them on to out.
func (s *stream) hash(received <-chan []byte, out chan<- []byte) {
	defer close(out)
	h := sha256.New()
	for blob := range received {
		h.Write(blob)
		select {
		case out <- blob:
		case <-s.ctx.Done():
			return
		}
	}
	copy(s.sum[:], h.Sum(nil))
	h.Write(s.sum[:])
	s.fileSum = hex.EncodeToString(h.Sum(nil))
}

// sinkError marks an error of the sink, which explain returns unchanged.
type sinkError struct{ error }

func (e sinkError) Unwrap() error { return e.error }

// explain adds the endpoint and the next step to the error of a stream. It returns errors of the sink
// unchanged.
func (s *stream) explain(ctx context.Context, m *member, err error) error {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done() // gRPC sends the deadline to the member, whose timer can fire before that of ctx
	}

	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return hint.New(fmt.Errorf("snapshot of %s: %w", m.endpoint, ctx.Err()), "allow more time for the whole transfer, or set no limit")
	case ctx.Err() != nil:
		return fmt.Errorf("snapshot of %s: %w", m.endpoint, ctx.Err())
	case errors.Is(context.Cause(s.ctx), ErrStalled):
		return hint.New(fmt.Errorf("%s: %w: nothing for %s", m.endpoint, ErrStalled, s.stall),
			"take the snapshot from another member, or allow a longer stall")
	case errors.Is(err, ErrBroken), errors.Is(err, ErrDigest):
		return hint.New(fmt.Errorf("%s: %w", m.endpoint, err),
			"try again, then use another member; the log of that etcd may show the reason")
	case errors.As(err, new(sinkError)):
		return errors.Unwrap(err)
	default:
		return m.explain(ctx, err)
	}
}
