package noderejoin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// Check returns an error if the rejoin would fail after it has removed the old member, which cannot be undone. Call it
// between [Make] and [Run]. It stops nothing, and may add notes to the plan. It listens on etcd's free ports for a
// moment.
func (p *Plan) Check(ctx context.Context, facts *node.Facts, host kubeadm.Node) error {
	if err := checkRollback(ctx, facts, host); err != nil {
		return err
	}

	var r *safety.Rejoin
	err := p.ask(ctx, facts, host, func(ctx context.Context, v noderun.ClusterView) error {
		r = report(ctx, v, facts, host, p.Node.DataDir())
		return ctx.Err()
	})
	if err != nil {
		return err
	}

	e := &facts.Etcd
	if err := p.checkManifest(e); err != nil {
		return err
	}
	if err := safety.FirstError(r.CanJoin()); err != nil {
		return err
	}
	p.Notes = append(p.Notes, r.Doubts()...)

	if err := checkOutbound(ctx, e, host, r.Where(func(m safety.Member) bool { return m.Answers })); err != nil {
		return err
	}

	if facts.Data.Running || facts.Live.Err == nil { // the old etcd has the ports, so the run checks them when it has stopped
		return nil
	}
	known := slices.ContainsFunc(r.Members, func(m safety.Member) bool { return m.Own })
	if err := checkPorts(ctx, e, known); !errors.Is(err, errEtcdListens) {
		return err
	}
	return nil
}

// checkRollback returns those errors of a restore's checks that mean that the control plane could not start again.
func checkRollback(ctx context.Context, facts *node.Facts, host kubeadm.Node) error {
	checks := slices.DeleteFunc(preflight.Checks(preflight.Request{Facts: facts, Node: host}), func(c preflight.Check) bool {
		return !slices.Contains([]string{"ManifestFolder", "EtcdCertificates", "EncryptionConfig"}, c.Name)
	})
	_, err := preflight.Evaluate(ctx, checks, []string{preflight.All})
	return err
}

// cluster returns the cluster to join, with the credentials for the node's etcd.
func (p *Plan) cluster(own etcdclient.Config) noderun.ServingCluster {
	return noderun.ServingCluster{Config: own, ID: p.ClusterID, Endpoints: p.Endpoints, PeerURLs: p.PeerURLs}
}

// ask asks the cluster before the run.
func (p *Plan) ask(ctx context.Context, facts *node.Facts, host kubeadm.Node, do func(context.Context, noderun.ClusterView) error) error {
	cfg, err := facts.EtcdClient(host)
	if err != nil {
		return err
	}
	return p.cluster(cfg).Ask(ctx, do)
}

// report returns the facts for the rules, with the advice for a host.
func report(ctx context.Context, v noderun.ClusterView, facts *node.Facts, host kubeadm.Node, dir string) *safety.Rejoin {
	r := v.Report(ctx, &facts.Etcd, host.Path(dir))
	r.Settings = hint.Path(facts.Etcd.File.Path)
	r.MakeRoom = "free some space there: df -h " + hint.Path(r.Dir)
	r.Etcdctl = func(args string) string { return etcdctlElsewhere(facts, v.Via.Endpoint, args) }
	for _, c := range facts.Certificates { // checkOutbound tries the one for the peers
		if c.Cert == flagFile(&facts.Etcd, host, "cert-file") {
			r.Certificate = c.Bad
		}
	}
	return r
}

// etcdctlElsewhere returns an etcdctl command for another node, which is assumed to be set up like this one. serving is the
// client URL of a member that answers.
func etcdctlElsewhere(facts *node.Facts, serving, args string) string {
	setup := *facts.Setup.OrDefault()
	if e := &facts.Etcd; !e.Runner().InPod() {
		client := nodesetup.Certificate{CA: e.Etcdctl["cacert"], Cert: e.Etcdctl["cert"], Key: e.Etcdctl["key"]}
		return nodesetup.Etcd{Endpoint: serving, InPod: client}.Etcdctl(args)
	}

	if setup.Etcd.Endpoint != "" { // it may contain the address of this node
		setup.Etcd.Endpoint = serving
	}
	return setup.InEtcd(args)
}

// checkManifest tries the changes of etcd's manifest in memory.
func (p *Plan) checkManifest(e *node.Etcd) error {
	if !e.Runner().HasManifest() {
		return nil
	}
	edited, err := e.File.Manifest.Apply(p.Node.Edits...)
	for _, f := range joinFlags(p.Node.Member + "=" + p.PeerURLs[0]) {
		if err == nil {
			edited, err = edited.SetEtcdFlag(f.Name, f.Value, f.After)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %s cannot be changed: %w", safety.ErrNode, e.File.Path, err)
	}
	return nil
}

// flagFile returns the path of the file in a flag of etcd, or "" if the flag is not set or the file is not on the node.
func flagFile(e *node.Etcd, host kubeadm.Node, name string) string {
	flag, err := e.Flags.Get(name)
	if err != nil || flag.Value == "" {
		return ""
	}
	path, err := e.File.Manifest.HostPath(e.Container, flag.Value)
	if err != nil {
		return ""
	}
	return host.Path(path)
}
