package preflight

import (
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Request describes the restore that is about to begin on this node.
type Request struct {
	Facts *node.Facts
	Node  kubeadm.Node // paths of its files on this machine

	Snapshot      Snapshot
	Cluster       *membership.Cluster // all members of the new cluster
	Bump          bool                // the restore raises the revision
	TargetVersion string              // minor version of etcd for which the data is written, "3.6"; "" means that of the snapshot
	Destroyed     []string            // members of the old cluster that the user named as destroyed
	OldUnknown    bool                // neither a node's data nor the snapshot has a list of the old members
	Split         bool                // the nodes have the data of several clusters, so none of them rolls back alone

	DataDir string // of the new member, as seen by the node
	WALDir  string // as seen by the node; "" means in DataDir
	Swap    bool   // the new directory takes the name of the old one, and the manifest does not change
	Noted   string // etcd's data directory in the snapshot's kubeadm-config, "" if it is not known
	Version string // of Kubernetes, from the same configuration
	Parking string // directory for the manifests while the control plane is down, as seen by the node

	Replaces bool                      // the restore also exchanges manifests, on this node or on others
	Next     map[string]staticpod.File // manifests that replace those of this node, by component; Path names their source

	Kubeconfigs []string // with credentials for the node's API server; kubeadm's administrator kubeconfigs if empty

	Unplanned bool // no plan could be made: checks that need one are skipped
}

// Snapshot is the file to restore.
type Snapshot struct {
	Path     string          // current or future path on this machine
	SHA256   string          // of the database, in hexadecimal, from the plan; "" accepts any
	Input    *snapshot.Input // opens the file; not used if Elsewhere is set
	Progress snapshot.Progress

	Elsewhere bool     // the snapshot is not on this node yet: checks that read it are skipped
	Size      int64    // size of the database in bytes, if Elsewhere is set
	Excerpt   *Excerpt // excerpt, if Elsewhere is set; may be nil
}

// part is the part of a control plane that a check is for.
type part int

const (
	host     part = iota // every host
	etcd                 // hosts that run etcd
	server               // hosts that run an API server
	replaced             // hosts that get other manifests
)

// has reports whether this host has a part.
func (s *subject) has(p part) bool {
	role := s.role()
	switch p {
	case etcd:
		return role.Etcd
	case server:
		return role.APIServer
	case replaced:
		return len(s.Next) > 0
	default:
		return p == host
	}
}

// table has all checks of a restore, in the order in which they run.
var table = []struct {
	name  string
	vital bool // it cannot be ignored
	part  part
	run   func(*subject, context.Context) []Finding
}{
	{"IsPrivilegedUser", true, host, (*subject).isPrivilegedUser},
	{"NoRunInProgress", true, host, (*subject).noRunInProgress},
	{"NodeStatus", false, host, (*subject).nodeStatus},
	{"EtcdManifest", false, etcd, (*subject).etcdManifest},
	{"ManifestFolder", false, host, (*subject).manifestFolder},
	{"ManifestParking", false, host, (*subject).manifestParking},
	{"EtcdFlags", false, etcd, (*subject).etcdFlags},
	{"EtcdStorage", false, etcd, (*subject).etcdStorage},
	{"EtcdVersion", false, etcd, (*subject).etcdVersion},
	{"EtcdCertificates", false, host, (*subject).etcdCertificates},
	{"EtcdCertificateSANs", false, etcd, (*subject).etcdCertificateSANs},
	{"EncryptionConfig", false, server, (*subject).encryptionConfig},
	{"Kubelet", false, host, (*subject).kubelet},
	{"KubeletClientCertificate", false, server, (*subject).kubeletClientCertificate},
	{"AdminKubeconfig", false, server, (*subject).adminKubeconfig},
	{"ContainerRuntime", false, host, (*subject).containerRuntime},
	{"Images", false, host, (*subject).images},
	{"Clock", false, host, (*subject).clock},
	{"Members", false, etcd, (*subject).members},
	{"MembersReachable", false, etcd, (*subject).membersReachable},
	{"OldMembers", false, etcd, (*subject).oldMembersKnown},
	{"OldQuorum", true, etcd, (*subject).oldQuorum},
	{"SnapshotIntegrity", true, etcd, (*subject).snapshotIntegrity},
	{"SnapshotVersion", false, etcd, (*subject).snapshotVersion},
	{"SnapshotOrigin", false, etcd, (*subject).snapshotOrigin},
	{"KubernetesVersion", false, server, (*subject).kubernetesVersion},
	{"ReplacementImages", false, replaced, (*subject).replacementImages},
	{"ReplacementFiles", false, replaced, (*subject).replacementFiles},
	{"Encryption", false, server, (*subject).encryption},
	{"Quota", false, etcd, (*subject).quota},
	{"EtcdTokens", false, etcd, (*subject).etcdTokens},
	{"TargetAvailable", false, etcd, (*subject).targetAvailable},
	{"SameFilesystem", false, etcd, (*subject).sameFilesystem},
	{"FreeSpace", false, etcd, (*subject).freeSpace},
}

// Checks reads the node, and returns all checks of a restore. Run is nil for the checks of a part that this host does
// not run.
func Checks(r Request) []Check {
	r.Node = r.Node.Read()
	s := &subject{Request: r}

	checks := make([]Check, len(table))
	for i, row := range table {
		checks[i] = Check{Name: row.name, Vital: row.vital}
		if s.has(row.part) {
			checks[i].Run = func(ctx context.Context) []Finding { return row.run(s, ctx) }
		}
	}
	return checks
}

// needSnapshot has the checks that read the snapshot.
var needSnapshot = []string{"OldQuorum", "SnapshotIntegrity", "SnapshotVersion", "SnapshotOrigin", "Encryption", "Quota", "EtcdTokens", "FreeSpace"}

// Split separates the checks that can run before the snapshot has arrived from those that read it. Both lists have all
// names, so that Evaluate accepts the same names to ignore.
func Split(checks []Check) (before, after []Check) {
	before = slices.Clone(checks)
	after = slices.Clone(checks)
	for i, c := range checks {
		if slices.Contains(needSnapshot, c.Name) {
			before[i].Run = nil
			after[i].late = true
		} else {
			after[i].Run = nil
		}
	}
	return before, after
}

// Names returns the names of all checks, in the order in which they run.
func Names() []string {
	names := make([]string, len(table))
	for i, row := range table {
		names[i] = row.name
	}
	return names
}

// subject contains the data of the checks. They run one after the other.
type subject struct {
	Request
	file *snapshotContents // content of the snapshot, after it was read
}

// role returns the role of the node: both parts of a control plane if nothing is known about it.
func (s *subject) role() layout.Role {
	if s.Facts == nil {
		return layout.Role{Etcd: true, APIServer: true}
	}
	return s.Facts.Role()
}

// clients returns the components that belong on the node besides etcd.
func (s *subject) clients() []string {
	if !s.role().APIServer {
		return nil
	}
	return nodesetup.ClientComponents()
}
