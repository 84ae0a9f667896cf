package nodefix

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// serveKubeadmConfig gives a node an API server whose kubeadm-config has this text. It returns the counter of the patches.
func serveKubeadmConfig(t *testing.T, files *nodetest.Node, config string) *atomic.Int32 {
	t.Helper()
	var patches atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPatch {
			patches.Add(1)
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "ConfigMap", "data": {%q: %q}}`, kubeadm.ConfigKey, config)
	}))
	t.Cleanup(server.Close)

	_, port, err := net.SplitHostPort(server.Listener.Addr().String())
	kit.Must(t, err)
	files.Write(t, serverPath, strings.ReplaceAll(serverWith(t), "6443", port))
	files.Write(t, nodesetup.AdminConfig, `{apiVersion: v1, kind: Config, current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}],
  clusters: [{name: a, cluster: {server: "`+server.URL+`", insecure-skip-tls-verify: true}}], users: [{name: a, user: {token: a}}]}`)
	return &patches
}

func TestPublishDataDirRefusals(t *testing.T) {
	t.Parallel()
	const valid = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\netcd:\n  local:\n    dataDir: /old\n"
	for config, want := range map[string]error{
		valid: nil,
		valid + "    extraArgs: [{name: data-dir, value: /old}]\n": ErrRefused,
		"":  kubeadm.ErrConfig,
		"[": kubeadm.ErrConfig,
	} {
		files := kubeadmFiles(t)
		patches := serveKubeadmConfig(t, files, config)
		change, err := planOf(t, onlyMember(t, files), decision.PublishDataDir{})
		kit.Must(t, err)

		if err := change.Do(t.Context(), t.TempDir()); !errors.Is(err, want) || (patches.Load() > 0) != (want == nil) {
			t.Errorf("%q: got %v, with %d patches", config, err, patches.Load())
		}
	}
}
