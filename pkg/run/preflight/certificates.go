package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
)

// soon is the remaining validity below which a certificate causes a warning.
const soon = 7 * 24 * time.Hour

// etcdCertificates checks that the certificates of etcd and of its clients on the node are valid and
// signed by etcd's CA. A cluster with systemd units may need fewer certificates than kubeadm's, and an API server that
// uses the etcds of other hosts may need none.
func (s *subject) etcdCertificates(ctx context.Context) (found []Finding) {
	role := s.role()
	var names []string
	if role.Etcd {
		names = append(names, "etcd-server", "etcd-peer")
	}
	if role.Etcd && s.Facts.Setup.OrDefault().Etcd.HealthCheck.Cert != "" {
		names = append(names, "etcd-healthcheck-client")
	}
	if role.APIServer {
		names = append(names, "apiserver-etcd-client")
	}

	needsAll := role.Etcd && s.Facts.Etcd.Runner().LikeKubeadm()
	for _, name := range names {
		if _, ok := s.find(name); ok || needsAll {
			found = append(found, vitalIf(s.blocksRollback(ctx, name), s.certificate(name))...)
		}
	}
	return slices.Concat(found, s.runCredentials(), vitalIf(true, s.peerTLS()))
}

// peerTLS checks that a member can authenticate itself to the other nodes of a restore, see package rendezvous.
func (s *subject) peerTLS() []Finding {
	e := s.Facts.Etcd
	if !s.role().Etcd || !s.flagsKnown() || !s.hasPeers() {
		return nil
	}

	for _, flag := range []string{"peer-cert-file", "peer-key-file", "peer-trusted-ca-file"} {
		if value, err := e.Flags.Get(flag); err == nil && value.Value == "" {
			return bad(hint.New(fmt.Errorf("%w: etcd has no --%s, and the nodes of a restore authenticate each other with their peer certificates", ErrNode, flag),
				"restore each member with etcdctl-snapshot-x, as in the runbook: %s", hint.Help("members-lost")))
		}
	}

	files := s.peerFiles()
	if files.ClientCert == "" {
		return nil
	}
	_, err := rendezvous.NewClient(files)
	return bad(hint.New(err, "create a new --peer-client-cert-file with the tool that created it: kubeadm does not manage it"))
}

// peerFiles returns the certificates with which the node's member authenticates itself to its peers.
func (s *subject) peerFiles() rendezvous.Files {
	peer, _ := s.find("etcd-peer")
	files := rendezvous.Files{Cert: peer.Cert, Key: peer.Key, CA: peer.CA}
	if s.Facts.Etcd.Err == nil {
		flagged, _ := rendezvous.PeerFiles(s.Facts.Etcd.File.Manifest, s.Node) // EtcdFlags reports an error
		files.ClientCert, files.ClientKey = flagged.ClientCert, flagged.ClientKey
	}
	return files
}

// kubeletClientCertificate checks the certificate that the kubelet uses for the API server. Without it,
// a kubelet that is restarted does not receive its pods. A certificate that is embedded in kubelet.conf
// is never renewed.
func (s *subject) kubeletClientCertificate(context.Context) []Finding {
	if s.Facts.Bare() {
		return nil
	}
	found := s.certificate("kubelet-client")
	if c, ok := s.find("kubelet-client"); ok && len(found) == 0 && c.Cert == s.Node.KubeletConfig() {
		return warn(hint.New(fmt.Errorf("%s contains the kubelet's certificate itself, so that the kubelet cannot start after %s", c.Cert, stamp(c.Certificate.Leaf.NotAfter)),
			"%s", s.rotation(c)))
	}
	return found
}

// rotation returns the hint for a certificate that is embedded in the kubelet's kubeconfig. It may be the kubelet's only one:
// kubeadm leaves it there if the kubelet does not renew its certificate.
func (s *subject) rotation(embedded node.Certificate) string {
	file := s.Node.KubeletClient()
	renewed, err := s.Node.ReadCertificate(kubeadm.Files{Name: embedded.Name, Cert: file, Key: file, CA: embedded.CA})
	if err == nil {
		err = renewed.Check(s.Facts.Time)
	}

	usable := err == nil && renewed.Leaf.Subject.CommonName == embedded.Certificate.Leaf.Subject.CommonName
	if !usable {
		return "set rotateCertificates: true in " + s.Facts.Setup.OrDefault().Kubelet.Config + "; for a certificate that the kubelet can renew, " + embedded.Certificate.Renewal()
	}
	return "make it refer to the certificate that the kubelet renews: " + s.Facts.Setup.RotateKubelet()
}

func (s *subject) certificate(name string) []Finding {
	c, ok := s.find(name)
	switch {
	case !ok:
		return bad(hint.New(fmt.Errorf("%w: nothing is known about certificate %s", ErrNode, name), "list the certificates: %s", s.Facts.Setup.Kubeadm("certs check-expiration")))
	case c.Err != nil:
		return bad(hint.Default(c.Err, "%s", s.anew(c)))
	case c.Bad != nil:
		return bad(c.Bad)
	}
	if end := c.Certificate.Leaf.NotAfter; end.Before(s.Facts.Time.Add(soon)) {
		return warn(hint.New(fmt.Errorf("certificate %s expires on %s", c.Cert, end.UTC().Format(time.RFC3339)), "%s", c.Certificate.Renewal()))
	}
	return nil
}

// anew returns how to create a certificate if it is missing or cannot be renewed.
func (s *subject) anew(c node.Certificate) string {
	setup := s.Facts.Setup.OrDefault()
	first, _ := kubeadm.CAKeyElsewhere(s.Node.PKI(""), c.Cert, c.CA)
	switch {
	case c.Name == "kubelet-client":
		user := "system:node:" + cmp.Or(setup.Kubelet.Node, strings.ToLower(s.Facts.Hostname))
		return cmp.Or(first, "make a new one") + ": " + setup.NewKubeletClient(user, c.Cert != s.Node.KubeletClient())
	case !s.Facts.Etcd.Runner().LikeKubeadm() || !s.Node.Manages(c.Files):
		return "create a new one with the tool that created it: kubeadm does not manage it"
	case first != "" && !s.role().Etcd:
		return "copy it and its key from another control-plane node, or from an etcd host"
	}
	return cmp.Or(first, "make a new one") + ": " + setup.NewCertificate(s.replacement(c))
}

// replacement describes the certificate that replaces c. It has the hosts in etcd's flags, because kubeadm would use the address
// of the default route, and the extra hosts of the old certificate, if that can be read.
func (s *subject) replacement(c node.Certificate) nodesetup.Replacement {
	missing := func(file string) bool {
		_, err := os.Lstat(file)
		return err != nil
	}
	r := nodesetup.Replacement{Name: c.Name, Member: s.Facts.Etcd.Name, NoCert: missing(c.Cert), NoKey: missing(c.Key)}

	r.Hosts, _ = hostsOf(s.urlsFor(c.Name)) // EtcdCertificateSANs reports invalid URLs
	if old, err := s.Node.Authority(c.Cert); err == nil {
		r.Hosts = append(r.Hosts, nodesetup.ExtraHosts(old)...)
	}
	return r
}

// urlsFor returns the URLs for which a certificate of etcd must be valid, the advertised ones first.
func (s *subject) urlsFor(name string) []string {
	e := s.Facts.Etcd
	if name == "etcd-server" {
		return slices.Concat(e.ClientURLs, e.ListenClientURLs)
	}
	if name != "etcd-peer" {
		return nil
	}

	peers := slices.Concat(e.PeerURLs, e.ListenPeerURLs)
	if s.Cluster != nil {
		if m, ok := s.Cluster.Member(e.Name); ok {
			peers = append(peers, m.PeerURLs...)
		}
	}
	return peers
}

func (s *subject) find(name string) (node.Certificate, bool) {
	i := slices.IndexFunc(s.Facts.Certificates, func(c node.Certificate) bool { return c.Name == name })
	if i < 0 {
		return node.Certificate{}, false
	}
	return s.Facts.Certificates[i], true
}

// etcdCertificateSANs checks that the certificates contain the addresses at which etcd listens and at
// which its clients connect. Otherwise the other members and the API server refuse the connection.
func (s *subject) etcdCertificateSANs(context.Context) []Finding {
	if !s.flagsKnown() {
		return skip("etcd's addresses are not known, see EtcdManifest and EtcdFlags")
	}
	return append(s.covers("etcd-server"), s.covers("etcd-peer")...)
}

// covers checks that a certificate contains the hosts of its URLs. EtcdCertificates reports a certificate
// that cannot be read.
func (s *subject) covers(name string) []Finding {
	c, ok := s.find(name)
	if !ok || c.Certificate == nil {
		return skip("the certificate %s cannot be read, see EtcdCertificates", name)
	}

	hosts, errs := hostsOf(s.urlsFor(name))
	found := bad(errs...)
	for _, host := range hosts {
		report := bad
		if s.isUnverified(name, host) {
			report = warn
		}
		// A renewed certificate keeps its addresses, so a new one is needed.
		found = append(found, report(hint.New(c.Certificate.Covers(host), "if the address is right, %s", s.anew(c)))...)
	}
	return found
}

// isUnverified reports whether the restored control plane is known to work although a certificate lacks a host. The only
// member has no peers, and its API server usually connects to localhost.
func (s *subject) isUnverified(name, host string) bool {
	servers, err := s.Facts.Manifests.EtcdServers()
	if err != nil {
		return false
	}
	if len(servers) == 0 || s.Cluster == nil || s.hasPeers() {
		return false
	}

	used, _ := hostsOf(slices.Concat(servers, s.runClient().Endpoints)) // an invalid URL verifies no host
	return name == "etcd-peer" || !slices.Contains(used, host)
}

// hostsOf returns the hosts that a client verifies, without duplicates.
func hostsOf(urls []string) (hosts []string, errs []error) {
	for _, text := range urls {
		u, err := url.Parse(text)
		if err == nil && u.Hostname() == "" {
			err = errors.New("it has no host")
		}
		if err != nil {
			errs = append(errs, hint.New(fmt.Errorf("%w: address %q: %w", ErrNode, text, err), "correct it in etcd's manifest"))
			continue
		}

		ip, err := netip.ParseAddr(u.Hostname())
		anyAddress := err == nil && ip.IsUnspecified()
		if u.Scheme != "https" || anyAddress || slices.Contains(hosts, u.Hostname()) {
			continue
		}
		hosts = append(hosts, u.Hostname())
	}
	return hosts, errs
}
