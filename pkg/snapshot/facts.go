package snapshot

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Facts contains the data about the cluster from the small buckets of a database.
type Facts struct {
	Members         []schema.Member `json:"members"` // for each member, whether it can vote is taken from Raft's configuration
	Alarms          []Alarm         `json:"alarms"`
	Auth            Auth            `json:"auth"`
	ConsistentIndex uint64          `json:"consistentIndex"` // last raft entry applied
	Term            uint64          `json:"term"`            // term of that entry; 0: written before etcd 3.5
	StorageVersion  string          `json:"storageVersion"`  // "": written before etcd 3.6
	ClusterVersion  string          `json:"clusterVersion"`
	Downgrading     bool            `json:"downgrading"` // the cluster was being downgraded

	Removed []uint64 `json:"-"` // IDs of the members that the cluster has removed

	Loss *schema.Loss `json:"loss,omitempty"` // of a partial salvage that the data comes from
}

// Alarm is an alarm raised when the snapshot was taken.
type Alarm struct {
	MemberID uint64 `json:"memberID"`
	Alarm    string `json:"alarm"` // NOSPACE, CORRUPT
}

// Auth is the state of authentication.
type Auth struct {
	Enabled  bool   `json:"enabled"`
	Revision uint64 `json:"revision"`
	Lock     bool   `json:"lock,omitempty"` // the data has the lock of an unfinished restore: the user root, with a public password
}

// Warnings returns what the user must know before another program restores the snapshot.
func (a Auth) Warnings() []string {
	if a.Lock {
		return []string{schema.LockKept}
	}
	return nil
}

// Facts reads all buckets except the key bucket, even those that it does not know. They have few pages. This
// also proves that their pages form trees. bbolt does not check that, and would follow a cycle of pages until
// it runs out of memory.
func (s *File) Facts() (Facts, error) {
	r := factReader{db: s.db, facts: Facts{Members: []schema.Member{}, Alarms: []Alarm{}}}
	if err := r.read(); err != nil {
		return Facts{}, s.explain(err)
	}
	r.facts.Members = r.confState.Members(r.facts.Members, r.facts.Removed)
	return r.facts, nil
}

// HasOwnUsers reports whether the cluster has users, apart from the lock of an unfinished restore.
func (s *File) HasOwnUsers() (bool, error) {
	r := factReader{db: s.db}
	if err := r.read(); err != nil {
		return false, s.explain(err)
	}
	return r.ownUsers, nil
}

// RootPassword returns the bcrypt hash of the password of the user root, or "" if there is none.
func (s *File) RootPassword() (string, error) {
	r := factReader{db: s.db}
	if err := r.read(); err != nil {
		return "", s.explain(err)
	}
	return r.rootPassword, nil
}

type factReader struct {
	db           *boltfile.File
	facts        Facts
	confState    schema.ConfState
	ownUsers     bool
	rootPassword string
}

func (r *factReader) read() error {
	scan := r.db.NewScan(context.Background(), boltfile.Scan{})
	buckets, err := scan.Buckets()
	if err != nil {
		return err
	}

	handle := map[string]func(k, v []byte) error{
		schema.MetaBucket:    r.meta,
		schema.ClusterBucket: r.cluster,
		schema.AuthBucket:    r.auth,
		schema.AuthUsersBucket: func(_, v []byte) error {
			if schema.IsLock(v) {
				r.facts.Auth.Lock = true
			} else {
				r.ownUsers = true
				r.rootPassword = cmp.Or(r.rootPassword, schema.RootPassword(v))
			}
			return nil
		},
		schema.MembersBucket: func(k, v []byte) error {
			m, err := schema.ParseMember(k, v)
			r.facts.Members = append(r.facts.Members, m)
			return err
		},
		schema.MembersRemovedBucket: func(k, _ []byte) error {
			if id, err := schema.ParseMemberKey(k); err == nil { // ignore an invalid ID, which Verify reports
				r.facts.Removed = append(r.facts.Removed, id)
			}
			return nil
		},
		schema.LossBucket: func(_, v []byte) (err error) {
			r.facts.Loss, err = schema.ParseLoss(v)
			return err
		},
		schema.AlarmBucket: func(k, _ []byte) error {
			a, err := schema.ParseAlarm(k)
			r.facts.Alarms = append(r.facts.Alarms, Alarm{a.MemberID, a.String()})
			return err
		},
	}

	for _, b := range buckets {
		if b.Name == schema.KeyBucket {
			continue
		}

		visit := handle[b.Name]
		if visit == nil {
			visit = func(_, _ []byte) error { return nil }
		}
		if err := scan.Walk(b, visit); err != nil {
			return fmt.Errorf("bucket %s: %w", b.Name, err)
		}
	}
	return nil
}

func (r *factReader) meta(k, v []byte) (err error) {
	switch string(k) {
	case schema.ConsistentIndexKey:
		r.facts.ConsistentIndex, err = schema.ParseIndex(string(k), v)
	case schema.TermKey:
		r.facts.Term, err = schema.ParseIndex(string(k), v)
	case schema.ConfStateKey:
		r.confState, _ = schema.ParseConfState(v) // ignore errors: no server reads this entry, and a restore replaces it
	case schema.StorageVersionKey:
		r.facts.StorageVersion = string(v)
	}
	return err
}

func (r *factReader) cluster(k, v []byte) error {
	switch string(k) {
	case schema.ClusterVersionKey:
		r.facts.ClusterVersion = string(v)
	case schema.DowngradeKey:
		enabled, err := schema.ParseDowngrade(v)
		r.facts.Downgrading = enabled
		return err
	}
	return nil
}

func (r *factReader) auth(k, v []byte) error {
	switch string(k) {
	case schema.AuthEnabledKey:
		r.facts.Auth.Enabled = len(v) == 1 && v[0] == 1
	case schema.AuthRevisionKey:
		if len(v) != 8 {
			return fmt.Errorf("%w: authRevision has %d bytes, not 8", schema.ErrMalformed, len(v))
		}
		r.facts.Auth.Revision = binary.BigEndian.Uint64(v)
	}
	return nil
}

// maxPeeks is the maximum number of calls of inspect by Peek. A running etcd commits every 100 ms or every
// 10,000 requests. So if inspect takes less time than that, the first or the second call succeeds. After the last
// call, Peek gives up.
const maxPeeks = 20

// Peek calls inspect with the database at path, while an etcd may be writing to it. It does not lock the
// file, so that it never disturbs that etcd, or an etcd that starts meanwhile.
//
// If etcd commits a transaction before inspect returns, Peek calls inspect again. The caller must only use
// the results of the last call, and copy all data that it needs later. If inspect always takes longer than
// the time between two transactions, Peek returns ErrChanged.
func Peek(ctx context.Context, path string, inspect func(*File) error) (err error) {
	for range maxPeeks {
		if err := ctx.Err(); err != nil {
			return err
		}
		var consistent bool
		if consistent, err = peek(path, inspect); consistent {
			return err
		}
	}
	return err
}

// peek reports whether the result of inspect, or its error, is based on a consistent state of the database.
func peek(path string, inspect func(*File) error) (consistent bool, err error) {
	f, err := openRegular(path)
	if err != nil {
		return !errors.Is(err, ErrChanged), err
	}
	s, err := open(path, f)
	if err != nil { // the file may have grown while open was reading it
		return !errors.Is(err, ErrChanged) && !errors.Is(err, ErrCorrupt), err
	}
	defer s.Close()

	err = inspect(s)
	if latest, changed := s.db.Latest(); changed != nil || latest != s.db.Meta().TxID || errors.Is(err, ErrChanged) {
		return false, hint.New(fmt.Errorf("%w: an etcd keeps writing to %s", ErrChanged, path), "ask that etcd instead, or try again")
	}
	return true, err
}
