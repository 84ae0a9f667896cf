package agent

import (
	"context"
	"encoding/json"
	"io"
	"sync/atomic"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Offer is like Send, for the Pull that has reported this fingerprint. It listens on host, and writes the input for that
// Pull to w. It serves one connection, from which it reads no request.
func (s *Store) Offer(ctx context.Context, f transport.File, offset int64, host, fingerprint string, w io.Writer) error {
	file, size, err := s.openToSend(f.Path, offset)
	if err != nil {
		return err
	}
	defer file.Close()

	conn, err := transport.AcceptPeer(ctx, host, fingerprint, func(i transport.Invitation) error { return json.NewEncoder(w).Encode(i) })
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	defer task.LowerPriorityUnless(f.Urgent)()
	source := &transport.CompressSource{ReaderAt: file}
	_ = transport.SendAdaptive(ctx, conn, source, offset, size, transport.Light) // Pull reports a broken connection
	return source.Err
}

// Pull is like Receive, but gets the data from an Offer on host. Its first report has the fingerprint for that Offer, whose
// output it reads from in.
func (s *Store) Pull(ctx context.Context, f transport.File, host string, in io.Reader, report func(transport.Arrived) error) error {
	key, err := transport.NewPeerKey()
	if err != nil {
		return err
	}

	ctx, end := context.WithCancel(ctx)
	defer end()

	r, w := io.Pipe()
	defer r.Close()
	var ended atomic.Bool // the connection has failed, or was closed
	go func() {
		var i transport.Invitation
		err := json.NewDecoder(io.LimitReader(in, 1024)).Decode(&i)
		if err == nil {
			err = download(ctx, w, key, host, i)
			ended.Store(true)
		}
		w.CloseWithError(err)
	}()

	had := int64(-1)
	return s.Receive(ctx, f, r, func(a transport.Arrived) error {
		if had < 0 {
			had = a.Have
			a.Fingerprint = key.Fingerprint()
		}
		a.PeerFailed = a.Broken != "" && a.Have == had && ended.Load()
		return report(a)
	})
}

func download(ctx context.Context, w io.Writer, key transport.PeerKey, host string, i transport.Invitation) error {
	conn, err := key.Dial(ctx, host, i)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_, err = io.Copy(w, conn)
	return err
}
