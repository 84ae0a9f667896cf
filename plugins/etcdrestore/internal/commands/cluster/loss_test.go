package cluster

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/restore"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestSilentServer checks that plan and run only ask an API server for all objects if it can answer. Without a quorum of
// etcd, it accepts the requests and answers none of them.
func TestSilentServer(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(file, fixture.Options{Keys: 60, Bytes: 100_000, UID: "1"}))
	for name, tc := range map[string]struct {
		serving int
		silent  string
		asked   bool
	}{
		"no quorum, no answer":    {1, "the API server did not answer within 5s", false},
		"no quorum, but it knows": {1, "", true},
		"a quorum, no answer":     {2, "the API server did not answer within 5s", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, err := net.Listen("tcp", "127.0.0.1:0")
			kit.Must(t, err)
			defer server.Close()
			connected := make(chan bool, 1)
			go func() {
				conn, err := server.Accept()
				connected <- err == nil
				if err == nil {
					conn.Close()
				}
				server.Close() // refuses all other requests
			}()
			f, err := snapshot.Open(file)
			kit.Must(t, err)
			defer f.Close()
			o := &PlanOptions{ClusterOptions: cli.ClusterOptions{Options: cli.NewOptions(), Streams: cli.Streams{Out: io.Discard, ErrOut: io.Discard}}}
			kubeconfig := filepath.Join(t.TempDir(), "config")
			kit.Must(t, os.WriteFile(kubeconfig, []byte("{apiVersion: v1, kind: Config, current-context: x, contexts: [{name: x, context: {cluster: x}}], clusters: [{name: x, cluster: {server: \"http://"+
				server.Addr().String()+"\"}}]}"), 0o600))
			o.KubeConfig = &kubeconfig
			w := &plannedRestore{Plan: &restore.Plan{Plane: &topology.ControlPlane{KubernetesErr: tc.silent}, Plan: &recovery.Plan{}, File: f}, cluster: &o.ClusterOptions}
			w.Plane.Verdict.Serving, w.Plane.Verdict.Quorum = tc.serving, 2
			kit.Must(t, w.check(t.Context(), true))
			server.Close()
			if asked := <-connected; asked != tc.asked || !tc.asked && !strings.Contains(w.loss.unknown, tc.silent) {
				t.Errorf("asked: %t; objects: %q", asked, w.loss.unknown)
			}
		})
	}
}
