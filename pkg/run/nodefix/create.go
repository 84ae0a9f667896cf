package nodefix

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// planCertificate creates a certificate of kubeadm or of the kubelet that is missing, does not match its key, or lacks the
// address in etcd's flags. Unlike a renewal, it needs no second clock, because of kubeadm.Node.Widen.
func planCertificate(ctx context.Context, n *Node, a decision.CreateCertificate) (*Plan, error) {
	name := a.Name
	if !slices.Contains(n.Repairs.Signable, name) {
		return nil, refuse("the certificate %q is intact, or the node has no valid CA with its key for it", name)
	}
	tool, err := n.kubeadm(ctx)
	if err != nil {
		return nil, err
	}

	old := n.Host.Leaf(name)
	if at := slices.IndexFunc(n.Certificates, func(c node.Certificate) bool { return c.Name == name }); at >= 0 && name == nodesetup.KubeletClientName {
		leaf := kubeadm.Leaf{Files: n.Certificates[at].Files, Certificate: old}
		do := func(ctx context.Context, keep string) error { return n.createKubelet(ctx, tool, keep, leaf) }
		does := "create the kubelet's certificate for the Node " + n.NodeName() + " with kubeadm"
		return &Plan{Does: does, Effect: changing(n.Host.KubeletClient()), Do: do}, nil
	}

	request := kubeadm.Request{Files: n.Host.OwnFiles(name), Like: old, Services: n.serverFlag("service-cluster-ip-range")}
	if request.Hosts, err = n.hostsFor(ctx, name, old); err != nil {
		return nil, err
	}
	p := &Plan{Does: "create " + request.Cert + " and its key with kubeadm", Effect: changing(request.Cert, request.Key)}
	if len(request.Hosts) > 0 {
		p.Lines = []string{"for " + strings.Join(request.Hosts, ", ")}
	}
	p.Do = func(ctx context.Context, keep string) error { return n.create(ctx, tool, keep, request) }
	return p, nil
}

// hostsFor returns the hosts of a new certificate, or none for a client's. old may be nil.
func (n *Node) hostsFor(ctx context.Context, name string, old *x509.Certificate) (hosts []string, err error) {
	switch name {
	case "apiserver":
		if old != nil {
			return append([]string{n.serverAddress()}, hostsOf(old)...), nil
		}
		names, err := kubeadm.ServerNames(n.StoredConfig(ctx, n.Host))
		if err != nil {
			return nil, fmt.Errorf("%w: the names of the API server are not known: %w", ErrRefused, err)
		}
		return append([]string{n.serverAddress()}, names...), nil
	case "etcd-peer", "etcd-server":
	default:
		return nil, nil
	}

	for _, url := range map[string][]string{"etcd-peer": n.Etcd.PeerURLs, "etcd-server": n.Etcd.ClientURLs}[name] {
		hosts = append(hosts, hostOf(url))
	}
	if len(hosts) == 0 {
		return nil, refuse("etcd's addresses are not known")
	}
	if old != nil {
		hosts = append(hosts, nodesetup.ExtraHosts(old)...)
	}
	return hosts, nil
}

// serverAddress returns the address that the node's API server advertises, or else the name of the Node.
func (n *Node) serverAddress() string { return cmp.Or(n.serverFlag("advertise-address"), n.NodeName()) }

// serverFlag returns the value of a flag of the node's API server, or "" if it is not known.
func (n *Node) serverFlag(name string) string {
	file, _, err := n.Component(nodesetup.APIServerComponent)
	if err != nil {
		return ""
	}
	value, _ := file.Manifest.FlagValue(nodesetup.APIServerComponent, name)
	return value
}

// create replaces a certificate and its key. The key comes first, so that the old certificate remains after an interruption.
func (n *Node) create(ctx context.Context, tool *kubeadm.Tool, keep string, r kubeadm.Request) error {
	cert, key, err := tool.Create(ctx, r)
	if err != nil {
		return err
	}
	if cert, err = n.Host.Widen(cert, r.CA); err != nil {
		return err
	}

	if err := keepFiles(keep, r.Cert, r.Key); err != nil {
		return err
	}
	if err := overwrite(r.Key, key, 0o600); err != nil {
		return err
	}
	return overwrite(r.Cert, cert, 0o644)
}

// createKubelet replaces the kubelet's certificate and its key.
func (n *Node) createKubelet(ctx context.Context, tool *kubeadm.Tool, keep string, old kubeadm.Leaf) error {
	pair, err := tool.KubeletClient(ctx, old.Certificate)
	if err != nil {
		return err
	}
	if pair, err = n.Host.Widen(pair, old.CA); err != nil {
		return err
	}
	return n.storeKubelet(keep, old, pair)
}
