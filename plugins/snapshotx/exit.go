package snapshotx

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/backup/drill"
	"github.com/etcd-restore/etcd-restore/pkg/backup/keyundo"
	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

// exitTable maps errors to exit codes.
func exitTable() exitcode.Table {
	return slices.Concat(exitcode.Table{
		{Is: errReport, Code: exitcode.NeedsPerson},
		{Is: errUndone, Code: exitcode.NeedsPerson},
		{Is: errNotIgnored, Code: exitcode.NeedsPerson},
		{Is: membership.ErrInvalid, Code: exitcode.BadUsage},
		{Is: restore.ErrConfig, Code: exitcode.BadUsage},
		{Is: errFindings, Code: exitcode.Integrity},
		{Is: errArchiveFindings, Code: exitcode.Integrity},
		{Is: drill.ErrDiffers, Code: exitcode.Integrity},
		{Is: identity.ErrSplit, Code: exitcode.Refused},
		{Is: identity.ErrMoving, Code: exitcode.Refused},
		{Is: identity.ErrRepeated, Code: exitcode.Refused},
		{Is: identity.ErrSecondCluster, Code: exitcode.Refused},
		{Is: keyundo.ErrSeveral, Code: exitcode.Refused},
		{Is: keyundo.ErrBehind, Code: exitcode.Refused},
		{Is: keyundo.ErrKubernetes, Code: exitcode.Refused},
		{Is: undosource.ErrUnknownCluster, Code: exitcode.Refused},
		{Is: undosource.ErrOtherCluster, Code: exitcode.Refused},
		{Is: etcdclient.ErrNotServed, Code: exitcode.Refused},
		{Is: etcdclient.ErrUntestedProxy, Code: exitcode.Refused},
	}, exitcode.Common(), archivecmd.Codes())
}
