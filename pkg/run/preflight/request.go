package preflight

import (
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
	Path          string // current or future path on this machine
	SHA256        string // of the database, in hexadecimal, from the plan; "" accepts any
	SkipHashCheck bool   // accept a snapshot without a hash if its structure is valid
	Progress      snapshot.Progress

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

// Checks returns all checks of a restore, in the order in which they run. Run is nil for the checks of a part that
// this host does not run.
func Checks(r Request) []Check {
	r.Node = r.Node.Read()
	s := &subject{Request: r}
	all := []struct {
		Check
		part part
	}{
		{Check{"IsPrivilegedUser", true, s.isPrivilegedUser}, host},
		{Check{"NoRunInProgress", true, s.noRunInProgress}, host},
		{Check{"NodeStatus", false, s.nodeStatus}, host},
		{Check{"EtcdManifest", false, s.etcdManifest}, etcd},
		{Check{"ManifestFolder", false, s.manifestFolder}, host},
		{Check{"ManifestParking", false, s.manifestParking}, host},
		{Check{"EtcdFlags", false, s.etcdFlags}, etcd},
		{Check{"EtcdStorage", false, s.etcdStorage}, etcd},
		{Check{"EtcdVersion", false, s.etcdVersion}, etcd},
		{Check{"EtcdCertificates", false, s.etcdCertificates}, host},
		{Check{"EtcdCertificateSANs", false, s.etcdCertificateSANs}, etcd},
		{Check{"EncryptionConfig", false, s.encryptionConfig}, server},
		{Check{"Kubelet", false, s.kubelet}, host},
		{Check{"KubeletClientCertificate", false, s.kubeletClientCertificate}, server},
		{Check{"AdminKubeconfig", false, s.adminKubeconfig}, server},
		{Check{"ContainerRuntime", false, s.containerRuntime}, host},
		{Check{"Images", false, s.images}, host},
		{Check{"Clock", false, s.clock}, host},
		{Check{"Members", false, s.members}, etcd},
		{Check{"MembersReachable", false, s.membersReachable}, etcd},
		{Check{"OldQuorum", true, s.oldQuorum}, etcd},
		{Check{"SnapshotIntegrity", true, s.snapshotIntegrity}, etcd},
		{Check{"SnapshotVersion", false, s.snapshotVersion}, etcd},
		{Check{"SnapshotOrigin", false, s.snapshotOrigin}, etcd},
		{Check{"KubernetesVersion", false, s.kubernetesVersion}, server},
		{Check{"ReplacementImages", false, s.replacementImages}, replaced},
		{Check{"ReplacementFiles", false, s.replacementFiles}, replaced},
		{Check{"Encryption", false, s.encryption}, server},
		{Check{"Quota", false, s.quota}, etcd},
		{Check{"EtcdTokens", false, s.etcdTokens}, etcd},
		{Check{"TargetAvailable", false, s.targetAvailable}, etcd},
		{Check{"SameFilesystem", false, s.sameFilesystem}, etcd},
		{Check{"FreeSpace", false, s.freeSpace}, etcd},
	}

	checks := make([]Check, len(all))
	for i, c := range all {
		checks[i] = c.Check
		if !s.has(c.part) {
			checks[i].Run = nil
		}
	}
	return checks
}

// Names returns the names of all checks, in the order in which they run.
func Names() (names []string) {
	for _, c := range Checks(Request{}) {
		names = append(names, c.Name)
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
