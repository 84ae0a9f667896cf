package exitcode

import (
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// Common returns the codes for errors about etcd and its files, which are the same in both plugins.
func Common() Table {
	return Table{
		{Is: savefile.ErrKept, Code: NeedsPerson}, // precedes its cause

		{Is: durable.ErrTarget, Code: BadUsage},
		{Is: salvage.ErrConfig, Code: BadUsage},
		{Is: keyspace.ErrCompacted, Code: BadUsage},
		{Is: keyspace.ErrFuture, Code: BadUsage},
		{Is: snapshot.ErrWrongFile, Code: BadUsage},

		// A file that is incomplete or still being written is not known to be damaged.
		{Is: etcdclient.ErrBroken, Code: Failed},
		{Is: snapshot.ErrChanged, Code: Failed},

		{Is: etcdclient.ErrDigest, Code: Integrity},
		{Is: snapshot.ErrNotSnapshot, Code: Integrity},
		{Is: snapshot.ErrCorrupt, Code: Integrity},
		{Is: snapshot.ErrNoTrailer, Code: Integrity},
		{Is: restore.ErrOther, Code: Integrity},
		{Is: datadir.ErrCorrupt, Code: Integrity},
		{Is: datadir.ErrIncomplete, Code: Integrity},

		{Is: soundness.ErrAlarm, Code: Refused},
		{Is: savefile.ErrDisk, Code: Refused},
		{Is: durable.ErrExists, Code: Refused},
		{Is: durable.ErrNoSpace, Code: Refused},
		{Is: secretpath.ErrExposed, Code: Refused},
		{Is: etcdclient.ErrLearner, Code: Refused},
		{Is: etcdclient.ErrDifferentClusters, Code: Refused},
		{Is: restore.ErrTarget, Code: Refused},
		{Is: restore.ErrSpace, Code: Refused},
		{Is: revision.ErrOverflow, Code: Refused},
		{Is: revision.ErrNotCleared, Code: Refused},
		{Is: datadir.ErrInUse, Code: Refused},
		{Is: datadir.ErrNoPlace, Code: Refused},
		{Is: snapshot.ErrInUse, Code: Refused},
		{Is: salvage.ErrConflict, Code: Refused},
		{Is: salvage.ErrNoMajority, Code: Refused},
		{Is: salvage.ErrVersion, Code: Refused},
	}
}
