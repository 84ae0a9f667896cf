package nodefix

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// move is a change of a node's IP address.
type move struct{ from, to string }

var (
	wordOfIPv4 = regexp.MustCompile(`[0-9.]+`)
	wordOfIPv6 = regexp.MustCompile(`[0-9A-Fa-f:]+`)
)

// apply replaces the old address in a text, but not the beginning or the end of a longer one.
func (m move) apply(text []byte) []byte {
	words := wordOfIPv4
	if strings.Contains(m.from, ":") {
		words = wordOfIPv6
	}
	return words.ReplaceAllFunc(text, func(word []byte) []byte {
		if string(word) == m.from {
			return []byte(m.to)
		}
		return word
	})
}

func (m move) changes(text []byte) bool { return !bytes.Equal(m.apply(text), text) }

// planAddress writes the machine's new address into its certificates, manifests and kubeconfigs, and restarts the control plane.
// It is only for the one member of a cluster: other members would keep connecting to the old address.
func planAddress(ctx context.Context, n *Node, a decision.ChangeAddress) (*Plan, error) {
	m := move{hostOf(strings.Join(n.Etcd.PeerURLs, ",")), a.Address}
	switch {
	case m.to == "" || m.to != n.Repairs.NewAddress:
		return nil, refuse("nothing shows that %q has replaced the address in etcd's manifest", m.to)
	case len(n.Data.Source.Members) != 1:
		return nil, refuse("the cluster has %d members", len(n.Data.Source.Members))
	}

	requests, err := n.movedCertificates(m)
	if err != nil {
		return nil, err
	}
	tool, err := n.kubeadm(ctx)
	if err != nil {
		return nil, err
	}
	texts := n.movedFiles(m)
	users := n.userEdits(m.changes, func(text []byte) ([]byte, error) { return m.apply(text), nil })
	pods := map[string]staticpod.File{}
	var manifests []staticpod.File
	for _, component := range nodesetup.Components() { // etcd comes last
		if file, isUnit, err := n.Component(component); err == nil && !isUnit {
			pods[component] = file
			if m.changes(file.Manifest.Bytes()) {
				manifests = append(manifests, file)
			}
		}
	}

	p := &Plan{Does: fmt.Sprintf("replace the address %s by %s, and restart the kubelet and the control plane", m.from, m.to)}
	p.Programs = append(n.touching(slices.Sorted(maps.Keys(pods))...).Programs, n.kubelet())
	for _, r := range requests {
		p.Lines = append(p.Lines, "create "+r.Cert)
		p.Changes = append(p.Changes, r.Cert, r.Key)
	}
	edited := slices.Sorted(maps.Keys(texts))
	for _, u := range users {
		edited = append(edited, u.path())
	}
	for _, file := range manifests {
		edited = append(edited, file.Path)
	}
	for _, path := range edited {
		p.Lines = append(p.Lines, "edit "+path)
		p.Changes = append(p.Changes, path)
	}

	p.Do = func(ctx context.Context, keep string) error {
		for _, r := range requests {
			if err := n.create(ctx, tool, keep, r); err != nil {
				return err
			}
		}
		for _, u := range users {
			if err := u.update(keep); err != nil {
				return err
			}
		}
		if err := n.writeMoved(keep, texts); err != nil {
			return err
		}
		return noderun.EditPods(ctx, n.Facts, pods, func() error { return m.writeManifests(keep, manifests) })
	}
	return p, nil
}

// movedCertificates returns the requests for the certificates that have the old address.
func (n *Node) movedCertificates(m move) (requests []kubeadm.Request, err error) {
	for _, leaf := range n.Host.Leaves() {
		hosts := hostsOf(leaf.Certificate)
		if !slices.Contains(hosts, m.from) {
			continue
		}
		if err := n.Host.CheckSigner(leaf.CA, leaf.Certificate, n.Time); err != nil {
			return nil, fmt.Errorf("%w: %s: %w", ErrRefused, leaf.Name, err)
		}

		others := slices.DeleteFunc(hosts, func(host string) bool { return host == m.from })
		services := n.serverFlag("service-cluster-ip-range")
		requests = append(requests, kubeadm.Request{Files: leaf.Files, Hosts: append([]string{m.to}, others...), Services: services, Like: leaf.Certificate})
	}
	return requests, nil
}

func hostsOf(c *x509.Certificate) []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

const hostsFile = "/etc/hosts"

// movedFiles returns the new content of the kubeconfigs, the kubelet's settings and the hosts file, by path. It omits files
// without the old address.
func (n *Node) movedFiles(m move) map[string][]byte {
	paths, _ := filepath.Glob(n.Host.Path(nodesetup.KubernetesDir + "/*.conf")) // Glob only fails for an invalid pattern
	for _, path := range slices.Concat(n.Setup.Kubelet.Files, []string{n.Setup.Kubelet.Kubeconfig, hostsFile}) {
		paths = append(paths, n.Host.Path(path))
	}

	texts := map[string][]byte{}
	for _, path := range paths {
		if text, err := n.Host.ReadFile(path); err == nil && m.changes(text) {
			texts[path] = m.apply(text)
		}
	}
	return texts
}

func (n *Node) writeMoved(keep string, texts map[string][]byte) error {
	for path, text := range texts {
		if err := keepFiles(keep, path); err != nil {
			return err
		}

		var err error
		if path == n.Host.Path(hostsFile) { // it is a mount point if the node is a container
			err = overwrite(path, text, 0o644)
		} else {
			err = replaceFile(path, text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (m move) writeManifests(keep string, manifests []staticpod.File) error {
	for _, file := range manifests {
		if err := keepFiles(keep, file.Path); err != nil {
			return err
		}
		if err := noderun.WriteManifest(file.Path, m.apply(file.Manifest.Bytes())); err != nil {
			return err
		}
	}
	return nil
}
