package reason

// The values are released: scripts compare them, and journals store them. docs/json.md lists them.

// Reasons of any command.
const (
	Other          Code = "other"             // the error has no more specific reason
	Usage          Code = "usage"             // the command line is invalid
	Interrupted    Code = "interrupted"       // a signal has ended the command
	NoTerminal     Code = "no-terminal"       // a confirmation is necessary, and there is no terminal
	NoSuchFile     Code = "no-such-file"      // a file or directory does not exist
	FileExists     Code = "file-exists"       // the output file already exists
	NoSpaceForFile Code = "no-space-for-file" // the disk has no space for the output file
	SecretExposed  Code = "secret-exposed"    // a snapshot or a reading key would be in a git work tree, or a reading key in its archive
)

// Reasons about snapshots and data directories.
const (
	NotSnapshot       Code = "not-a-snapshot"       // the file is not an etcd snapshot
	SnapshotCorrupt   Code = "snapshot-corrupt"     // the snapshot is damaged
	AlarmCorrupt      Code = "alarm-corrupt"        // the data may be from a member for which etcd had raised the alarm CORRUPT
	NoTrailer         Code = "no-trailer"           // the snapshot has no SHA-256 at its end
	SnapshotKept      Code = "snapshot-kept"        // save has written FILE.rejected, because the data may be corrupt, or the old snapshot may be better
	LogCorrupt        Code = "log-corrupt"          // a member's WAL is damaged
	DataInUse         Code = "data-in-use"          // a running etcd uses the data directory
	TargetNotEmpty    Code = "target-not-empty"     // the target of a restore is not an empty directory
	NoSpaceForRestore Code = "no-space-for-restore" // the disk has no space for the restored data
	HostsDiffer       Code = "hosts-differ"         // restore is for one member of several, and another host could get another token or revision
	MovingTime        Code = "moving-time"          // restore is for one member of several, and the point in time depends on the clock
	RestoredBefore    Code = "restored-before"      // an earlier restore on this machine may have served with the same IDs or revisions
	SecondCluster     Code = "second-cluster"       // restore would replace an old member while a member that it leaves out still runs
	DataLoss          Code = "data-loss"            // a database cannot be repaired completely, and the user has not accepted the loss
	NoMajority        Code = "no-majority"          // the directories to salvage are from fewer than half of the voters
	OtherHistory      Code = "other-history"        // the directories to salvage, or their base, do not have the same history
)

// Reasons about Kubernetes objects.
const (
	NoSuchObject   Code = "no-such-object"   // the snapshot has no object that matches the name or the selection
	NoSuchResource Code = "no-such-resource" // the name of a resource is unknown or ambiguous
)

// Reasons about plain keys.
const (
	NoSuchKey        Code = "no-such-key"       // the source of undo has none of the selected keys, or no deletion of them
	SeveralDeletions Code = "several-deletions" // the source of undo has more than one deletion of the selected keys, or is a snapshot from after a deletion
)

// Reasons about servers.
const (
	NoAnswer        Code = "no-answer"             // a server refuses connections, closes them, or does not answer in time
	EtcdUnreachable Code = "etcd-unreachable"      // no etcd serves clients at the endpoint
	EtcdCertificate Code = "etcd-certificate"      // a certificate for etcd is unusable or refused
	EtcdDenied      Code = "etcd-denied"           // etcd refuses the user
	WrongPassword   Code = "wrong-password"        // etcd does not know the user or the password
	APINotReady     Code = "apiserver-not-ready"   // an API server reports that it is not ready
	APICertificate  Code = "apiserver-certificate" // an API server's certificate is not valid
	NotCompacted    Code = "not-compacted"         // an API server still serves a revision from before the restore
	RevisionNotOld  Code = "revision-not-old"      // etcd's revision is not above the revisions from before the restore
	NoKubelet       Code = "no-kubelet"            // the kubelet is not running
)

// Reasons about nodes.
const (
	NoSuchNode       Code = "no-such-node"       // no node or pod has that name
	SSHConfig        Code = "ssh-config"         // ssh cannot use its configuration file
	NoConnection     Code = "no-connection"      // a node cannot be reached, or the connection broke
	OtherProtocol    Code = "other-protocol"     // the program on a node speaks another protocol
	NotAdmitted      Code = "not-admitted"       // admission control rejects the helper pod
	TransferDamaged  Code = "transfer-damaged"   // a file did not arrive on a node as it was sent
	NotControlPlane  Code = "not-control-plane"  // the machine has no control plane and no etcd
	NoAPIServer      Code = "no-apiserver"       // the host only runs etcd
	NoManifest       Code = "no-manifest"        // a component has no manifest
	SeveralManifests Code = "several-manifests"  // a component has more than one manifest
	NoCAKey          Code = "no-ca-key"          // renewing a certificate needs a CA key from another host
	RenewOnEtcdHost  Code = "renew-on-etcd-host" // a certificate can only be renewed on an etcd host
)

// Reasons about runs.
const (
	NoSuchRun        Code = "no-such-run"        // no restore, rejoin or rebuild has that run ID, or none is unfinished
	Preflight        Code = "preflight-failed"   // a preflight check has failed
	PartlyDone       Code = "partly-done"        // fix-paths, prune or an undo of keys has ended early, and may have made changes; or the pods of a StatefulSet do not serve after a rollback
	NodeChanged      Code = "node-changed"       // a node has changed since the plan was made
	RunLocked        Code = "run-locked"         // another process is working on a restore, rejoin or rebuild on the node
	RunUnfinished    Code = "run-unfinished"     // an earlier restore, rejoin or rebuild must be resumed or rolled back first
	RunDamaged       Code = "run-damaged"        // the journal or plan of a restore, rejoin or rebuild is damaged
	AbortedByPeer    Code = "aborted-by-peer"    // a node has stopped because another node rolls back
	AbortedOnRequest Code = "aborted-on-request" // a node has received the signal to roll back
)

// Reasons of the command ready.
const (
	NotPrepared        Code = "not-prepared"        // the cluster is not ready to recover from a disaster
	PreparationUnknown Code = "preparation-unknown" // it is not known whether the cluster could recover from a disaster
)

// Reasons about archives.
const (
	StoreURL      Code = "store-url"      // the URL is not a valid archive location
	StoreSetting  Code = "store-setting"  // a backup storage setting is invalid
	StoreDenied   Code = "store-denied"   // the backup storage denies the request
	NoArchive     Code = "no-archive"     // there is no archive at the URL
	NotArchived   Code = "not-archived"   // the archive does not cover the point in time, or the backup of undo lacks values that etcd's history has
	ArchiveGap    Code = "archive-gap"    // a segment of the archive is missing
	ArchiveKey    Code = "archive-key"    // the key of the archive is missing or wrong
	ArchiveForged Code = "archive-forged" // an object in the archive differs from what was archived
	OtherCluster  Code = "other-cluster"  // the archive belongs to another cluster, or the snapshot of undo may do so
)
