package apiserver_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestLeadProxies checks that the URL is changed once, even if the first attempt was interrupted between its
// two changes. If the URL is already right, nothing may change.
func TestLeadProxies(t *testing.T) {
	t.Parallel()
	const old, now = "https://10.0.0.1:6443", "https://api.example.com:6443"
	name := metav1.ObjectMeta{Namespace: "kube-system", Name: "kube-proxy"}
	config := corev1.ConfigMap{ObjectMeta: name, Data: map[string]string{"kubeconfig.conf": "clusters:\n- cluster:\n    server: " + old + "\n  name: default\n", "config.conf": "mode: \"\"\n"}}
	proxies := appsv1.DaemonSet{ObjectMeta: name}
	changes, broken := 0, true
	a := newAuthority(t)
	server := a.start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var into runtime.Object = &config
		if strings.Contains(r.URL.Path, "/daemonsets/") {
			into = &proxies
		}
		if r.Method == http.MethodPut {
			if into == &proxies && broken {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			changes++
			body, err := io.ReadAll(r.Body)
			kit.Must(t, err)
			_, _, err = scheme.Codecs.UniversalDeserializer().Decode(body, nil, into)
			kit.Must(t, err)
		}
		w.Header().Set("Content-Type", "application/json")
		kit.Must(t, json.NewEncoder(w).Encode(into))
	}))
	client, err := apiserver.Dial(a.kubeconfig(t, server.URL), patient())
	kit.Must(t, err, client.LeadProxies(t.Context(), old))
	if changes != 0 {
		t.Error("something was changed, although the URL was already right")
	}
	if err := client.LeadProxies(t.Context(), now); err == nil {
		t.Error("no error")
	}
	broken = false
	kit.Must(t, client.LeadProxies(t.Context(), now), client.LeadProxies(t.Context(), now))
	if got := config.Data["kubeconfig.conf"]; !strings.Contains(got, "    server: "+now+"\n  name: default\n") || config.Data["config.conf"] != "mode: \"\"\n" || changes != 2 || len(proxies.Spec.Template.Annotations) != 1 {
		t.Errorf("%d changes:\n%+v\n%+v", changes, config, proxies)
	}
}
