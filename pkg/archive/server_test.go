package archive_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coreos/go-semver/semver"
	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	etcdschema "go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// server is the part of etcd that stores keys and leases, from etcd's own packages. It can restart a
// thousand times while a complete etcd starts once.
type server struct {
	t      *testing.T
	path   string
	be     backend.Backend
	leases lease.Lessor
	kv     mvcc.KV
}

type version struct{}

func (version) Version() *semver.Version { return semver.New("3.7.0") }

func serve(t *testing.T, path string) *server {
	t.Helper()
	s := &server{t: t, path: path}
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *server) start() {
	lg := zap.NewNop()
	s.be = backend.New(backend.BackendConfig{Path: s.path, Logger: lg, MmapSize: 64 << 20, BatchInterval: time.Hour, BatchLimit: 10_000, UnsafeNoFsync: true})
	s.leases = lease.NewLessor(lg, s.be, version{}, lease.LessorConfig{})
	s.kv = mvcc.NewStore(lg, s.be, s.leases, mvcc.StoreConfig{CompactionBatchLimit: 7, CompactionSleepInterval: 1})
}

func (s *server) stop() {
	s.leases.Stop()
	s.kv.Close()
	s.be.Close()
}

func (s *server) restart() {
	s.stop()
	s.start()
}

// compact removes the history before a revision.
func (s *server) compact(revision int64) {
	done, err := s.kv.Compact(traceutil.TODO(), revision)
	if err != nil && !errors.Is(err, mvcc.ErrCompacted) {
		s.t.Fatal(err)
	}
	<-done
}

const keys = 30

// write makes a random change, which is the same for every server with the same random numbers. After
// earlier writes, one server may still have a lease without keys that another one no longer has.
func (s *server) write(random *rand.Rand, id int64) {
	key := func() []byte { return fmt.Appendf(nil, "k%02d", random.IntN(keys)) }
	value := fmt.Appendf(nil, "%d %0*d", id, random.IntN(4)*random.IntN(400), 0)
	switch random.IntN(10) {
	case 0, 1:
		s.kv.DeleteRange(key(), nil)
	case 2:
		from := key()
		s.kv.DeleteRange(from, append(from[:2:2], '9'))
	case 3:
		if _, err := s.leases.Grant(lease.LeaseID(id), 1000+id); err != nil {
			s.t.Fatal(err)
		}
		s.kv.Put(key(), value, lease.LeaseID(id))
		s.kv.Put(key(), value, lease.LeaseID(id))
	case 4:
		if old := lease.LeaseID(random.Int64N(id)); s.leases.Lookup(old) != nil {
			if err := s.leases.Revoke(old); err != nil {
				s.t.Fatal(err)
			}
		}
	case 5: // several changes in one revision, each of a different key
		tx := s.kv.Write(traceutil.TODO())
		for i, k := range random.Perm(keys)[:2+random.IntN(4)] {
			if i%2 == 0 {
				tx.DeleteRange(fmt.Appendf(nil, "k%02d", k), nil)
			} else {
				tx.Put(fmt.Appendf(nil, "k%02d", k), value, lease.NoLease)
			}
		}
		tx.End()
	default:
		s.kv.Put(key(), value, lease.NoLease)
	}
}

// records returns the changes after a revision, as etcd stores them.
func (s *server) records(after int64) (revisions [][]archive.Record) {
	s.be.ForceCommit()
	tx := s.be.ReadTx()
	tx.RLock()
	defer tx.RUnlock()
	last := after
	keys, values := tx.UnsafeRange(etcdschema.Key, schema.Revision{Main: after + 1}.Key(), schema.Revision{Main: s.kv.Rev() + 1}.Key(), 1<<30)
	for i, k := range keys {
		rev, err := schema.ParseRevision(k)
		if err != nil {
			s.t.Fatal(err)
		}
		if rev.Main != last {
			revisions, last = append(revisions, nil), rev.Main
		}
		end := &revisions[len(revisions)-1]
		*end = append(*end, archive.Record{Value: values[i], Delete: rev.Tombstone})
	}
	return revisions
}

// snapshot writes the current database to a new file, and returns its path.
func (s *server) snapshot() string {
	s.t.Helper()
	file, err := os.Create(filepath.Join(s.t.TempDir(), "snapshot.db"))
	if err != nil {
		s.t.Fatal(err)
	}
	snap := s.be.Snapshot()
	_, err = snap.WriteTo(file)
	if err := errors.Join(err, snap.Close(), file.Close()); err != nil {
		s.t.Fatal(err)
	}
	return file.Name()
}

// state returns everything that a client can read, with a line for each key.
func (s *server) state() string {
	s.t.Helper()
	r, err := s.kv.Range(s.t.Context(), []byte{0}, []byte{}, mvcc.RangeOptions{})
	if err != nil {
		s.t.Fatal(err)
	}
	text := fmt.Sprintln("revision", r.Rev)
	for _, kv := range r.KVs {
		if id := lease.LeaseID(kv.Lease); id != lease.NoLease && (s.leases.Lookup(id) == nil || s.leases.GetLease(lease.LeaseItem{Key: string(kv.Key)}) != id) {
			s.t.Errorf("%s has lease %d, which does not exist: it will never be deleted", kv.Key, id)
		}
		text += fmt.Sprintf("%s created %d, changed %d, version %d, lease %d: %s\n", kv.Key, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, kv.Value)
	}
	return text
}

// hash returns the hash that members compare.
func (s *server) hash() uint32 {
	h, _, err := s.kv.HashStorage().HashByRev(0)
	if err != nil {
		s.t.Fatal(err)
	}
	return h.Hash
}

// requireAlike makes the same changes to a server with a database of etcd, and to one with a rebuilt
// database, which restarts several times. Clients must not see a difference.
func requireAlike(t *testing.T, original, rebuilt string, random *rand.Rand) {
	t.Helper()
	a, b := serve(t, original), serve(t, rebuilt)
	for id := int64(1_000_000); ; id++ {
		if want, got := a.state(), b.state(); want != got {
			t.Fatalf("after %d writes (-etcd +ours):\n%s", id-1_000_000, cmp.Diff(want, got))
		}
		if id == 1_000_030 {
			break
		}
		seed := random.Uint64()
		for _, s := range []*server{a, b} {
			s.write(rand.New(rand.NewPCG(seed, 0)), id)
		}
		if id%5 == 0 {
			b.restart()
		}
	}
	for _, s := range []*server{a, b} {
		s.compact(s.kv.Rev())
	}
	if want, got := a.hash(), b.hash(); want != got {
		t.Errorf("the hash is %x, etcd's %x", got, want)
	}
}
