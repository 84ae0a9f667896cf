package proof

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
)

// Facts contains the facts about one node. They are sent as JSON. If an error field is set, the fields
// next to it are unknown.
type Facts struct {
	Node  string    `json:"node"`
	Time  time.Time `json:"time"`            // according to its clock
	Error string    `json:"error,omitempty"` // why there are no facts

	Role *layout.Role `json:"role,omitempty"` // which parts of a control plane the node runs

	Etcd    Etcd     `json:"etcd"`
	Hashes  []Hash   `json:"hashes"` // of this member, or of all members if only this node was asked
	API     API      `json:"api"`
	DataDir string   `json:"dataDir"`             // of etcd, in its manifest
	Patched bool     `json:"patched,omitempty"`   // the directory is neither in kubeadm's configuration nor derived from it by a restore
	Other   string   `json:"otherData,omitempty"` // directory with older data that an upgrade may use in that case
	Disk    string   `json:"disk,omitempty"`      // why the disk with etcd's data or log is too full; "" if it is not
	Files   Files    `json:"files"`
	Run     *Run     `json:"run,omitempty"`    // the restore to check
	Rejoin  *Rejoin  `json:"rejoin,omitempty"` // the last one
	Open    []string `json:"open"`             // runs that are not finished

	KubeNode    string       `json:"kubeNode,omitempty"`    // name of its Node in Kubernetes; absent if it is not known
	Controllers []controller `json:"controllers,omitempty"` // absent without an API server

	Setup *nodesetup.Setup `json:"setup,omitempty"` // for the commands in hints; absent without an API server

	GoneFiles []symptom.GoneFile `json:"goneFiles,omitempty"` // that running components need for their next start

	ForceNewCluster bool `json:"forceNewCluster,omitempty"` // the settings of etcd have --force-new-cluster
}

// Etcd contains the answers of the node's member, or of the etcd on another host that serves its API server. IDs are
// hexadecimal.
type Etcd struct {
	Error     string      `json:"error,omitempty"`
	Reason    reason.Code `json:"reason,omitempty"` // of Error
	MemberID  string      `json:"memberID,omitempty"`
	ClusterID string      `json:"clusterID,omitempty"`
	Leader    string      `json:"leader,omitempty"`
	Term      uint64      `json:"term"`
	RaftIndex uint64      `json:"raftIndex"`
	Revision  int64       `json:"revision"`
	Learner   bool        `json:"learner"`
	Alarms    []string    `json:"alarms"`
	Members   []Member    `json:"members"` // in the member's own list

	MembersError   string `json:"membersError,omitempty"`
	Compacted      bool   `json:"compacted"` // the member no longer serves the last revision of the old cluster
	CompactedError string `json:"compactedError,omitempty"`
}

// Member is a member of the cluster. Name is "" until it has started.
type Member struct {
	ID      string   `json:"id"`
	Name    string   `json:"name"`
	Peers   []string `json:"peerURLs"`
	Clients []string `json:"clientURLs"`
	Learner bool     `json:"learner"`
}

// Hash is the hash of all keys of a member.
type Hash = topology.Hash

// API contains the answers of the node's own API server.
type API struct {
	Server string      `json:"server,omitempty"`
	Error  string      `json:"error,omitempty"`  // why it is not ready
	Reason reason.Code `json:"reason,omitempty"` // of Error
	Next   string      `json:"next,omitempty"`   // remedy for Error, if it is known

	Stale string `json:"stale,omitempty"` // how its cache differs from etcd

	Admission *Admission `json:"admission,omitempty"` // absent if the node was not asked for it

	Revision    int64             `json:"revision"` // of etcd, according to the API server
	Expired     bool              `json:"expired"`  // a watch from before the restore was refused as expired
	Controllers []apiserver.Lease `json:"controllers"`
	Kubelets    []apiserver.Lease `json:"kubelets"`
	Nodes       []apiserver.Node  `json:"nodes"`
	Helpers     []apiserver.Pod   `json:"helpers"`
	DataDir     string            `json:"dataDir,omitempty"` // of etcd, in kubeadm's configuration
	NoConfig    bool              `json:"noConfig"`          // kubeadm's configuration is missing, or has no local etcd

	RevisionError    string `json:"revisionError,omitempty"`
	ExpiredError     string `json:"expiredError,omitempty"`
	ControllersError string `json:"controllersError,omitempty"`
	NodesError       string `json:"nodesError,omitempty"`
	HelpersError     string `json:"helpersError,omitempty"`
	DataDirError     string `json:"dataDirError,omitempty"`
	DataDirNext      string `json:"dataDirNext,omitempty"`

	ExpiredReason reason.Code `json:"expiredReason,omitempty"` // of ExpiredError
}

// Files contains files of this program on the node.
type Files struct {
	Error   string   `json:"error,omitempty"`
	Agents  []string `json:"agents"`  // in the manifest directory of the kubelet
	Parked  []string `json:"parked"`  // manifests that a run has moved away
	Uploads int      `json:"uploads"` // number of files that cleanup would remove
}

// Run describes a restore on this node.
type Run struct {
	Name      string            `json:"name"`
	Decision  string            `json:"decision"`
	State     string            `json:"state"`
	ClusterID string            `json:"clusterID"`
	Members   map[string]string `json:"members"` // IDs by name
	Highest   int64             `json:"highest"` // highest known revision of the old cluster
	Revision  int64             `json:"revision"`
	Served    time.Time         `json:"served"` // when the API server was started

	FirstServed time.Time `json:"firstServed,omitzero"` // like served, but of the first attempt if the run was resumed
}

// serves reports whether the node may serve what a run has restored: its etcd names no other cluster.
func (f Facts) serves(r *Run) bool { return f.Etcd.ClusterID == "" || f.Etcd.ClusterID == r.ClusterID }

// Rejoin describes how this node joined the cluster with rejoin.
type Rejoin struct {
	Name      string `json:"name"`
	ClusterID string `json:"clusterID"`
	MemberID  string `json:"memberID"`
}
