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

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// The endpoint in a kubeconfig is usually a load balancer or a virtual address. So a failed request to it does not show
// the state of any API server. Each node asks its own API server directly, and then the endpoint.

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

// endpointIsDown reports whether API servers are ready, and neither their nodes nor this machine get an answer at the endpoint.
// An answer at the address of a node does not count, because it has bypassed the endpoint.
func (c *ControlPlane) endpointIsDown() bool {
	ready := c.readyServers()
	reachesIt := func(n *Node) bool { return n.Report.APIServer.Endpoint == nil }
	if len(ready) == 0 || slices.ContainsFunc(ready, reachesIt) {
		return false
	}

	k := c.Kubernetes
	isServer := func(n *Node) bool {
		return n.hasHost(notation.HostOf(k.Server)) && n.Report.APIServer.Endpoint.URL != k.Server
	}
	return k == nil || slices.ContainsFunc(ready, isServer)
}

// brokenEndpoint returns the problem of a node whose API server is ready, while the endpoint is down.
func (c *ControlPlane) brokenEndpoint(r *Report) []problem {
	e := r.APIServer.Endpoint
	if e == nil || !c.endpointIsDown() {
		return nil
	}

	p := problem{message: "the API server is ready, but the cluster's endpoint " + e.URL + " fails: " + e.Error, link: true}
	switch {
	case r.APIServer.onLoopback():
		p.message = r.whyNoAnswer()
		p.steps = r.program(nodesetup.APIServerComponent).edit("correct --bind-address")
	case len(e.Balancers) > 0:
		var starts []step
		for _, unit := range e.Balancers {
			starts = append(starts, do(decision.StartUnit{Unit: unit}))
		}
		p = brokenLink(e.Balancers[0]+" is not running, and the cluster's endpoint "+e.URL+" does not answer", starts...)
	case r.program(nodesetup.APIServerComponent).hasJustStarted(): // a load balancer needs time to notice that
		p.steps = []step{watch()}
	default:
		p.steps = endpointSteps(notation.HostOf(e.URL))
	}
	return []problem{p}
}

// endpointSteps returns the steps for an endpoint that does not answer at a name or an address.
func endpointSteps(host string) []step {
	const fix = "repair that load balancer or virtual address"
	if _, err := netip.ParseAddr(host); err == nil {
		return fixThen("ip route get "+hint.Path(host), fix+", or the network to it")
	}
	return fixThen("getent hosts "+hint.Path(host)+"; ip -brief address", fix+", its name, or the network to it")
}

// ownEndpointDown returns sentences about an endpoint that is only known to fail from this machine, or "".
func (c *ControlPlane) ownEndpointDown() string {
	ready := c.readyServers()
	if !c.unanswered || len(ready) == 0 || c.endpointIsDown() {
		return ""
	}
	return fmt.Sprintf("The API server is ready on %s, but the endpoint in your kubeconfig does not answer:"+
		" check that address, its load balancer, and the network to it. If only ssh reaches the cluster, nothing may be wrong.", list(ready))
}

// onLoopback reports whether the API server only listens on a loopback address.
func (s APIServer) onLoopback() bool {
	address, _ := netip.ParseAddr(s.BindAddress) // invalid without the flag
	return address.IsLoopback()
}
