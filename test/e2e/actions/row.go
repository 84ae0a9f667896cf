// Package actions has the table of the actions that nodes carry out for recover. TestActions checks the same properties for
// each row, with the real program on a real node. See docs/dev/lab.md.
package actions

import (
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// Setup is a kind of node.
type Setup string

// The kinds of nodes.
const (
	Kubeadm    Setup = "kubeadm"     // the only node of a cluster in the lab, with systemd
	EtcdHost   Setup = "etcd host"   // a machine without Kubernetes, whose systemd runs the only member
	EventsHost Setup = "events host" // an EtcdHost that also runs one of the three members of an etcd for events
)

// Row is the test of an action. Its scripts run on the node in "bash -eu", with the functions in testdata/functions.sh.
type Row struct {
	Do      decision.Action // the node's shell expands its fields after Break
	Variant string          // distinguishes the rows of one kind
	On      Setup

	// ByRecover is true if the test runs recover on the node, for example because no single request carries out the action.
	ByRecover bool
	// OnlyPreview is true for a check, which recover never carries out.
	OnlyPreview bool

	Break  string // turns a healthy node into one that needs the action
	Moves  bool   // the machine gets another address before Break
	Works  string // fails after Break, and succeeds soon after the action
	Repair string // makes the node healthy again after the action, and removes what Break has left

	// AfterReboot replaces Works after a reboot, for an action whose effect ends with the boot.
	AfterReboot string

	// KillWhen has conditions that become true, in this order, while the action works. One attempt is killed at each.
	KillWhen []string
	// NeedsRecover is true if the node refuses to repeat the killed action, and recover finishes the work with another one.
	NeedsRecover bool

	// These are patterns of path.Match for the names in testdata/state.sh. A pattern also matches the files below a directory.
	Changes  []string // what the action may change
	Restarts []string // what each call restarts, even the second one
	Crashing []string // what keeps starting and ending after Break
}

// preflight is sent like nodefix.Preflight, whose tests import this package.
type preflight struct{}

func (preflight) Traits() decision.Traits { return decision.Traits{Name: "preflight"} }

// Name returns the name of the row's subtest.
func (r Row) Name() string { return strings.TrimSpace(r.Do.Traits().Name + " " + r.Variant) }

// Table returns all rows. Those for one kind of node are adjacent, so that they can share it.
func Table() []Row {
	return slices.Concat(on(Kubeadm, fileRows()), on(Kubeadm, programRows()), on(Kubeadm, objectRows()), on(EventsHost, eventsRows()), on(EtcdHost, unitRows()))
}

func on(setup Setup, rows []Row) []Row {
	for i := range rows {
		rows[i].On = setup
	}
	return rows
}

// Names in the state of a node.
const (
	kubelet    = "kubelet.service"
	containerd = "containerd.service"
	etcdUnit   = "etcd.service"

	etcd       = "container etcd"
	apiServer  = "container kube-apiserver"
	scheduler  = "container kube-scheduler"
	containers = "container *"

	members       = "etcd members"
	alarms        = "etcd alarms"
	configMaps    = "etcd key /registry/configmaps/"
	kubeadmConfig = configMaps + "kube-system/kubeadm-config"

	manifests = "/etc/kubernetes/manifests/"
	pki       = "/etc/kubernetes/pki/"
	enabled   = "/etc/systemd/system/multi-user.target.wants/"
	answers   = "/var/lib/etcd-restore/log" // to the requests of recover
)
