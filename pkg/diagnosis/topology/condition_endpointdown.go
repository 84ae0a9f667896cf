package topology

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"syscall"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// The endpoint in a kubeconfig is usually a load balancer or a virtual address. So a failed request to it does not show
// the state of any API server. Each node asks its own API server directly.

// isUnanswered reports whether a request to the endpoint has failed without an answer of an API server.
func isUnanswered(err error) bool {
	if status := (*apierrors.StatusError)(nil); errors.As(err, &status) {
		ofGateway := []int32{http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}
		return apierrors.IsUnexpectedServerError(err) && slices.Contains(ofGateway, status.Status().Code)
	}
	if errors.As(err, new(*fs.PathError)) { // a file of the kubeconfig cannot be read, so nothing was sent
		return false
	}
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) // by a load balancer without a backend
	unreachable := errors.As(err, new(syscall.Errno)) || errors.As(err, new(*net.DNSError))
	return closed || unreachable || errors.Is(err, context.DeadlineExceeded)
}

// readyServers returns the nodes whose API server is ready at its own address.
func (c *ControlPlane) readyServers() []*Node {
	return slices.DeleteFunc(c.withClients(), func(n *Node) bool {
		return n.Report == nil || n.Excluded || n.Report.APIServer.Ready == nil || !*n.Report.APIServer.Ready
	})
}

// endpointDown returns sentences about an endpoint that does not answer although an API server is ready, or "".
func (c *ControlPlane) endpointDown() string {
	ready := c.readyServers()
	if !c.unanswered || len(ready) == 0 {
		return ""
	}
	return fmt.Sprintf(" The API server is ready on %s, but the endpoint in your kubeconfig does not answer:"+
		" check that address, its load balancer, and the network to it. If only ssh reaches the cluster, nothing may be wrong.", list(ready))
}

// silentAPIServer returns a node on which the container of the API server is running, if no API server has
// answered at the endpoint or on its node. Otherwise it returns nil.
func (c *ControlPlane) silentAPIServer() *Node {
	if !c.unanswered || len(c.readyServers()) > 0 {
		return nil
	}
	for _, n := range c.withClients() {
		if n.Report == nil {
			continue
		}
		if k, known := n.Report.container("kube-apiserver").Get(); known && k.State == string(cri.Running) {
			return n
		}
	}
	return nil
}

// findWhySilent returns the advice for the node of silentAPIServer.
func (n *Node) findWhySilent() (a advice) {
	r := n.Report
	if address, _ := netip.ParseAddr(r.APIServer.BindAddress); address.IsLoopback() { // invalid without the flag
		a = byHand(n.Name, fixThen(r.showServer(), "correct --bind-address")...)
		a.Sayf("But the API server on %s only listens on %s, so other machines cannot reach it.", n.Name, address)
	} else {
		a.Add(decision.ShowLog, n.Name, nodesetup.APIServerComponent)
		a.Say("But no API server answers. An API server needs up to a minute to start.",
			"If it still does not answer, check its log, and the load balancer if there is one.")
	}
	a.Then(decision.Status)
	return a
}
