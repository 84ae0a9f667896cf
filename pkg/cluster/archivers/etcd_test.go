package archivers

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestFitToNodes(t *testing.T) {
	t.Parallel()
	const usual, minikube = "/etc/kubernetes/pki", "/var/lib/minikube/certs"
	type report = map[string]any
	stacked := func(dir, endpoint string) report {
		etcd := nodesetup.DefaultEtcd(dir)
		etcd.Endpoint = endpoint
		return report{"role": report{"etcd": true, "apiServer": true}, "etcd": report{"runBy": "static-pod"}, "setup": nodesetup.Setup{Etcd: etcd}}
	}
	files := func(dir, client string, endpoints ...string) archivepods.External {
		return archivepods.External{Endpoints: endpoints, CAFile: dir + "/etcd/ca.crt", CertFile: dir + client + ".crt", KeyFile: dir + client + ".key"}
	}
	const health, server = "/etcd/healthcheck-client", "/apiserver-etcd-client"

	ownCA := nodesetup.DefaultEtcd(usual)
	ownCA.HealthCheck = nodesetup.Certificate{}
	withOwnCA := stacked(usual, "")
	withOwnCA["setup"] = nodesetup.Setup{Etcd: ownCA}
	external := report{
		"role": report{"apiServer": true}, "apiServer": report{"etcdServers": []string{"https://10.0.0.9:2379"}},
		"setup": nodesetup.Setup{Etcd: nodesetup.DefaultEtcd(usual), Versions: nodesetup.Versions{Kubernetes: "1.37.2"}},
	}

	for name, tc := range map[string]struct {
		configured string // certificatesDir in kubeadm-config
		nodes      []report
		want       archivepods.External
	}{
		"defaults":               {usual, []report{stacked(usual, "")}, files(usual, health)},
		"no kubeadm-config":      {"", []report{stacked(minikube, "")}, files(minikube, health)},
		"an outdated one":        {usual, []report{stacked(minikube, "")}, files(minikube, health)},
		"IPv6":                   {usual, []report{stacked(usual, "https://[::1]:2379"), stacked(usual, "https://[::1]:2379")}, files(usual, health, "https://[::1]:2379")},
		"one with another port":  {usual, []report{stacked(usual, "https://10.0.0.1:12379"), stacked(usual, "")}, files(usual, health, "https://10.0.0.1:12379", usualEndpoint)},
		"etcd trusts another CA": {usual, []report{withOwnCA}, files(usual, server)},
		"an external etcd":       {"", []report{external}, files(usual, server, "https://10.0.0.9:2379")},
		"different directories":  {minikube, []report{stacked(usual, ""), stacked(minikube, "")}, archivepods.External{CertFile: minikube + health + ".crt"}},
		"a node without report":  {usual, []report{nil, stacked(minikube, "")}, files(minikube, health)},
	} {
		nodes := new(fleet.Nodes)
		for _, r := range tc.nodes {
			nodes.All = append(nodes.All, &fleettest.Node{Answer: func(args []string) (any, error) {
				if r == nil {
					return nil, errors.New("no report")
				}
				if args[len(args)-1] == "role" {
					return r["role"], nil
				}
				return r, nil
			}})
		}
		in := &Installation{Config: archivepods.Config{PKI: tc.configured}}
		kit.Must(t, in.fitToNodes(t.Context(), nodes))
		if diff := cmp.Diff(tc.want, in.Config.Etcd); diff != "" {
			t.Errorf("%s: -want +got\n%s", name, diff)
		}
	}
}

// With an image, no node is asked. The mirror pods count, also without kubeadm-config.
func TestFitToMirrorPods(t *testing.T) {
	t.Parallel()
	const pod = `{"metadata": {"name": "etcd-cp1", "labels": {"component": "etcd"}, "annotations": {"kubernetes.io/config.mirror": "a"}},
		"spec": {"nodeName": "cp1", "volumes": [{"name": "etcd-certs", "hostPath": {"path": "/certs/etcd"}}],
		"containers": [{"name": "etcd", "command": ["etcd", "--listen-client-urls=https://[::1]:12379"]}]}}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch path.Base(r.URL.Path) {
		case "nodes":
			fmt.Fprint(w, `{"apiVersion": "v1", "kind": "NodeList", "items": [{"metadata": {"name": "cp1"}}]}`)
		case "pods":
			fmt.Fprint(w, `{"apiVersion": "v1", "kind": "PodList", "items": [`+pod+`]}`)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()
	cluster, err := archivepods.Connect(&rest.Config{Host: server.URL})
	kit.Must(t, err)

	cfg, err := Fit(t.Context(), cluster, archivepods.Config{Image: "own"})
	kit.Must(t, err)
	want := archivepods.External{
		Endpoints: []string{"https://[::1]:12379"},
		CAFile:    "/certs/etcd/ca.crt", CertFile: "/certs/etcd/healthcheck-client.crt", KeyFile: "/certs/etcd/healthcheck-client.key",
	}
	if diff := cmp.Diff(want, cfg.Etcd); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}
