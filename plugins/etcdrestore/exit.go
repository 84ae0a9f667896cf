package etcdrestore

import (
	"errors"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/backup/drill"
	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/ready"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/save"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	nodefacts "github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeserver"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/pkg/link/ssh"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodeprune"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodevolume"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/node"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/object"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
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

		{Is: clusterrestore.ErrLateHook, Code: exitcode.NeedsPerson},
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
		{Is: noderun.ErrFinished, Code: exitcode.BadUsage},
		{Is: clusterrestore.ErrPlan, Code: exitcode.BadUsage},
		{Is: nodeapi.ErrWhich, Code: exitcode.BadUsage},
		{Is: noderejoin.ErrPlan, Code: exitcode.BadUsage},
		{Is: noderebuild.ErrPlan, Code: exitcode.BadUsage},
		{Is: output.ErrDeclined, Code: exitcode.Interrupted},
		{Is: helperpod.ErrCluster, Code: exitcode.Refused},
		{Is: helperpod.ErrForbidden, Code: exitcode.Refused},
		{Is: helperpod.ErrAdmission, Code: exitcode.Refused},
		{Is: transport.ErrRequest, Code: exitcode.BadUsage},
		{Is: transport.ErrProgram, Code: exitcode.Failed},
		{Is: transport.ErrConnection, Code: exitcode.Failed},
		{Is: transport.ErrFile, Code: exitcode.BadUsage},
		{Is: transport.ErrDigest, Code: exitcode.Failed}, // the file was intact on the other machine
		{Is: agent.ErrJobName, Code: exitcode.BadUsage},
		{Is: agent.ErrJobRuns, Code: exitcode.Refused},
		{Is: agent.ErrBusy, Code: exitcode.Refused},
		{Is: ssh.ErrHost, Code: exitcode.BadUsage},
		{Is: agent.ErrUploadName, Code: exitcode.BadUsage},
		{Is: transport.ErrFolder, Code: exitcode.Refused},
		{Is: agent.ErrUploadBusy, Code: exitcode.Refused},

		{Is: journal.ErrLocked, Code: exitcode.Refused},
		{Is: journal.ErrUnfinished, Code: exitcode.Refused},
		{Is: journal.ErrFolder, Code: exitcode.Refused},

		{Is: journal.ErrCorrupt, Code: exitcode.Integrity},
		{Is: kubeobject.ErrDamaged, Code: exitcode.Integrity},
	}, exitcode.Common(), exitcode.Table{
		{Is: preflight.ErrPreflight, Code: exitcode.Refused},
		{Is: preflight.ErrTwoQuorums, Code: exitcode.Refused},
		{Is: nodefix.ErrRefused, Code: exitcode.Refused},
		{Is: noderun.ErrChanged, Code: exitcode.Refused},
		{Is: statefulset.ErrLayout, Code: exitcode.Refused},
		{Is: statefulset.ErrDenied, Code: exitcode.Refused},
		{Is: statefulset.ErrChanged, Code: exitcode.Refused},
		{Is: nodefacts.ErrPodSettings, Code: exitcode.Refused},
		{Is: nodevolume.ErrVolume, Code: exitcode.Refused},
		{Is: clusterrestore.ErrNodes, Code: exitcode.Refused},
		{Is: nodeprune.ErrInUse, Code: exitcode.Refused},
		{Is: safety.ErrNode, Code: exitcode.Refused},
		{Is: noderebuild.ErrMachine, Code: exitcode.Refused},
		{Is: noderebuild.ErrAlive, Code: exitcode.Refused},
		{Is: noderebuild.ErrEndpoint, Code: exitcode.Refused},
		{Is: safety.ErrMember, Code: exitcode.Refused},
		{Is: safety.ErrCluster, Code: exitcode.Refused},
		{Is: noderestore.ErrTooLate, Code: exitcode.Refused},
		{Is: noderestore.ErrNotCommitted, Code: exitcode.Refused},
		{Is: noderestore.ErrNoOldData, Code: exitcode.Refused},
		{Is: downgrade.ErrRefused, Code: exitcode.Refused},
		{Is: noderun.ErrSwap, Code: exitcode.Refused},
		{Is: staticpod.ErrShared, Code: exitcode.Refused},
		{Is: staticpod.ErrBelow, Code: exitcode.Refused},
		{Is: staticpod.ErrConfigFile, Code: exitcode.Refused},
		{Is: staticpod.ErrSeveral, Code: exitcode.Refused},
		{Is: node.ErrNeedsLive, Code: exitcode.Refused},
		{Is: nodeserver.ErrRole, Code: exitcode.Refused},
		{Is: layout.ErrManaged, Code: exitcode.Refused},

		{Is: encryption.ErrConfig, Code: exitcode.BadUsage},
		{Is: contents.ErrUnreadable, Code: exitcode.NeedsPerson},
		{Is: contents.ErrEncryptionUnknown, Code: exitcode.Failed},

		{Is: topology.ErrChoice, Code: exitcode.BadUsage},
		{Is: topology.ErrDisagree, Code: exitcode.Refused},
		{Is: topology.ErrExternal, Code: exitcode.Refused},
		{Is: drill.ErrDiffers, Code: exitcode.Integrity},
		{Is: save.ErrNoSource, Code: exitcode.Refused},
		{Is: archivers.ErrDirectory, Code: exitcode.Refused},
		{Is: archivers.ErrNotCurrent, Code: exitcode.NeedsPerson},
		{Is: archivers.ErrUnwell, Code: exitcode.NeedsPerson},
		{Is: archivers.ErrAsBefore, Code: exitcode.RolledBack},
		{Is: object.ErrSecret, Code: exitcode.Refused},
		{Is: undo.ErrOtherCluster, Code: exitcode.Refused},
		{Is: undosource.ErrUnknownCluster, Code: exitcode.Refused},
		{Is: object.ErrUndone, Code: exitcode.NeedsPerson},
	}, archivecmd.Codes())
}

// ofNode returns the exit code of the program on a node, if that caused the error.
func ofNode(err error) exitcode.Code {
	var exit *transport.ExitError
	if !errors.As(err, &exit) || !slices.Contains(exitcode.All(), exitcode.Code(exit.Code)) {
		return exitcode.Failed
	}
	return exitcode.Code(exit.Code)
}
