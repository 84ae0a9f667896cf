// Package drill tests whether a snapshot can be restored. It restores the snapshot into a temporary
// directory, starts a separate etcd with the data, compares the data with the snapshot, and deletes
// everything.
package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

var (
	// ErrEtcd is returned if the separate etcd is missing, does not start, or does not answer in time.
	ErrEtcd = errors.New("the temporary etcd")
	// ErrDiffers is returned if the separate etcd has other data than the snapshot.
	ErrDiffers = errors.New("the restored etcd does not hold the same data as the snapshot")
	// ErrAuthLost is the error for a backup whose authentication is [AuthLost].
	ErrAuthLost = errors.New("a restore would turn authentication off, although the cluster had it on")
)

// Auth is the state of authentication after a restore.
type Auth string

// Values of Auth.
const (
	AuthOn   Auth = "on"
	AuthOff  Auth = "off"
	AuthLost Auth = "lost" // off, although the cluster had it on, or may have had
)

// Config specifies the snapshot and the etcd.
type Config struct {
	Snapshot *snapshot.Input
	Etcd     string // program; "": the etcd in the PATH
	Progress restore.Progress
}

// Outcome is the result of a successful test.
type Outcome struct {
	Revision int64         // revision at which the data was compared
	Keys     int64         // number of keys at this revision
	HashKV   uint32        // hash of all records, which was the same in both
	Version  string        // version of the separate etcd
	Restored time.Duration // duration of the restore
	Started  time.Duration // time until the etcd was ready

	Auth       Auth // after a real restore; the separate etcd has no users
	Kubernetes bool // the data is from Kubernetes
}

// Run tests a snapshot. Its files are in a subdirectory of the directory for temporary files, to which other
// users have no access, because they contain all data of a cluster.
func Run(ctx context.Context, cfg Config) (out Outcome, err error) {
	if cfg.Etcd == "" {
		cfg.Etcd = "etcd"
	}

	program, err := exec.LookPath(cfg.Etcd)
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return out, hint.New(fmt.Errorf("%w is missing: %w", ErrEtcd, err), "install etcd, or give the path of its binary: --etcd FILE")
	} else if err != nil {
		return out, hint.New(fmt.Errorf("%w: %w", ErrEtcd, err), "give the path of an executable file: --etcd FILE")
	}

	if program, err = filepath.Abs(program); err != nil { // it runs in another directory
		return out, err
	}

	dir, err := scratch.New("")
	if err != nil {
		return out, err
	}
	defer func() {
		if failed := dir.Remove(); failed != nil {
			err = errors.Join(err, hint.New(fmt.Errorf("the temporary copy of all data remains: %w", failed), "delete it: rm -rf %s", hint.Path(dir.Path)))
		}
	}()

	begun := time.Now()
	cluster, err := identity.New(member+"="+peerURL, nil)
	if err != nil {
		return out, err
	}

	data := filepath.Join(dir.Path, dataDir)
	plan, err := restore.Run(ctx, restore.Config{
		Path: cfg.Snapshot.Path, Cluster: cluster, Targets: []restore.Target{{Member: member, DataDir: data}},
		Bump:     restore.Bump{Mode: restore.BumpBy}, // restore exactly the revision of the snapshot
		Progress: cfg.Progress,

		ResetAuth: true, // the test has no password, and other users cannot reach this etcd
	})
	if err != nil {
		return out, err
	}
	out.Restored = time.Since(begun)
	out.Kubernetes = plan.Snapshot.Kubernetes

	want, err := inspect(ctx, cfg)
	if err != nil {
		return out, err
	}

	limit := timeLimit(plan.Snapshot.Size)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, hint.New(fmt.Errorf("%w has not served the data within %s", ErrEtcd, limit),
		"check that %s is etcd 3.4 or later, and that the disk of TMPDIR is not overloaded", hint.Path(program)))
	defer cancel()

	begun = time.Now()
	server, err := start(ctx, program, dir.Path)
	if err != nil {
		return out, err
	}
	defer server.stop()

	status, err := server.await(ctx)
	if err != nil {
		return out, err
	}
	out.Started = time.Since(begun)
	out.Version = status.Version

	got, err := server.client.HashKV(ctx, server.endpoint, want.hash.Revision)
	if err != nil {
		return out, cmp.Or(context.Cause(ctx), err)
	}
	if got.Hash != want.hash.Hash {
		return out, fmt.Errorf("%w: at revision %d its hash is %08x, not %08x", ErrDiffers, want.hash.Revision, got.Hash, want.hash.Hash)
	}

	out.Revision = want.hash.Revision
	out.HashKV = want.hash.Hash
	out.Keys = want.keys
	out.Auth = want.auth
	return out, nil
}

// timeLimit returns how long etcd may take to start and to compute its hash. Each of the two reads the whole database.
func timeLimit(size int64) time.Duration {
	const slowDisk = 2 << 20 // bytes per second
	return 45*time.Second + time.Duration(size/slowDisk)*time.Second
}

// content describes the data of a snapshot.
type content struct {
	hash keyspace.Hash
	keys int64
	auth Auth
}

// inspect reads the snapshot.
func inspect(ctx context.Context, cfg Config) (c content, err error) {
	f, err := cfg.Snapshot.Open(ctx)
	if err != nil {
		return c, err
	}
	defer f.Close()

	facts, err := f.Facts()
	if err != nil {
		return c, err
	}
	if c.hash, err = f.HashKV(ctx, 0, cfg.Progress); err != nil {
		return c, err
	}
	c.auth = authOf(facts, c.hash.Revision)

	// A compaction only removes the deleted keys below its revision.
	err = f.Live(ctx, c.hash.Revision+1, nil, func(_, _ []byte) error { c.keys++; return nil })
	return c, err
}

// authOf returns the state of authentication after a restore, which removes the lock of an unfinished one. Later
// snapshots of a salvaged cluster repeat the loss, but are true copies of a cluster that runs without authentication.
func authOf(facts snapshot.Facts, revision int64) Auth {
	switch {
	case facts.Auth.Enabled && !facts.Auth.Lock:
		return AuthOn
	case facts.Loss != nil && facts.Loss.AuthLost && revision <= facts.Loss.Revision:
		return AuthLost
	}
	return AuthOff
}
