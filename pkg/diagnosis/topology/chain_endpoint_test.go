package topology_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net"
	"strings"
	"syscall"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestEndpointDown checks that ready API servers are not blamed, however their load balancer fails.
func TestEndpointDown(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		err  error
		down bool
	}{
		{syscall.ECONNREFUSED, true},
		{syscall.ECONNRESET, true},
		{syscall.EHOSTUNREACH, true},
		{context.DeadlineExceeded, true},
		{io.EOF, true},
		{&net.DNSError{Err: "no such host"}, true},
		{apierrors.NewGenericServerResponse(502, "get", schema.GroupResource{}, "", "Bad Gateway", 0, true), true},
		{apierrors.NewUnauthorized("Unauthorized"), false},
		{&fs.PathError{Op: "stat", Path: "kubeconfig", Err: syscall.ENOENT}, false},
	} {
		for _, text := range []string{"all well", "cp3 off", "cp3 stopped", "cp3 nearly full"} {
			for _, ownHosts := range []bool{false, true} {
				input := topologytest.Situation(t, 3, text)
				if ownHosts {
					topologytest.OnOwnHosts(&input, 3, false)
				}
				for _, a := range input.Answers {
					if r := a.Report; r != nil && r.Role.HasAPIServer() && r.Health.Serves {
						r.APIServer.Ready = new(true)
					}
				}
				input.Kubernetes, input.KubernetesErr = nil, fmt.Errorf("list the nodes: %w", tc.err)
				v := verdictOf(newPlane(t, input, topology.Choice{}))
				got := fmt.Sprint(v.Message, words(v.Steps))
				if strings.Contains(got, "its load balancer") != tc.down || strings.Contains(got, "kube-apiserver") {
					t.Errorf("%v, %s, own hosts %t: %s", tc.err, text, ownHosts, got)
				}
			}
		}
	}
}
