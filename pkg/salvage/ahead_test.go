package salvage

import (
	"errors"
	"os"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// memberOf34 returns a member whose database can be ahead of its consistent index.
func memberOf34() crafted {
	c := three(1)
	c.version = "3.4.0"
	return c
}

// TestDatabaseAheadOfItsIndex applies random requests, and sets the consistent index to the last one that has changed a
// key. The log has further requests. Such a database is intact.
func TestDatabaseAheadOfItsIndex(t *testing.T) {
	t.Parallel()
	for _, seed := range sample.Of(t, 33, sample.Numbers(1, 2000)) {
		dir := memberOf34().makeAged(t, func(s *store) (logged requests, indexed int) {
			c := newRandomClient(t, s, uint64(seed))
			for range 1 + c.IntN(60) {
				r, before := c.request(), s.kv.Rev()
				s.apply(r)
				logged = append(logged, r)
				if s.kv.Rev() > before {
					indexed = len(logged)
				}
			}
			for range c.IntN(10) {
				logged = append(logged, c.request())
			}
			return logged, indexed
		})
		if err := repair.CheckDir(t.Context(), dir, ""); err != nil {
			t.Errorf("history %d: %v", seed, err)
		}
		kit.Must(t, os.RemoveAll(dir))
	}
}

func grant(id int64) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: id, TTL: 60}}
}

func revoke(id int64) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: id}}
}

func leased(key string, lease int64) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Lease: lease}}
}

// TestLostChangeThatIsUndoneLater leaves out a change in a database of etcd 3.4. An entry after the consistent index
// undoes that change. This only explains the database if no entry has changed a key in between.
func TestLostChangeThatIsUndoneLater(t *testing.T) {
	t.Parallel()
	before := requests{set("old", ""), grant(1), grant(2), grant(3), leased("leased", 2)}
	indexed := set("indexed", "")
	noSpace := func(action pb.AlarmRequest_AlarmAction) *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{MemberID: 1, Action: action, Alarm: pb.AlarmType_NOSPACE}}
	}
	changes := map[string]struct{ lost, undo *pb.InternalRaftRequest }{
		"grant":      {grant(7), revoke(7)},
		"revocation": {revoke(3), grant(3)},
		"role": {
			&pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "app"}},
			&pb.InternalRaftRequest{AuthRoleDelete: &pb.AuthRoleDeleteRequest{Role: "app"}},
		},
	}
	for between, c := range map[string]struct {
		requests requests
		want     error
	}{
		"nothing":                    {nil, nil},
		"a put":                      {requests{set("new", "")}, snapshot.ErrCorrupt},
		"a put with a lease":         {requests{leased("new", 1)}, snapshot.ErrCorrupt},
		"a put with a revoked lease": {requests{revoke(1), leased("new", 1)}, nil},
		"a put during an alarm":      {requests{noSpace(pb.AlarmRequest_ACTIVATE), set("new", ""), noSpace(pb.AlarmRequest_DEACTIVATE)}, nil},
		"a transaction":              {requests{swap([]byte("old"), 2, deleteOp([]byte("old"), nil))}, snapshot.ErrCorrupt},
		"a failed transaction":       {requests{swap([]byte("old"), 1, deleteOp([]byte("old"), nil))}, nil},
		"a deletion of no key":       {requests{{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("new")}}}, nil},
		"the expiry of a key":        {requests{revoke(2)}, snapshot.ErrCorrupt},
	} {
		for name, change := range changes {
			t.Run(name+" and "+between, func(t *testing.T) {
				applied := append(slices.Clone(before), indexed)
				logged := slices.Concat(before, requests{change.lost, indexed}, c.requests, requests{change.undo})
				dir := memberOf34().makeAged(t, func(s *store) (requests, int) {
					return having(applied, logged)(s), slices.Index(logged, indexed) + 1
				})
				if err := repair.CheckDir(t.Context(), dir, ""); !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
			})
		}
	}
}

// TestLostLeaseThatExpiresLater leaves out a lease that is older than the log. Its revocation cannot be in the database,
// because that still has the key.
func TestLostLeaseThatExpiresLater(t *testing.T) {
	t.Parallel()
	indexed := set("indexed", "")
	dir := memberOf34().makeAged(t, func(s *store) (requests, int) {
		having(requests{grant(7), leased("leased", 7), indexed}, nil)(s)
		tx := s.be.BatchTx()
		tx.LockOutsideApply()
		defer tx.Unlock()
		schema.UnsafeDeleteLease(tx, &leasepb.Lease{ID: 7})
		return requests{indexed, revoke(7)}, 1
	})
	if err := repair.CheckDir(t.Context(), dir, ""); !errors.Is(err, snapshot.ErrCorrupt) {
		t.Errorf("the check returns %v", err)
	}
	if _, path := salvaged(t, Config{Sources: sources(dir), Tail: TailInclude}); len(keys(t, path)) != 1 {
		t.Errorf("the snapshot has %v", keys(t, path))
	}
}
