package restore

import (
	"encoding/json"
	"errors"
	"os"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// edit changes the database at path for the new cluster, without reading all of its pages. Every transaction
// begins with an empty free list. So bbolt only appends pages, and only overwrites the meta pages.
func (c *Config) edit(path string, d decision) error {
	for _, steps := range c.edits() {
		if err := c.editWith(path, d, steps...); err != nil {
			return err
		}
	}
	return nil
}

// editWith applies the edits in steps in one transaction.
func (c *Config) editWith(path string, d decision, steps ...edit) error {
	if err := c.graft(path); err != nil {
		return err
	}

	return c.withDatabase(path, func(db *database) error { return db.apply(steps, d) })
}

func (c *Config) graft(path string) error {
	c.FS.At("graft", path)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		err = boltfile.Graft(f, info.Size())
	}
	return errors.Join(err, f.Close())
}

// edits returns all edits, grouped by transaction. The members are in their own transaction, because bbolt
// writes the buckets of a transaction in random order, and both the members and the keys can need whole
// pages. The databases of members that are restored on different hosts must be identical.
func (c *Config) edits() [][]edit {
	return [][]edit{
		{c.setMembers},
		{c.setRaft, c.dropAlarms, c.dropAuth, c.lock, c.setVersion, c.bump},
	}
}

type edit func(*bbolt.Tx, decision) error

// apply applies the edits of one transaction.
func (db *database) apply(edits []edit, d decision) error {
	return db.update(func(tx *bbolt.Tx) error {
		for _, e := range edits {
			if err := e(tx, d); err != nil {
				return err
			}
		}
		return nil
	})
}

// setMembers replaces the members, and removes the list of removed members. etcd 3.6 and 3.7 read the members
// from here.
func (c *Config) setMembers(tx *bbolt.Tx, _ decision) error {
	b, err := empty(tx, schema.MembersBucket)
	if err != nil {
		return err
	}

	for _, m := range c.Cluster.Members {
		v, err := m.JSON()
		if err != nil {
			return err
		}
		if err := b.Put([]byte(schema.MemberKey(m.ID)), v); err != nil {
			return err
		}
	}

	if _, err := empty(tx, schema.MembersRemovedBucket); err != nil {
		return err
	}
	_, err = tx.CreateBucketIfNotExists([]byte(schema.ClusterBucket))
	return err
}

// setRaft marks the db as containing all entries up to the raft snapshot at which the new log begins.
func (c *Config) setRaft(tx *bbolt.Tx, _ decision) error {
	conf, err := json.Marshal(schema.ConfState{Voters: c.Cluster.Voters(), Learners: c.Cluster.Learners()})
	if err != nil {
		return err
	}
	return put(tx, schema.MetaBucket, map[string][]byte{
		schema.ConsistentIndexKey: schema.Index(datadir.InitialIndex(c.Cluster)),
		schema.TermKey:            schema.Index(datadir.InitialTerm),
		schema.ConfStateKey:       conf,
	})
}

// dropAlarms removes the alarms, because their members no longer exist. With the alarm NOSPACE, the restored
// cluster would reject all writes.
func (c *Config) dropAlarms(tx *bbolt.Tx, _ decision) error {
	if c.KeepAlarms {
		return nil
	}
	_, err := empty(tx, schema.AlarmBucket)
	return err
}

// dropCorrupt removes the alarms CORRUPT that a copy of the snapshot omits.
func dropCorrupt(tx *bbolt.Tx, d decision) error {
	_, err := d.state.DropAlarms(tx.Bucket([]byte(schema.AlarmBucket)))
	return err
}

func (c *Config) dropAuth(tx *bbolt.Tx, _ decision) error {
	if !c.ResetAuth {
		return nil
	}
	for _, name := range []string{schema.AuthBucket, schema.AuthUsersBucket, schema.AuthRolesBucket} {
		if _, err := empty(tx, name); err != nil {
			return err
		}
	}
	return put(tx, schema.AuthBucket, map[string][]byte{schema.AuthEnabledKey: {0}})
}

// lock removes the lock of an earlier restore, and sets a new one if [Config.Lock] is set.
func (c *Config) lock(tx *bbolt.Tx, _ decision) error {
	if err := schema.RemoveLock(tx); err != nil {
		return err
	}
	if !c.Lock {
		return nil
	}
	return schema.SetLock(tx)
}

// setVersion ends a downgrade that was in progress. If there is a TargetVersion, it also marks the database
// for that version of etcd. All versions can read the keys of all other versions. Only these marks make an
// older etcd refuse a database of a newer one.
func (c *Config) setVersion(tx *bbolt.Tx, _ decision) error {
	cluster := tx.Bucket([]byte(schema.ClusterBucket))
	if err := cluster.Delete([]byte(schema.DowngradeKey)); err != nil {
		return err
	}
	if c.TargetVersion == "" {
		return nil
	}

	full := []byte(c.TargetVersion + ".0")
	if err := cluster.Put([]byte(schema.ClusterVersionKey), full); err != nil {
		return err
	}

	meta := tx.Bucket([]byte(schema.MetaBucket))
	if notation.IsMinorBefore(c.TargetVersion, "3.6") { // older versions have no storage version
		return meta.Delete([]byte(schema.StorageVersionKey))
	}
	return meta.Put([]byte(schema.StorageVersionKey), full)
}

// bump raises the revision, and marks everything up to it as compacted.
//
// Without [Config.Compact], the compaction is scheduled, and runs when a member starts. etcd before 3.4.32
// and 3.5.14 ignores a scheduled compaction when it determines its revision. For these versions, bump also
// writes a record without a key at the new revision. With [Config.Compact], the compaction is marked as
// finished, which all versions read.
func (c *Config) bump(tx *bbolt.Tx, d decision) error {
	if !d.mark && !c.Compact {
		return nil
	}
	at := schema.Revision{Main: d.restored()}.Key()
	marks := map[string][]byte{schema.ScheduledCompactKey: at}
	if c.Compact {
		marks[schema.FinishedCompactKey] = at
	} else if d.proof.Bump > 0 {
		if err := put(tx, schema.KeyBucket, map[string][]byte{string(at): {}}); err != nil {
			return err
		}
	}
	return put(tx, schema.MetaBucket, marks)
}

// empty returns an empty bucket with this name. It removes an existing one.
func empty(tx *bbolt.Tx, name string) (*bbolt.Bucket, error) {
	if tx.Bucket([]byte(name)) != nil {
		if err := tx.DeleteBucket([]byte(name)); err != nil {
			return nil, err
		}
	}
	return tx.CreateBucket([]byte(name))
}

func put(tx *bbolt.Tx, bucket string, entries map[string][]byte) error {
	b, err := tx.CreateBucketIfNotExists([]byte(bucket))
	if err != nil {
		return err
	}
	for k, v := range entries {
		if err := b.Put([]byte(k), v); err != nil {
			return err
		}
	}
	return nil
}
