package noderun

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Options control how a plan is carried out on this node.
type Options struct {
	settings.Settings
	Kubeconfigs []string        // files with credentials for this node's API server, which are tried in order; nil: kubeadm's
	RolledBack  []string        // for the rollback of a restore: other members that have rolled back or are destroyed, as the user asserts
	Snapshot    *snapshot.Input // the snapshot of the plan, if this process has already read it; may be nil
	Progress    Progress
	FS          durable.FS

	// CheckSnapshot runs the preflight checks that had to wait for the snapshot. It is nil in a resumed run.
	CheckSnapshot func(context.Context) error
}

// Progress receives the steps of a run and the progress of the restore. It must not be nil.
type Progress interface {
	workflow.Progress
	restore.Progress
}

// Machine is the node that a run changes.
type Machine struct {
	Options
	Part *Part
	Run  *journal.Run

	Old *controlplane.Node // with the manifests that the run found
	New *controlplane.Node // with etcd's edited manifest, and the replacements

	Etcd   etcdclient.Config // connection to the node's own etcd
	Server string            // URL of the node's own API server
	Prefix string            // of the API server's keys in etcd

	Phases    []workflow.Phase // all phases in order; the journal identifies them by their names
	Committed string           // state after the commit point, for hints
	WayBack   *hint.Command    // restores the old data after the commit point; nil if there is none

	runtime *cri.Runtime
	host    kubeadm.Node

	stranded bool // the API server had no etcd with data when this process disabled it
}

// Open reads the facts that a run needs from the node. Close the machine.
func Open(run *journal.Run, part *Part, o Options) (*Machine, error) {
	m := &Machine{Options: o, Part: part, Run: run, host: kubeadm.Node{}.Read()}
	// The disk with the directories of an interrupted run may not be mounted since a reboot.
	if err := checkMounts(context.Background(), part.OldData, part.NewData, part.OldWAL, part.NewWAL); err != nil {
		return nil, err
	}

	if len(o.Kubeconfigs) == 0 {
		m.Kubeconfigs = m.host.AdminConfigs()
	}
	if err := m.findServers(); err != nil {
		return nil, err
	}

	var err error
	m.Old, m.New, m.runtime, err = part.Nodes(m.host, o.Grace, o.FS)
	return m, err
}

// Close closes the connection to the container runtime, if there is one.
func (m *Machine) Close() {
	m.Snapshot.Close()
	if m.runtime != nil {
		m.runtime.Close()
	}
}

// findServers reads the addresses of etcd and the API server from the manifests.
func (m *Machine) findServers() error {
	m.Prefix = "/registry"
	facts := &node.Facts{Etcd: node.Etcd{Err: staticpod.ErrNoEtcd}}
	var server staticpod.File
	var err error
	if m.Part.Runs(nodesetup.APIServerComponent) {
		if server, err = m.Part.Manifest(m.Run, nodesetup.APIServerComponent); err != nil {
			return err
		}
		facts.Manifests.Folder = &staticpod.Folder{Files: []staticpod.File{server}}
	}

	if m.Part.Runs(controlplane.Etcd) {
		file, err := m.OldEtcd().Manifest()
		if err != nil {
			return err
		}
		facts.Etcd = node.EtcdOf(file)
	}
	if name := m.Part.Service(); name != "" {
		facts.Etcd = facts.Etcd.InUnit(name, server.Manifest)
	}

	m.Etcd, err = facts.EtcdClient(m.host)
	if err != nil {
		return err
	}
	if server.Manifest == nil {
		return nil
	}

	if m.Prefix, err = server.Manifest.FlagValue("kube-apiserver", "etcd-prefix"); err != nil || m.Prefix == "" {
		m.Prefix = "/registry"
	}
	m.Server, err = apiserver.LocalServer(server.Manifest)
	return err
}

// DialEtcd connects to the node's own etcd. If it has none, DialEtcd connects to the first one on the other
// hosts that has a leader.
func (m *Machine) DialEtcd(ctx context.Context) (client *etcdclient.Client, endpoint string, err error) {
	for _, endpoint = range m.Etcd.Endpoints {
		client, err = m.Dial(ctx, endpoint)
		if err != nil {
			return client, endpoint, err
		}
		if len(m.Etcd.Endpoints) == 1 {
			return client, endpoint, nil
		}

		s := client.Members(ctx)[0]
		if s.Err == nil && s.Leader != 0 {
			return client, endpoint, nil
		}

		client.Close()
		err = s.Err
		if err == nil {
			err = fmt.Errorf("%w: %s sees no leader", ErrEtcd, endpoint)
		}
	}
	return nil, endpoint, err
}

// Dial connects to a member of the cluster with the credentials of this node.
func (m *Machine) Dial(ctx context.Context, endpoint string) (*etcdclient.Client, error) {
	cfg := m.Etcd
	cfg.Endpoints = []string{endpoint}
	return etcdclient.Dial(ctx, cfg)
}

func (m *Machine) api() apiserver.Access {
	return apiserver.Access{Server: m.Server, Kubeconfigs: m.Kubeconfigs}
}

// AskAPI calls ask with a client for the node's own API server as soon as that is ready, and again if it restarts.
// The context of ask ends after m.Serve.
func (m *Machine) AskAPI(ctx context.Context, ask func(*apiserver.Client, context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, m.Serve)
	defer cancel()
	return m.api().AskReady(ctx, ask)
}

// WaitReady waits until the node's own API server is ready, if it has one.
func (m *Machine) WaitReady(ctx context.Context) error {
	if m.Server == "" {
		return nil
	}
	err := m.AskAPI(ctx, func(*apiserver.Client, context.Context) error { return nil })
	return m.withLog(ctx, err, nodesetup.APIServerComponent)
}
