package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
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
	Host   string  // name in the transport
	Report *Report // nil if Err is set
	Runs   []Run   // only unfinished ones
	Err    error   // why there is no report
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

	kubelets       map[string]string // versions by the names of all nodes; nil if they are not known
	unreadyWorkers int

	emptied bool // it has no nodes and no configuration of kubeadm
	outside bool // it has nodes, but no control-plane nodes and no configuration of kubeadm
}

// KubeNode is a node of the control plane.
type KubeNode struct {
	Name      string   `json:"name"`
	Ready     bool     `json:"ready"`
	Addresses []string `json:"addresses"`
	Tainted   bool     `json:"tainted,omitempty"` // it has the taint of the control plane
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
	Members string   // NAME=URL,...; replaces all other sources

	Destroyed []string // members that will never run with their data again: names, hosts, peer URLs or IDs
}

// Labels that kubeadm sets on nodes and pods of the control plane.
const (
	controlPlaneLabel = "node-role.kubernetes.io/control-plane"
	podSelector       = "component in (etcd,kube-apiserver),tier=control-plane"
)

// AskControlPlane asks an API server about the control plane. It returns an error only if the nodes cannot be
// listed. Other errors are stored in Errors.
func AskControlPlane(ctx context.Context, server string, client kubernetes.Interface) (*Kubernetes, error) {
	k := &Kubernetes{Server: server, Nodes: []KubeNode{}, Pods: []EtcdPod{}}
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: controlPlaneLabel})
	if err != nil {
		return nil, fmt.Errorf("list the control-plane nodes: %w", err)
	}
	for i := range nodes.Items {
		k.Nodes = append(k.Nodes, kubeNode(&nodes.Items[i]))
		k.ClusterAPI = cmp.Or(k.ClusterAPI, nodesetup.ManagedClusterOf(nodes.Items[i].Annotations))
	}
	k.askIdentity(ctx, client)

	selection := metav1.ListOptions{LabelSelector: podSelector}
	if len(k.Nodes) > 0 { // otherwise etcd may have lost its data, which the cache would hide
		selection.ResourceVersion = "0" // from the cache, because etcd would have to send several pods for each worker
	}
	pods, err := client.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, selection)
	if err != nil {
		k.Errors = append(k.Errors, fmt.Sprintf("list the etcd pods: %v", err))
	} else {
		k.Pods = etcdPods(pods.Items)
		k.askUnlabeled(ctx, client, pods.Items)
	}

	config, err := client.CoreV1().ConfigMaps(kubeadm.ConfigNamespace).Get(ctx, kubeadm.ConfigMap, metav1.GetOptions{})
	if len(k.Nodes) == 0 && apierrors.IsNotFound(err) {
		others, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 1})
		k.outside = err == nil && len(others.Items) > 0
		k.emptied = !k.outside
	}
	if err == nil {
		err = k.readConfig(config.Data[kubeadm.ConfigKey])
	}
	if err != nil && (len(k.Pods) > 0 || !apierrors.IsNotFound(err)) { // else kubeadm did not create this cluster
		k.Errors = append(k.Errors, fmt.Sprintf("read kubeadm's configuration: %v", err))
	}

	return k, nil
}

func kubeNode(n *corev1.Node) KubeNode {
	k := KubeNode{Name: n.Name, Ready: kubeapi.IsNodeReady(n), Addresses: []string{}}
	for _, a := range n.Status.Addresses {
		k.Addresses = append(k.Addresses, a.Address)
	}
	k.Tainted = slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == controlPlaneLabel })
	return k
}

// etcdPods returns the pods of the main etcd. An etcd for events can have the same labels, and differs by the flags of the
// API server on its node.
func etcdPods(pods []corev1.Pod) []EtcdPod {
	nodes := map[string]*staticpod.Folder{}
	for i := range pods {
		p := &pods[i]
		as := staticpod.Pod{Name: strings.TrimSuffix(p.Name, "-"+p.Spec.NodeName), Namespace: p.Namespace, Labels: p.Labels}
		for _, c := range p.Spec.Containers {
			as.Containers = append(as.Containers, containerOf(&c))
		}
		if nodes[p.Spec.NodeName] == nil {
			nodes[p.Spec.NodeName] = &staticpod.Folder{}
		}
		f := nodes[p.Spec.NodeName]
		f.Files = append(f.Files, staticpod.File{Name: p.Name, Manifest: &staticpod.Manifest{Pod: as}})
	}

	etcds := []EtcdPod{}
	for i := range pods {
		p := &pods[i]
		main, err := nodes[p.Spec.NodeName].Component("etcd")
		mayBeMain := !errors.Is(err, staticpod.ErrNoEtcd) && (err != nil || main.Name == p.Name)
		if p.Labels["component"] == "etcd" && mayBeMain {
			etcds = append(etcds, etcdPod(p))
		}
	}
	return etcds
}

func containerOf(c *corev1.Container) staticpod.Container {
	return staticpod.Container{Name: c.Name, Command: c.Command, Args: c.Args, EnvFrom: len(c.Env)+len(c.EnvFrom) > 0}
}

func etcdPod(p *corev1.Pod) EtcdPod {
	e := EtcdPod{Name: p.Name, Node: p.Spec.NodeName, Ready: slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})}

	for _, c := range p.Spec.Containers {
		container := containerOf(&c)
		flags, err := container.EtcdFlags()
		if err != nil {
			continue // of another program
		}

		name, nameErr := flags.Get("name")
		peer, peerErr := flags.Get("initial-advertise-peer-urls")
		if nameErr == nil && peerErr == nil {
			e.Member = name.Value
			e.PeerURL = peer.Value
		}
	}
	return e
}

// readConfig reads the relevant part of a ClusterConfiguration.
func (k *Kubernetes) readConfig(text string) error {
	config, err := kubeapi.ParseClusterConfiguration([]byte(text))
	if err != nil {
		return fmt.Errorf("%w: %s", kubeadm.ErrConfig, firstLine(err.Error()))
	}

	k.Cluster = config.ClusterName
	k.DataDir = config.Etcd.Local.DataDir
	if dir, err := kubeadm.DataDir([]byte(text)); err == nil { // with kubeadm's default
		k.DataDir = dir
	}
	k.DataDirOmitted = kubeadm.OmitsDataDir([]byte(text))
	k.External = config.Etcd.External.Endpoints
	k.Version = config.KubernetesVersion
	return nil
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}
