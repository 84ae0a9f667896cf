package apiserver

import (
	"net/netip"
	"path/filepath"
	"strings"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
)

// hints returns the hints that contain commands for the node.
type hints struct {
	node func() kubeadm.Node // reads the node when the first hint needs it
}

// hintsFor returns the hints for the node that has a kubeconfig. That is this machine, unless the path shows that the
// kubeconfig is one of kubeadm's, on a file system that is mounted elsewhere.
func hintsFor(kubeconfig string) hints {
	var node kubeadm.Node
	if root, found := strings.CutSuffix(filepath.Dir(kubeconfig), nodesetup.KubernetesDir); found {
		node.Root = root
	}
	return hints{node: sync.OnceValue(node.Read)}
}

// signed returns the hint for a command in which kubeadm signs a certificate with the cluster's CA. action describes the command.
func (h hints) signed(action, command string) string {
	if note, _ := kubeadm.CAKeyElsewhere(h.node().PKI(""), "", h.node().PKI("ca.crt")); note != "" {
		return action + "; " + note + ": " + command
	}
	return action + ": " + command
}

// renewal returns the hint for most errors of a kubeconfig.
func (h hints) renewal() string {
	setup := h.node().Setup()
	return "check with " + setup.Kubeadm("certs check-expiration") + ", " + h.signed("then renew it", setup.Kubeadm("certs renew admin.conf"))
}

// newCertificate returns the command that creates a certificate for the API server at an address.
func (h hints) newCertificate(host string) string {
	return h.node().Setup().NewCertificate(nodesetup.Replacement{Name: "apiserver", Hosts: []string{host}})
}

// newKubeconfig returns the hint for a missing kubeconfig. server is the URL of the node's API server, or "".
func (h hints) newKubeconfig(server string) string {
	address, _ := netip.ParseAddrPort(strings.TrimPrefix(server, "https://")) // the zero value leaves the choice to kubeadm
	return h.signed("create one on the node", h.node().Setup().NewAdminConfig(address))
}
