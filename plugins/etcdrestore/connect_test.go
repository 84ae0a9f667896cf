package etcdrestore

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/ssh"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cluster"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestConnectLocal checks that --local adds this machine as a node.
func TestConnectLocal(t *testing.T) {
	t.Parallel()
	o := &cli.ClusterOptions{Options: cli.NewOptions(), Local: true, Streams: cli.Streams{Out: io.Discard, ErrOut: io.Discard}}
	nodes, err := o.Connect(t.Context())
	kit.Must(t, err)
	defer nodes.Close()
	if len(nodes.All) != 1 || len(nodes.Failed) != 0 {
		t.Fatalf("%d nodes, and %d that cannot be reached", len(nodes.All), len(nodes.Failed))
	}
	var out bytes.Buffer
	kit.Must(t, nodes.All[0].Run(t.Context(), transport.Command{Args: []string{"version", "-o", "json"}, Stdout: &out}))
	if !json.Valid(out.Bytes()) {
		t.Errorf("no JSON: %s", out.String())
	}
}

// TestConnectNowhere checks that no API server is assumed without a kubeconfig, and that the hint
// mentions ssh.
func TestConnectNowhere(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]string{
		"empty":              "",
		"no current context": "apiVersion: v1\nkind: Config\nclusters:\n- {name: k, cluster: {server: 'https://127.0.0.1:1'}}\n",
	} {
		opts := cli.NewOptions()
		*opts.KubeConfig = filepath.Join(t.TempDir(), "kubeconfig")
		kit.Must(t, os.WriteFile(*opts.KubeConfig, []byte(content), 0o600))
		o := &cli.ClusterOptions{Options: opts, Streams: cli.Streams{Out: io.Discard, ErrOut: io.Discard}}
		for verb, f := range map[string]func() error{
			"all":     func() error { _, err := o.Connect(t.Context()); return err },
			"cleanup": func() error { return (&cluster.CleanupOptions{ClusterOptions: o}).Run(t.Context()) },
		} {
			err := f()
			if !errors.Is(err, fleet.ErrNotConnected) || !strings.Contains(err.Error(), "no kubeconfig names one") || !strings.Contains(output.HintOf(err), "--ssh root@HOST") {
				t.Errorf("%s, %s: error %v, hint %q", name, verb, err, output.HintOf(err))
			}
		}
		named := cli.NewOptions() // the other options have cached their configuration
		*named.KubeConfig, *named.APIServer = *opts.KubeConfig, "https://127.0.0.1:1"
		if config, err := (&cli.ClusterOptions{Options: named}).RESTConfig(); err != nil || config.Host != *named.APIServer {
			t.Errorf("%s: with --server: %v", name, err)
		}
	}
}

// TestConnectMistake checks that an invalid host is an error, even if other nodes can be reached.
func TestConnectMistake(t *testing.T) {
	t.Parallel()
	o := &cli.ClusterOptions{Options: cli.NewOptions(), Local: true, SSH: []string{"-oProxyCommand=x"}}
	if _, err := o.Connect(t.Context()); !errors.Is(err, ssh.ErrHost) {
		t.Errorf("error %v", err)
	}
	o.SSH = []string{"cp1", "cp1"}
	if err := o.Validate(); err == nil {
		t.Error("a host twice is accepted")
	}
}
