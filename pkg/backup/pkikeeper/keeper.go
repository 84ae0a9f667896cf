// Package pkikeeper stores the CAs and keys of one node in an archive whenever they change, and combines the versions of
// several nodes for a reader.
//
// A keeper has a key that cannot read the archive. It recognizes its own versions by their archive.PKISource, so it needs
// no state of its own, and notices if they were deleted.
package pkikeeper

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// Files are the files that a new machine needs to replace a node.
type Files struct {
	Tar    []byte // with paths relative to the node's root directory; equal for equal files
	Digest string // see archive.PKI
}

// Keeper stores the files of a node.
type Keeper struct {
	Archive  *archive.Archive
	Node     string                               // name of the node
	Interval time.Duration                        // how often the files are read
	Read     func(context.Context) (Files, error) // returns the current files
	Permit   func(context.Context) error          // returns an error unless the archive is known to belong to this node's cluster

	current   archive.PKI // the version that the last successful check has found or stored; zero before the first
	listed    time.Time   // when that check read the archive
	stored    time.Time   // when this keeper last stored a version
	confirmed time.Time   // when the files were last read, and were in the archive
}

const (
	// listEvery is after how many intervals the archive is checked for the version of unchanged files.
	listEvery = 6
	// minorEvery is the minimum time between two versions with the same digest. A static pod may rewrite its files constantly,
	// and no version is ever deleted.
	minorEvery = time.Hour
	// checkTimeout limits one check, because the clients of stores repeat a request for many minutes.
	checkTimeout = 2 * time.Minute
)

// errChanging is returned if two readings of the files differ. A file may then be half written.
var errChanging = errors.New("the files are being changed")

// Run checks the files in each interval until ctx ends, and calls report after each check. stored is true if the check
// has stored a version.
func (k *Keeper) Run(ctx context.Context, report func(status inventory.KeeperStatus, stored bool)) {
	for {
		before := k.stored
		err := k.Check(ctx)
		if ctx.Err() != nil {
			return
		}

		var status inventory.KeeperStatus
		if !k.confirmed.IsZero() {
			status.Confirmed = new(k.confirmed.UTC())
		}
		if err != nil {
			status.Trouble = err.Error()
		}
		report(status, k.stored.After(before))

		if !task.Wait(ctx, k.Interval) {
			return
		}
	}
}

// Check stores the current files, unless the archive has them.
func (k *Keeper) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	began := time.Now()
	files, err := k.Read(ctx)
	if err != nil {
		return err
	}
	v := archive.PKI{Digest: files.Digest, Source: archive.PKISource{
		Node:  hash([]byte(k.Node)),
		Files: hash(files.Tar, []byte(k.Archive.Key.WritingText())),
	}}

	if !k.covers(k.current, v) || time.Since(k.listed) >= listEvery*k.Interval {
		if err := k.ensure(ctx, v, files); err != nil {
			return err
		}
		k.listed = began
	}
	k.confirmed = began
	return nil
}

// covers reports whether a stored version makes it unnecessary to store v.
func (k *Keeper) covers(stored, v archive.PKI) bool {
	if stored.Source.Node != v.Source.Node || stored.Digest != v.Digest {
		return false
	}
	return stored.Source.Files == v.Source.Files || time.Since(k.stored) < minorEvery
}

// ensure stores the files as the version v, unless a version in force covers it.
func (k *Keeper) ensure(ctx context.Context, v archive.PKI, files Files) error {
	versions, err := k.Archive.PKIs(ctx)
	if err != nil {
		return err
	}
	inForce := archive.PKIsInForce(versions)
	if i := slices.IndexFunc(inForce, func(stored archive.PKI) bool { return k.covers(stored, v) }); i >= 0 {
		k.current = inForce[i]
		return nil
	}

	if err := k.Permit(ctx); err != nil {
		return err
	}
	if err := k.checkStable(ctx, files); err != nil {
		return err
	}

	v.Time = k.date(inForce)
	tar, err := inDirectory(files.Tar, k.Node, v.Time)
	if err != nil {
		return err
	}
	if err := k.Archive.PutPKI(ctx, v, tar); err != nil {
		return err
	}
	k.current = v
	k.stored = time.Now()
	return nil
}

// checkStable returns errChanging unless the files are the same a moment later.
func (k *Keeper) checkStable(ctx context.Context, files Files) error {
	if !task.Wait(ctx, k.Interval/10) {
		return ctx.Err()
	}
	again, err := k.Read(ctx)
	if err != nil {
		return err
	}
	if again.Digest != files.Digest {
		return errChanging
	}
	return nil
}

// date returns the time for a new version. A restore uses the last version before its point in time, and the API server may
// use a new key immediately. So the version is dated to the last check that found the earlier files. It also follows all
// other versions, whatever clocks have dated those.
func (k *Keeper) date(inForce []archive.PKI) time.Time {
	at := k.confirmed
	if at.IsZero() {
		at = time.Now()
	}
	at = at.UTC().Truncate(time.Millisecond)
	if len(inForce) > 0 && !at.After(inForce[0].Time) {
		return inForce[0].Time.Add(time.Millisecond)
	}
	return at
}

// hash returns 32 hexadecimal digits for some data.
func hash(parts ...[]byte) string {
	sum := sha256.Sum256(bytes.Join(parts, []byte{0}))
	return hex.EncodeToString(sum[:16])
}
