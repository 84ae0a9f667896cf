package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// behindBastion is a node with a ready API server. TestForward in pkg/link/ssh has a real one.
type behindBastion struct {
	transport.Node
	name, server string // server is "" if it forwards nothing
}

func (n behindBastion) Name() string { return n.name }

func (n behindBastion) Run(_ context.Context, c transport.Command) error {
	var status nodeapi.Status
	status.Report.APIServer.Ready = new(true)
	return json.NewEncoder(c.Stdout).Encode(status)
}

func (n behindBastion) Forward(ctx context.Context, _ string) (net.Conn, error) {
	if n.server == "" {
		return nil, errors.New("prohibited")
	}
	return new(net.Dialer).DialContext(ctx, "tcp", n.server)
}

// If only the nodes reach the API server, a survey and all later requests go through one of them, as the user.
func TestDetour(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer mine" {
			t.Errorf("%s has other credentials", r.URL)
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"items": [{"metadata": {"name": "cp2"}}]}`)
	}))
	defer server.Close()
	o := &ClusterOptions{Options: NewOptions(), SSH: []string{"cp1", "cp2"}, Streams: Streams{ErrOut: io.Discard}}
	*o.KubeConfig, *o.APIServer, *o.BearerToken, *o.Insecure = os.DevNull, "https://127.0.0.1:1", "mine", true
	f := Fleet(o, &fleet.Nodes{All: []transport.Node{behindBastion{name: "cp1"}}})
	plane, err := f.Survey(t.Context(), fleet.SurveyRequest{})
	if err != nil || !strings.HasSuffix(plane.KubernetesErr, "connection refused; through cp1: prohibited") {
		t.Fatalf("%+v, %v", plane, err)
	}
	f.All = append(f.All, behindBastion{name: "cp2", server: server.Listener.Addr().String()})
	if plane, err = f.Survey(t.Context(), fleet.SurveyRequest{}); err != nil || plane.Kubernetes == nil || plane.Kubernetes.Through != "cp2" {
		t.Fatalf("%+v, %v", plane, err)
	}
	if later, err := o.AskKubernetes(t.Context()); err != nil || later.Through != "cp2" {
		t.Errorf("%+v, %v", later, err)
	}
}
