package topology

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// Etcd contains the settings of etcd in its manifest or systemd unit.
type Etcd struct {
	Error            string               `json:"error,omitempty"`
	Reason           reason.Code          `json:"reason,omitempty"` // of Error
	RunBy            nodesetup.RunnerKind `json:"runBy,omitempty"`  // static-pod, unit, wrapped-unit, distribution, distribution-unit, statefulset or unknown
	Unit             string               `json:"unit,omitempty"`   // systemd unit that runs etcd; "" if a static pod does
	Ended            string               `json:"ended,omitempty"`  // the error with which that unit or the pod of a StatefulSet has ended; "" if it runs
	Image            string               `json:"image,omitempty"`
	Version          string               `json:"version,omitempty"`
	Name             string               `json:"name,omitempty"`
	PeerURLs         []string             `json:"peerURLs"`
	ClientURLs       []string             `json:"clientURLs"`
	ListenPeerURLs   []string             `json:"listenPeerURLs"`
	ListenClientURLs []string             `json:"listenClientURLs"`
	InitialCluster   string               `json:"initialCluster,omitempty"`
	Quota            int64                `json:"quotaBytes"`
	FlagsError       string               `json:"flagsError,omitempty"`
	StorageError     string               `json:"storageError,omitempty"` // why the data is not on the node, and is lost with the container

	ForceNewCluster bool `json:"forceNewCluster,omitempty"` // --force-new-cluster is set, so each start removes all other members

	FromProcess bool   `json:"fromProcess,omitempty"` // no file has these settings: they come from the running process
	Untagged    bool   `json:"untagged,omitempty"`    // no name of the image contains its version, so version is only known while etcd answers
	DataVersion string `json:"dataVersion,omitempty"` // with untagged: the minor version of the etcd that has written the data

	Client map[string]string `json:"client,omitempty"` // for a systemd unit or a StatefulSet: the flags of etcdctl, such as cacert, cert and key; no passwords
}

// Runner returns what runs etcd.
func (e Etcd) Runner() nodesetup.Runner { return nodesetup.NewRunner(e.RunBy, e.Unit) }

// Health is the status of the running member. On a host without etcd, it is the status of the first etcd of the other hosts
// that has a leader.
type Health struct {
	Endpoint string      `json:"endpoint,omitempty"`
	Error    string      `json:"error,omitempty"`
	Reason   reason.Code `json:"reason,omitempty"` // of Error
	Serves   bool        `json:"serves"`           // it answers and has a leader
	Version  string      `json:"version,omitempty"`
	Revision int64       `json:"revision"`
	DBInUse  int64       `json:"dbInUseBytes,omitempty"` // without free pages, which only a defragmentation returns
	Leader   string      `json:"leader,omitempty"`       // hexadecimal
	IsLeader bool        `json:"isLeader"`
	Learner  bool        `json:"learner"`
	Term     uint64      `json:"term"`
	Alarms   []string    `json:"alarms"`

	RaftIndex      uint64 `json:"raftIndex,omitempty"`      // last committed entry
	QuorumRevision int64  `json:"quorumRevision,omitempty"` // its revision after it has applied raftIndex; absent if it is not known

	SyncSeconds   float64 `json:"syncSeconds,omitempty"`   // mean duration of a sync of its log, according to its metrics
	WaitingWrites int64   `json:"waitingWrites,omitempty"` // not applied yet; the lower of two readings
	Stalled       bool    `json:"stalled,omitempty"`       // it has a leader, and has applied none of them between the readings

	ReadError string `json:"readError,omitempty"` // why it has not answered a read through the quorum, although it has a leader

	OtherCA bool `json:"otherCA,omitempty"` // the certificates on the disk are valid, and the running etcd does not accept them

	Emptied bool       `json:"emptied,omitempty"` // it serves, and the data of kubeadm's cluster was deleted from it
	Began   *time.Time `json:"began,omitempty"`   // when etcd started an empty cluster, if it found no data
}
