// Package archiver follows an etcd cluster, and writes all its changes into an archive.
//
// It watches the whole keyspace on one member, and records every revision. At the end of each interval, it
// adds the recorded changes to the spool, a local directory from which they are uploaded. A base is a
// snapshot of another member. If its records do not match the recorded changes, a new timeline begins,
// because data of two histories must never be combined.
//
// Package internal/statemachine decides what to do next, by the rules in docs/dev/archiver.md. This package does
// it.
//
// Archiving must not disturb the cluster. So the archiver writes nothing to etcd. It reads the watch without
// delay, and compares only recent revisions with the archive, because etcd reads the whole backlog of a slow
// watch again and again, under the lock that writes need. It saves snapshots to the local disk at full speed,
// because etcd cannot reuse freed pages while a snapshot is being read.
package archiver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/archiver/internal/statemachine"
	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// Config specifies the cluster, the archive, and how to write it.
type Config struct {
	Client    *etcdclient.Client
	Dial      func(endpoints []string) (*etcdclient.Client, error) // returns a new client, which replaces a failed client; nil: none
	Listed    bool                                                 // the archiver also dials the other members that the cluster lists
	Archive   *archive.Archive
	Interval  time.Duration // older changes are archived, if an upload takes less than a tenth of it, or less than reserve
	BaseEvery time.Duration // how often to archive a new base
	Spool     string        // directory for changes that are not archived yet; no other archiver may use it
	SpoolSize int64         // maximum size of the changes in the spool in bytes, without snapshots
	Continue  string        // name of a timeline that this cluster continues, even if nothing else shows that
	Listener  Listener

	disk durable.FS // for the spool
}

// Listener is informed about the work of an archiver. Several goroutines call its methods.
type Listener interface {
	Follow(endpoint string, h *archive.Head)  // it records the changes of this member after h; nil: after a new base
	Line(name string, origin *archive.Origin) // a new timeline has begun; origin is nil for the first one
	Base(b archive.Base)                      // a new base is in the archive
	Archived(revision int64, until time.Time) // all changes up to there are in the archive
	Spooled(bytes int64)                      // size of the changes that are not archived yet
	StandBy(h *archive.Head)                  // another archiver writes, and has archived the changes up to h
	Trouble(err error)                        // an error after which the archiver tries again
}

// pause is how long to wait after an error before the next attempt.
const pause = time.Second

// Run archives the cluster until ctx ends, and returns its error. It returns earlier if an error occurs that
// another attempt cannot fix.
func Run(ctx context.Context, cfg Config) error { return run(ctx, cfg, statemachine.Machine{}) }

// Once archives a single snapshot. The snapshot continues the newest timeline unless etcd has compacted the
// revisions that would show that they belong together.
//
// If another archiver begins a timeline at the same time, Once starts again. It does not rely on that archiver's
// snapshot, which may be incomplete, or from another cluster.
func Once(ctx context.Context, cfg Config) (err error) {
	for range onceAttempts {
		err = run(ctx, cfg, statemachine.Machine{Once: true})
		if !errors.Is(err, archive.ErrOvertaken) {
			return err
		}
	}
	return hint.New(err, "run this command again, at another time than on the other hosts")
}

// onceAttempts is how often Once tries to store a snapshot. In each round, one of the competing hosts succeeds.
const onceAttempts = 5

func run(ctx context.Context, cfg Config, m statemachine.Machine) error {
	name, release, err := lockSpool(cfg.Spool)
	if err != nil {
		return err
	}
	defer release()
	if err := checkDisk(ctx, cfg.Archive, cfg.Spool); err != nil {
		return err
	}

	place := *cfg.Archive
	place.Bucket = watchedBucket{withReserve(place.Bucket, cfg.Spool), cfg.Listener}
	cfg.Archive = &place
	a := newArchiver(cfg, name, m)
	source := &etcd{Client: cfg.Client, dial: cfg.Dial, listed: cfg.Listed}
	defer source.close()
	a.source = source

	// The uploads end last, because the archiver adds the last changes to the spool when it ends.
	uploads, stop := context.WithCancel(context.WithoutCancel(ctx))
	var uploading sync.WaitGroup
	uploading.Go(func() { a.spool.run(uploads) })
	defer func() {
		stop()
		uploading.Wait()
	}()
	return a.run(ctx)
}

// ErrSpool is returned if the spool cannot be used.
var ErrSpool = errors.New("the spool")

// lockSpool reserves the spool for this process until release is called. writer is the name of this archiver.
// It is stored in the spool, so it stays the same after a restart.
func lockSpool(dir string) (writer string, release func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", nil, fmt.Errorf("%w: %w", ErrSpool, err)
	}

	f, err := os.OpenFile(filepath.Join(dir, "writer"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return "", nil, fmt.Errorf("%w: %w", ErrSpool, err)
	}

	if err := durable.Lock(f); err != nil {
		f.Close()
		if !errors.Is(err, durable.ErrLocked) {
			return "", nil, hint.New(fmt.Errorf("%w %s cannot be locked: %w", ErrSpool, dir, err), "choose a directory on a local disk: --spool DIRECTORY")
		}
		return "", nil, hint.New(fmt.Errorf("%w %s is in use by another archiver", ErrSpool, dir), "stop that archiver, or give this one a separate directory: --spool DIRECTORY")
	}

	removeLeftovers(dir)
	name, err := bounded.Read(f, bounded.File)
	if err == nil && len(name) == 0 {
		name = []byte(rand.Text()[:8])
		_, err = f.Write(name)
	}
	return string(name), func() { durable.Release(f) }, err
}

// removeLeftovers removes the files that a killed archiver has left in the spool, except for changes that are
// not archived yet.
func removeLeftovers(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), baseFile) || strings.HasPrefix(e.Name(), backlogFile) {
			_ = os.RemoveAll(filepath.Join(dir, e.Name()))
		}
	}

	var folders []string
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case d.IsDir():
			folders = append(folders, path)
		case strings.HasSuffix(path, partial):
			_ = os.Remove(path)
		}
		return nil
	})

	for _, folder := range slices.Backward(folders) {
		_ = os.Remove(folder) // if it is empty
	}
}
