//go:build e2e

package badstates

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// backups is a directory with a snapshot and an archive of one cluster.
type backups string

func (b backups) file() string    { return filepath.Join(string(b), "backup.db") }
func (b backups) archive() string { return filepath.Join(string(b), "stored") }

// backUp archives the host's etcd while appKey is written and deleted, and saves a snapshot in between.
// The archiver runs until the returned function is called.
func (s *scene) backUp(t *testing.T, client *clientv3.Client) (b backups, stop func()) {
	b = backups(t.TempDir())
	put(t, client, appKey, "value")
	archiver := s.command(t.Context(), t, string(b), "x archive stored $ETCD --unencrypted --interval 1s --spool spool")
	archiver.Stderr = t.Output()
	kit.Must(t, archiver.Start())
	s.awaitArchived(t, client, b)
	saveSnapshot(t, client, b.file())

	deleteAppKey(t, client)
	s.awaitArchived(t, client, b)
	return b, func() {
		kit.Must(t, archiver.Process.Signal(syscall.SIGTERM))
		kit.Must(t, archiver.Wait())
	}
}

// awaitArchived waits until the archive has etcd's current revision.
func (s *scene) awaitArchived(t *testing.T, client *clientv3.Client, b backups) {
	line := fmt.Sprint("x hashkv stored@rev:", status(t, client).Revision)
	kubetest.Await(t, func() error {
		if code, output := s.run(t, string(b), line); code != 0 {
			return errors.New(output)
		}
		return nil
	})
}

// storedStates makes each column of the tables of stored states, and returns its path. Afterwards, the host has the
// intact cluster, which has compacted all revisions of these states.
func (s *scene) storedStates(t *testing.T) map[state]string {
	all := map[state]string{}

	client := s.startForeign(t)
	foreign, stop := s.backUp(t, client)
	stop()
	all["foreign.db"], all["foreign"] = foreign.file(), foreign.archive()

	client = s.reset(t)
	emptied, stop := s.backUp(t, client)
	deleteAll(t, client)
	s.awaitArchived(t, client, emptied)
	stop()
	all["emptied"] = emptied.archive()

	client = s.reset(t)
	rootless, stop := s.backUp(t, client)
	enableAuth(t, client)
	s.awaitRefusal(t, rootless)
	stop()
	all["no-root"] = rootless.archive()

	client = s.reset(t)
	corrupt, stop := s.backUp(t, client)
	stop()
	client = s.corrupt(t)
	saveSnapshot(t, client, corrupt.file())
	all["corrupt.db"] = corrupt.file()
	all["corrupt"] = archiveOf(t, corrupt.file(), status(t, client).MemberId, time.Now())

	client = s.reset(t)
	intact, stop := s.backUp(t, client)
	stop()
	all["intact.db"], all["intact"] = intact.file(), intact.archive()
	all["old"] = archiveOf(t, intact.file(), status(t, client).MemberId, time.Now().AddDate(0, 0, -40))
	all["cut.db"] = damaged(t, intact.file(), "", cutInHalf)
	all["hash.db"] = damaged(t, intact.file(), "", changeMarker)
	all["cut-base"] = damaged(t, intact.archive(), "*/*/snapshot", cutInHalf)
	all["hash-base"] = damaged(t, intact.archive(), "*/*/snapshot", flipBit)
	all["cut-segment"] = damaged(t, intact.archive(), deletingSegment(status(t, client).Revision), cutOffEnd)

	for i := range 10 {
		put(t, client, "/other", fmt.Sprint(i))
	}
	compact(t, client)
	return all
}

// awaitRefusal waits until the archiver has recorded that it can no longer log in.
func (s *scene) awaitRefusal(t *testing.T, b backups) {
	kubetest.Await(t, func() error {
		_, output := s.run(t, s.workDir(t), "x restore "+b.archive()+" --data-dir new")
		if !strings.Contains(output, "authentication") || !strings.Contains(output, "error:") {
			return errors.New(output)
		}
		return nil
	})
}

// archiveOf returns a new archive whose only base is a snapshot of a member. It does not use an archiver, which
// would refuse a corrupt member, and would use the current time.
func archiveOf(t *testing.T, path string, member uint64, taken time.Time) string {
	dir := filepath.Join(t.TempDir(), "archive")
	kit.Must(t, os.Mkdir(dir, 0o700))
	store, err := bucket.Open(t.Context(), dir, bucket.S3Options{})
	kit.Must(t, err)
	a := &archive.Archive{Bucket: store}

	opened, err := snapshot.OpenContext(t.Context(), path)
	kit.Must(t, err)
	defer opened.Close()
	hash, err := opened.HashKV(t.Context(), 0, nil)
	kit.Must(t, err)
	base := archive.Base{Line: archive.NewLine(taken), Taken: taken, Member: fmt.Sprintf("%x", member), Compacted: max(hash.CompactRevision, 1), HashKV: hash.Hash}
	kit.Must(t, a.Key.Trace(t.Context(), opened, &base, nil))
	base.Name = archive.NewBase(base.At.Revision, taken)

	content, err := os.ReadFile(path)
	kit.Must(t, err)
	packed, err := os.Create(filepath.Join(t.TempDir(), "packed"))
	kit.Must(t, err)
	defer packed.Close()
	base.Snapshot, err = a.Key.Pack(bytes.NewReader(content), packed)
	kit.Must(t, err)
	kit.Must(t, a.PutBase(t.Context(), base, packed))
	return dir
}

// deletingSegment returns the pattern for the segment that has the last change, at a revision.
func deletingSegment(revision int64) string {
	return fmt.Sprintf("*/*/%019d-%019d-*", revision-1, revision)
}

// damaged returns a changed copy of a snapshot, or of an archive in which one object matches the pattern.
func damaged(t *testing.T, intact, pattern string, change func([]byte) []byte) string {
	path := filepath.Join(t.TempDir(), "damaged")
	clone(t, intact, path)
	files, err := filepath.Glob(filepath.Join(path, pattern))
	kit.Must(t, err)
	if len(files) != 1 {
		t.Fatalf("%s has %d files that match %q", intact, len(files), pattern)
	}

	content, err := os.ReadFile(files[0])
	kit.Must(t, err)
	kit.Must(t, os.WriteFile(files[0], change(content), 0o600))
	return path
}

func cutInHalf(content []byte) []byte { return content[:len(content)/2] }

func cutOffEnd(content []byte) []byte { return content[:len(content)-10] }

func flipBit(content []byte) []byte {
	changed := slices.Clone(content)
	changed[len(changed)/2] ^= 1
	return changed
}

// changeMarker changes a value, so that only the SHA-256 shows the damage.
func changeMarker(content []byte) []byte {
	return bytes.ReplaceAll(content, []byte(marker), []byte(strings.ToUpper(marker)))
}
