package salvage

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/coreos/go-semver/semver"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3alarm"
	"go.etcd.io/etcd/server/v3/etcdserver/apply"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"golang.org/x/crypto/bcrypt"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	dbschema "github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// store is etcd's own state machine, on a database that no other process uses. It consists of the parts of an
// EtcdServer that are needed to apply entries, created in the same order as in its NewServer.
type store struct {
	lg      *zap.Logger
	be      backend.Backend
	cluster *membership.RaftCluster
	lessor  lease.Lessor
	kv      mvcc.KV
	auth    auth.AuthStore
	alarms  *v3alarm.AlarmStore
	applier apply.UberApplier
}

// passwordCost is the cost of the hashes that a replay computes, because the log of etcd 3.4 has passwords as plain text.
// Only tests change it.
var passwordCost = bcrypt.DefaultCost

// openStore opens the database at path. room is how many bytes may be added to it.
func openStore(lg *zap.Logger, path string, room int64) (*store, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}

	s := &store{lg: lg}
	s.be = backend.New(backend.BackendConfig{
		Path: path, Logger: lg,
		MmapSize:      uint64(info.Size() + 2*room + 64<<20), // enough to map the file only once, because another mapping would move it
		BatchInterval: never, BatchLimit: batchEntries,
		UnsafeNoFsync: true, // the finished file is synced at the end
	})

	// The maximum number of learners on the servers is not stored anywhere, so allow any number.
	s.cluster = membership.NewCluster(lg, membership.WithMaxLearners(math.MaxInt))
	s.cluster.SetBackend(schema.NewMembershipBackend(lg, s.be))
	s.cluster.Recover(func(*zap.Logger, *semver.Version) {})

	// Create the lessor before the keys, which look up their leases in it.
	s.lessor = lease.NewLessor(lg, s.be, s.cluster, lease.LessorConfig{})
	s.kv = mvcc.NewStore(lg, s.be, s.lessor, mvcc.StoreConfig{CompactionBatchLimit: batchEntries, CompactionSleepInterval: 1})
	tokens, err := auth.NewTokenProvider(lg, "", nil, 0) // no user logs in
	if err != nil {
		return nil, err
	}

	s.auth = auth.NewAuthStore(lg, schema.NewAuthBackend(lg, s.be), tokens, passwordCost)
	if s.alarms, err = v3alarm.NewAlarmStore(lg, schema.NewAlarmBackend(lg, s.be)); err != nil {
		return nil, fmt.Errorf("read alarms: %w", err)
	}

	s.applier = apply.NewUberApplier(apply.ApplierOptions{
		Logger: lg, KV: s.kv, AlarmStore: s.alarms, AuthStore: s.auth, Lessor: s.lessor, Cluster: s.cluster,
		RaftStatus: noServer{}, SnapshotServer: noServer{}, Backend: s.be,
		TxnModeWriteWithSharedBuffer: true, // same as in all servers since 3.5
		QuotaBackendBytesCfg:         -1,   // no quota: it would only raise an alarm, and the log has an entry for each alarm
		WarningApplyDuration:         never,
	})
	return s, nil
}

// apply applies a request. It ignores errors, because the request has failed on all members.
func (s *store) apply(req *pb.InternalRaftRequest) {
	if noEffect(req) || s.unknownMember(req) {
		return
	}
	s.applier.Apply(&apply.InternalRaftRequestWrapper{
		InternalRaftRequest: req,
		SkipRangeExecution:  req.Txn != nil, // the response is not needed
	}, membership.ApplyBoth)
}

// noEffect reports whether a request only reads.
func noEffect(r *pb.InternalRaftRequest) bool {
	readsAuth := r.Authenticate != nil || r.AuthStatus != nil
	readsUsers := r.AuthUserGet != nil || r.AuthRoleGet != nil || r.AuthUserList != nil || r.AuthRoleList != nil
	return r.Range != nil || readsAuth || readsUsers || r.DowngradeVersionTest != nil
}

// unknownMember reports whether a request is about a member that is not in the database, which is possible
// with etcd 3.4. A server would panic.
func (s *store) unknownMember(r *pb.InternalRaftRequest) bool {
	if r.ClusterMemberAttrSet == nil {
		return false
	}
	id := types.ID(r.ClusterMemberAttrSet.Member_ID)
	return !s.cluster.IsMemberExist(id) && !s.cluster.IsIDRemoved(id)
}

// awaitCompaction waits until no compaction is running.
func (s *store) awaitCompaction(ctx context.Context) error {
	// A compaction at revision -1 does nothing, but done is closed after all previous compactions have
	// finished.
	done, _ := s.kv.Compact(traceutil.TODO(), -1)
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// dropAlarms removes the alarms, because a restored cluster would reject writes, and returns a note for each. It keeps an
// alarm CORRUPT that may concern the database db, so that a restore refuses the result.
func (s *store) dropAlarms(db *database) (notes []string) {
	for _, a := range s.alarms.Get(pb.AlarmType_NONE) {
		if db.isAccusedBy(snapshot.Alarm{MemberID: a.MemberID, Alarm: a.Alarm.String()}) {
			notes = append(notes, fmt.Sprintf("the alarm CORRUPT of member %x was kept, because values may be wrong: add the directories of the other members, "+
				"or restore the result with --%s", a.MemberID, soundness.AllowFlag))
			continue
		}

		s.alarms.Deactivate(types.ID(a.MemberID), a.Alarm)
		note := fmt.Sprintf("the alarm %s of member %x was dropped (--keep-alarms keeps it)", a.Alarm, a.MemberID)
		if a.Alarm == pb.AlarmType_CORRUPT {
			note += ": it had different data than the other members; find out which data is correct"
		}
		notes = append(notes, note)
	}
	return notes
}

// dropLock removes the lock of an unfinished restore, because no restore would unlock the snapshot. It returns a
// note if there was a lock.
func (s *store) dropLock() ([]string, error) {
	tx := s.be.BatchTx()
	tx.LockOutsideApply()
	_, users := tx.UnsafeRange(schema.AuthUsers, []byte(dbschema.LockUser), nil, 0)
	locked := len(users) == 1 && dbschema.IsLock(users[0])
	tx.Unlock()
	if !locked {
		return nil, nil
	}
	s.auth.AuthDisable()
	_, err := s.auth.UserDelete(&pb.AuthUserDeleteRequest{Name: dbschema.LockUser})
	return []string{dbschema.LockRemoved}, err
}

// setApplied sets the last entry that the database contains. A database of etcd 3.4 has no term, and would
// look like one of etcd 3.5 if it had one.
func (s *store) setApplied(index, term uint64, hasTerm bool) {
	if !hasTerm {
		term = 0
	}
	tx := s.be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	schema.UnsafeUpdateConsistentIndexForce(tx, index, term)
}

// setVotes sets the voters and learners in the database.
func (s *store) setVotes(c datadir.Configuration) {
	tx := s.be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	schema.MustUnsafeSaveConfStateToBackend(s.lg, tx, &raftpb.ConfState{Voters: c.Voters, Learners: c.Learners, AutoLeave: new(bool)})
}

// knowsTerms reports whether the cluster has etcd 3.5 or later. The database of a new member may not have a
// term yet.
func (s *store) knowsTerms() bool {
	v := s.cluster.Version()
	return v != nil && !v.LessThan(version.V3_5)
}

// close writes all changes, and closes the file.
func (s *store) close() error {
	s.auth.Close()
	s.lessor.Stop()
	s.kv.Close()
	return s.be.Close()
}

// noServer replaces the server, which does not exist here.
type noServer struct{}

func (noServer) MemberID() types.ID     { return 0 }
func (noServer) Leader() types.ID       { return 0 }
func (noServer) CommittedIndex() uint64 { return 0 }
func (noServer) AppliedIndex() uint64   { return 0 }
func (noServer) Term() uint64           { return 0 }
func (noServer) ForceSnapshot()         {}

const (
	batchEntries = 10_000   // maximum number of entries in a transaction of the database, as in etcd
	batchBytes   = 32 << 20 // maximum size of a transaction, to limit memory
	never        = 1000 * time.Hour
)

// replayed describes the database after a replay.
type replayed struct {
	keys     int
	revision int64
	notes    []string // for the user
}

// countKeys returns the number of keys that exist.
func (s *store) countKeys(ctx context.Context) (int, error) {
	all, err := s.kv.Range(ctx, []byte{0}, []byte{}, mvcc.RangeOptions{CountOnly: true})
	if err != nil {
		return 0, err
	}
	return all.Count, nil
}

// replay applies the entries that the log of a member has after the database at path, up to an entry. plan is nil
// unless the database is a repaired one.
func (m *member) replay(ctx context.Context, path string, to uint64, plan *repair.Plan, cfg Config) (replayed, error) {
	var done replayed
	err := supervised(ctx, func(lg *zap.Logger) error {
		s, err := openStore(lg, path, m.logBytes())
		if err != nil {
			return err
		}

		err = m.applyLog(ctx, s, to, plan, cfg.Progress)
		if err == nil && m.log != nil && m.log.LastIndex >= m.applied() { // a log that replaces a lost one has its members from the flags
			err = m.correctMembers(s, to)
		}
		if err == nil {
			err = s.awaitCompaction(ctx)
		}

		if err == nil {
			done.revision = s.kv.Rev()
			done.keys, err = s.countKeys(ctx)
		}
		if err == nil {
			done.notes, err = s.dropLock()
		}
		if err == nil && !cfg.KeepAlarms {
			done.notes = append(done.notes, s.dropAlarms(&m.database)...)
		}

		return errors.Join(err, s.close())
	})
	if err != nil { // work may still be running, and write to done
		return replayed{}, err
	}
	return done, nil
}

// applyLog applies the valid entries while more are being read.
func (m *member) applyLog(ctx context.Context, s *store, to uint64, plan *repair.Plan, p Progress) error {
	p.Start("replaying", -1)
	defer p.Finish()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // stops reading if applying fails
	log := m.readSteps(ctx, m.applied()+1, to)

	var term uint64
	batch := 0
	for next := range log.steps {
		term = next.entry.GetTerm()
		if plan != nil && !plan.Replays(next.entry.GetIndex(), next.request, s.auth.Revision()) {
			continue
		}

		if err := s.step(next); err != nil {
			return fmt.Errorf("WAL %s: entry %d: %w", m.dir.WALDir, next.entry.GetIndex(), err)
		}

		p.Add(int64(len(next.entry.Data)))
		if batch += len(next.entry.Data); batch >= batchBytes {
			s.be.ForceCommit()
			batch = 0
		}
	}

	if log.err == nil && term > 0 {
		s.setApplied(to, term, m.facts.Term > 0 || s.knowsTerms())
	}
	return log.err
}

// step applies one entry.
func (s *store) step(next step) error {
	switch {
	case next.entry.GetType() != raftpb.EntryNormal:
		return s.change(next.entry)
	case next.request == nil: // the first entry of a new leader, or a request of the v2 API
		return nil
	}
	if err := checkVersion(next.request.GetClusterVersionSet().GetVer()); err != nil {
		return err
	}
	s.apply(next.request)
	return nil
}
