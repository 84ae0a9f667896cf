package topology

import (
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Input contains the facts about a control plane.
type Input struct {
	Time     time.Time
	Hostname string // of the machine whose clock has shown Time; "" if it is not known
	Answers  []Answer
	Err      error // why there are no answers

	Kubernetes    *Kubernetes // nil if no API server answers
	KubernetesErr error       // why Kubernetes is nil

	ThroughKubernetes bool // the nodes were asked through that API server, so it belongs to them

	Snapshots []Snapshot // that could be restored
	Backup    *Snapshot  // with which the user wants to recover; it only serves as evidence that data is missing

	Committed uint64 // the leader's last committed entry, after all answers; 0: not known

	Hashes []Hash // of the members, if their data was compared

	Hints hint.Target // for the commands in the steps
}

// Answer is the answer of one node.
type Answer struct {
	Host    string  // name in the transport
	Address string  // at which the transport has reached it; "" if that is not known
	Report  *Report // nil if Err is set
	Runs    []Run   // only unfinished ones
	Err     error   // why there is no report
}

// Run is an unfinished restore on a node.
type Run struct {
	Node      string `json:"node"`
	Name      string `json:"name"`
	Decision  string `json:"decision,omitempty"` // the same on all nodes of a restore
	State     string `json:"state"`              // unfinished, going back, damaged
	Committed bool   `json:"committed"`          // it can no longer be rolled back
	Busy      bool   `json:"busy"`               // a process is working on it
	Step      string `json:"step,omitempty"`     // the current step
	Error     string `json:"error,omitempty"`    // why the run cannot be read
	Rejoin    bool   `json:"-"`                  // it replaces one member, and restores no snapshot

	Members []string `json:"-"` // names of the members that a restore creates; nil for other runs, and if they are not known
}

// noun returns the word with which a sentence about the run begins.
func (r Run) noun() string {
	if r.Rejoin {
		return "Rejoin"
	}
	return "Restore"
}

// The states of a run that cannot simply be continued.
const (
	runGoingBack = "going back"
	runDamaged   = "damaged"
)

// ID returns the name by which users refer to the run.
func (r Run) ID() string {
	if r.Decision != "" {
		return r.Decision
	}
	return r.Name
}

// Snapshot is a file that could be restored.
type Snapshot struct {
	Path     string    `json:"path"`
	Time     time.Time `json:"time"`              // of its last change
	Undated  bool      `json:"undated,omitempty"` // time is only that of the file, so the data can be older
	Revision int64     `json:"revision"`          // of the last change in it
	RaisedTo int64     `json:"-"`                 // the higher revision at which a restore of it starts; 0: it was not raised
	Members  []string  `json:"-"`                 // IDs, in hexadecimal
	Listed   []Member  `json:"-"`                 // their names and peer URLs
	Err      error     `json:"-"`                 // why it cannot be read

	Modified time.Time `json:"-"`                 // of its file
	Index    uint64    `json:"-"`                 // last entry of the log that it contains; 0: not known
	Partial  string    `json:"partial,omitempty"` // what is lost, if it is the result of a partial salvage
	Corrupt  bool      `json:"corrupt,omitempty"` // it has the alarm CORRUPT, so its restore has to be accepted
}

// lists reports whether a member in the snapshot has the address of a node.
func (s Snapshot) lists(r *Report) bool {
	return slices.ContainsFunc(s.Listed, func(m Member) bool { return schema.SharesURL(m.PeerURLs, r.Etcd.PeerURLs) })
}

// Kubernetes contains what an API server knows about the control plane.
type Kubernetes struct {
	Server   string     `json:"server"`
	Through  string     `json:"through,omitempty"` // the host through which it was asked, because this machine does not reach it
	Cluster  string     `json:"cluster,omitempty"` // in kubeadm's configuration
	Version  string     `json:"version,omitempty"` // of Kubernetes, in kubeadm's configuration
	Nodes    []KubeNode `json:"nodes"`             // of the control plane
	Pods     []EtcdPod  `json:"etcdPods"`
	DataDir  string     `json:"dataDir,omitempty"`      // of etcd, in kubeadm's configuration
	External []string   `json:"externalEtcd,omitempty"` // endpoints in kubeadm's configuration
	Errors   []string   `json:"errors,omitempty"`       // requests that failed

	DataDirOmitted bool `json:"dataDirOmitted,omitempty"` // dataDir is only kubeadm's default, because another program has written the configuration

	ClusterAPI *nodesetup.ManagedCluster `json:"clusterAPI,omitempty"` // if the Nodes show that Cluster API manages the machines

	System      string   `json:"system,omitempty"`      // UID of the namespace kube-system, which is different in each cluster
	Authorities []string `json:"authorities,omitempty"` // SHA-256 of the public keys of its CAs
	Unproven    bool     `json:"unproven,omitempty"`    // nothing shows that this API server belongs to the nodes that were asked

	JoinAuthorities []string   `json:"joinAuthorities,omitempty"` // SHA-256 of the public keys of the CAs in kube-public/cluster-info; absent if they are not known
	Unlabeled       []KubeNode `json:"unlabeledNodes,omitempty"`  // run a pod of the control plane, but lack its label

	Kubelets map[string]string `json:"-"` // versions by the names of all nodes; nil if they are not known

	EtcdServers []string `json:"-"` // for the API servers, in kubeadm's configuration; nil for kubeadm's default

	Emptied bool `json:"-"` // it has no nodes and no configuration of kubeadm
	Outside bool `json:"-"` // it has nodes, but no control-plane nodes and no configuration of kubeadm
}

// KubeNode is a node of the control plane.
type KubeNode struct {
	Name      string   `json:"name"`
	Ready     bool     `json:"ready"`
	Addresses []string `json:"addresses"`
	Tainted   bool     `json:"tainted,omitempty"` // it has the taint of the control plane

	Pressures []string `json:"pressures,omitempty"` // the conditions for which its kubelet evicts pods, such as DiskPressure
}

// EtcdPod is the mirror pod of an etcd.
type EtcdPod struct {
	Name  string `json:"name"`
	Node  string `json:"node"`
	Ready bool   `json:"ready"`

	// From the flags of etcd; empty if unknown.
	Member  string `json:"member,omitempty"`
	PeerURL string `json:"peerURL,omitempty"`
}

// Choice contains the user's decisions for cases in which the sources disagree.
type Choice struct {
	Exclude []string // nodes that are left out
	Workers bool     // Exclude may also name workers, which only the checks see
	Members string   // NAME=URL,...; replaces all other sources

	Destroyed []string // members that will never run with their data again: names, hosts, peer URLs or IDs
}

// ControlPlaneLabel is the label, and the key of the taint, that kubeadm sets on the nodes of the control plane.
const ControlPlaneLabel = "node-role.kubernetes.io/control-plane"
