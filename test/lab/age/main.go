// Command age makes a running etcd member old, without a restart and without changing its keys. It only succeeds if the
// history is compacted, the database has free pages, and the first segment of the log is gone.
//
//	age ENDPOINT DATA-DIR CA CERTIFICATE KEY
package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
)

const (
	key          = "lab-age"
	valueSize    = 512 << 10 // of the large values, in bytes
	firstSegment = "0000000000000000-0000000000000000.wal"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "age:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) != 5 {
		return errors.New("usage: age ENDPOINT DATA-DIR CA CERTIFICATE KEY")
	}
	tls, err := transport.TLSInfo{TrustedCAFile: args[2], CertFile: args[3], KeyFile: args[4]}.ClientConfig()
	if err != nil {
		return err
	}
	direct := []grpc.DialOption{grpc.WithNoProxy()}
	client, err := clientv3.New(clientv3.Config{Endpoints: args[:1], TLS: tls, DialOptions: direct})
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	m := member{client, filepath.Join(args[1], "member", "wal")}
	for range 3 { // requests can time out on a busy machine, and all steps can be repeated
		if err = m.age(ctx); err == nil {
			break
		}
	}
	return err
}

type member struct {
	*clientv3.Client
	walDir string
}

func (m member) age(ctx context.Context) error {
	if _, err := m.Put(ctx, key, strings.Repeat("x", 2*valueSize)); err != nil {
		return fmt.Errorf("write the value whose pages become free: %w", err)
	}
	if _, err := m.Delete(ctx, key); err != nil {
		return fmt.Errorf("delete %s: %w", key, err)
	}
	if err := m.purge(ctx); err != nil {
		return fmt.Errorf("purge the first segment in %s: %w", m.walDir, err)
	}
	if err := m.compact(ctx); err != nil {
		return fmt.Errorf("compact the history: %w", err)
	}
	if err := m.awaitFreePages(ctx); err != nil {
		return fmt.Errorf("wait for free pages: %w", err)
	}
	return nil
}

// purge removes the first segment by etcd's own rule: only if it can be locked. etcd releases its lock when a later
// segment has a raft snapshot, which takes 64 MB and up to --snapshot-count entries.
func (m member) purge(ctx context.Context) error {
	path := filepath.Join(m.walDir, firstSegment)
	for {
		segments, err := fileutil.ReadDir(m.walDir, fileutil.WithExt(".wal"))
		if err != nil {
			return err
		}
		if len(segments) == 1 && segments[0] == firstSegment {
			if err := m.fill(ctx, 1, valueSize); err != nil {
				return err
			}
			continue
		}
		file, err := fileutil.TryLockFile(path, os.O_WRONLY, fileutil.PrivateFileMode)
		switch {
		case err == nil:
			return errors.Join(os.Remove(path), file.Close())
		case errors.Is(err, fs.ErrNotExist) && len(segments) > 0:
			return nil
		case !errors.Is(err, fileutil.ErrLocked):
			return err
		}
		if err := m.fill(ctx, 500, 0); err != nil {
			return err
		}
	}
}

// fill adds entries to the log. They are transactions whose condition is false, so they do not reach the database.
func (m member) fill(ctx context.Context, entries, size int) error {
	put := clientv3.OpPut(key, strings.Repeat("x", size))
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(250) // etcd writes simultaneous requests with one sync
	for range entries {
		requests.Go(func() error {
			_, err := m.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", 1)).Then(put).Commit()
			return err
		})
	}
	return requests.Wait()
}

// compact compacts the whole history, and checks that it cannot be read anymore.
func (m member) compact(ctx context.Context) error {
	now, err := m.Get(ctx, key)
	if err != nil {
		return err
	}
	if _, err := m.Compact(ctx, now.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		return err
	}
	_, err = m.Get(ctx, key, clientv3.WithRev(now.Header.Revision-1))
	if errors.Is(err, rpctypes.ErrCompacted) {
		return nil
	}
	return errors.Join(errors.New("an earlier revision is not reported as compacted"), err)
}

// awaitFreePages grants and revokes leases until etcd reports free pages, because only later commits release them.
func (m member) awaitFreePages(ctx context.Context) error {
	for {
		status, err := m.Status(ctx, m.Endpoints()[0])
		if err != nil || status.DbSize-status.DbSizeInUse >= valueSize {
			return err
		}
		lease, err := m.Grant(ctx, 60)
		if err != nil {
			return err
		}
		if _, err := m.Revoke(ctx, lease.ID); err != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}
