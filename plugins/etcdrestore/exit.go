package etcdrestore

import (
	"errors"
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/host/podmember"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/internal/protocol/runstate"
	"github.com/etcd-restore/etcd-restore/pkg/drill"
	"github.com/etcd-restore/etcd-restore/pkg/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/encryptioncheck"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	nodefacts "github.com/etcd-restore/etcd-restore/pkg/node"
	"github.com/etcd-restore/etcd-restore/pkg/nodeprune"
	"github.com/etcd-restore/etcd-restore/pkg/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/nodevolume"
	"github.com/etcd-restore/etcd-restore/pkg/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/pkg/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/pkg/transport/detached"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/transport/pod"
	"github.com/etcd-restore/etcd-restore/pkg/transport/ssh"
	"github.com/etcd-restore/etcd-restore/pkg/transport/store"
	"github.com/etcd-restore/etcd-restore/pkg/transport/sweep"
	"github.com/etcd-restore/etcd-restore/pkg/undo"
	"github.com/etcd-restore/etcd-restore/pkg/workflow"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/node"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/object"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/archivers"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/ready"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/remedy"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/save"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/statefulset"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archiveinput"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/prompt"
)

// exitTable is the only place that maps errors to exit codes.
func exitTable() exitcode.Table {
	return slices.Concat(exitcode.Table{
		{Is: cli.ErrReport, Code: exitcode.NeedsPerson},

		// The result of a run precedes its cause.
		{Is: workflow.ErrStuck, Code: exitcode.NeedsPerson},
		{Is: nodeapi.ErrPartlyDone, Code: exitcode.NeedsPerson},
		{Is: workflow.ErrPhases, Code: exitcode.NeedsPerson},
		{Is: workflow.ErrRolledBack, Code: exitcode.RolledBack},
		{Is: workflow.ErrCommitted, Code: exitcode.Refused},

		{Is: remedy.ErrManual, Code: exitcode.NeedsPerson},
		{Is: remedy.ErrNotAccepted, Code: exitcode.Refused},
		{Is: remedy.ErrOutdated, Code: exitcode.Refused},
		{Is: proof.ErrFailed, Code: exitcode.NeedsPerson},
		{Is: proof.ErrUnknown, Code: exitcode.Failed},
		{Is: ready.ErrNo, Code: exitcode.NeedsPerson},
		{Is: ready.ErrUnknown, Code: exitcode.Failed},

		{Is: statefulset.ErrTarget, Code: exitcode.BadUsage},
		{Is: journal.ErrNoRun, Code: exitcode.BadUsage},
		{Is: kubeobject.ErrResource, Code: exitcode.BadUsage},
		{Is: kubeobject.ErrPrefixes, Code: exitcode.BadUsage},
		{Is: membership.ErrInvalid, Code: exitcode.BadUsage},
		{Is: noderestore.ErrPlan, Code: exitcode.BadUsage},
		{Is: noderestore.ErrFinished, Code: exitcode.BadUsage},
		{Is: recovery.ErrPlan, Code: exitcode.BadUsage},
		{Is: runstate.ErrWhich, Code: exitcode.BadUsage},
		{Is: noderejoin.ErrPlan, Code: exitcode.BadUsage},
		{Is: noderebuild.ErrPlan, Code: exitcode.BadUsage},
		{Is: noderejoin.ErrFinished, Code: exitcode.BadUsage},
		{Is: prompt.ErrDeclined, Code: exitcode.Interrupted},
		{Is: helperpod.ErrCluster, Code: exitcode.Refused},
		{Is: helperpod.ErrForbidden, Code: exitcode.Refused},
		{Is: helperpod.ErrAdmission, Code: exitcode.Refused},
		{Is: transport.ErrRequest, Code: exitcode.BadUsage},
		{Is: transport.ErrProgram, Code: exitcode.Failed},
		{Is: transport.ErrConnection, Code: exitcode.Failed},
		{Is: transport.ErrFile, Code: exitcode.BadUsage},
		{Is: transport.ErrDigest, Code: exitcode.Failed}, // the file was intact on the other machine
		{Is: detached.ErrName, Code: exitcode.BadUsage},
		{Is: detached.ErrRuns, Code: exitcode.Refused},
		{Is: sweep.ErrBusy, Code: exitcode.Refused},
		{Is: ssh.ErrHost, Code: exitcode.BadUsage},
		{Is: store.ErrName, Code: exitcode.BadUsage},
		{Is: transport.ErrFolder, Code: exitcode.Refused},
		{Is: store.ErrBusy, Code: exitcode.Refused},

		{Is: journal.ErrLocked, Code: exitcode.Refused},
		{Is: journal.ErrUnfinished, Code: exitcode.Refused},
		{Is: journal.ErrFolder, Code: exitcode.Refused},

		{Is: journal.ErrCorrupt, Code: exitcode.Integrity},
		{Is: kubeobject.ErrDamaged, Code: exitcode.Integrity},
	}, exitcode.Common(), exitcode.Table{
		{Is: preflight.ErrPreflight, Code: exitcode.Refused},
		{Is: preflight.ErrTwoQuorums, Code: exitcode.Refused},
		{Is: noderestore.ErrChanged, Code: exitcode.Refused},
		{Is: statefulset.ErrLayout, Code: exitcode.Refused},
		{Is: statefulset.ErrDenied, Code: exitcode.Refused},
		{Is: statefulset.ErrChanged, Code: exitcode.Refused},
		{Is: podmember.ErrSettings, Code: exitcode.Refused},
		{Is: nodevolume.ErrVolume, Code: exitcode.Refused},
		{Is: recovery.ErrNodes, Code: exitcode.Refused},
		{Is: nodeprune.ErrInUse, Code: exitcode.Refused},
		{Is: noderejoin.ErrNode, Code: exitcode.Refused},
		{Is: noderebuild.ErrMachine, Code: exitcode.Refused},
		{Is: noderebuild.ErrAlive, Code: exitcode.Refused},
		{Is: noderebuild.ErrEndpoint, Code: exitcode.Refused},
		{Is: noderejoin.ErrMember, Code: exitcode.Refused},
		{Is: noderejoin.ErrCluster, Code: exitcode.Refused},
		{Is: noderestore.ErrTooLate, Code: exitcode.Refused},
		{Is: noderestore.ErrNotCommitted, Code: exitcode.Refused},
		{Is: noderestore.ErrNoOldData, Code: exitcode.Refused},
		{Is: noderestore.ErrDowngrade, Code: exitcode.Refused},
		{Is: noderestore.ErrSwap, Code: exitcode.Refused},
		{Is: staticpod.ErrShared, Code: exitcode.Refused},
		{Is: staticpod.ErrBelow, Code: exitcode.Refused},
		{Is: staticpod.ErrConfigFile, Code: exitcode.Refused},
		{Is: staticpod.ErrSeveral, Code: exitcode.Refused},
		{Is: node.ErrNeedsLive, Code: exitcode.Refused},
		{Is: node.ErrRole, Code: exitcode.Refused},
		{Is: nodefacts.ErrManaged, Code: exitcode.Refused},

		{Is: encryption.ErrConfig, Code: exitcode.BadUsage},
		{Is: encryptioncheck.ErrUnreadable, Code: exitcode.NeedsPerson},
		{Is: encryptioncheck.ErrUnknown, Code: exitcode.Failed},

		{Is: topology.ErrChoice, Code: exitcode.BadUsage},
		{Is: topology.ErrDisagree, Code: exitcode.Refused},
		{Is: topology.ErrExternal, Code: exitcode.Refused},
		{Is: drill.ErrDiffers, Code: exitcode.Integrity},
		{Is: save.ErrNoSource, Code: exitcode.Refused},
		{Is: archivers.ErrDirectory, Code: exitcode.Refused},
		{Is: archivers.ErrUnwell, Code: exitcode.NeedsPerson},
		{Is: archivers.ErrAsBefore, Code: exitcode.RolledBack},
		{Is: object.ErrSecret, Code: exitcode.Refused},
		{Is: undo.ErrOtherCluster, Code: exitcode.Refused},
		{Is: undo.ErrUnknownCluster, Code: exitcode.Refused},
		{Is: object.ErrUndone, Code: exitcode.NeedsPerson},
	}, archiveinput.Codes())
}

// ofNode returns the exit code of the program on a node, if that caused the error.
func ofNode(err error) exitcode.Code {
	var exit *transport.ExitError
	if !errors.As(err, &exit) || !slices.Contains(exitcode.All(), exitcode.Code(exit.Code)) {
		return exitcode.Failed
	}
	return exitcode.Code(exit.Code)
}
