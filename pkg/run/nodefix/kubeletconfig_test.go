package nodefix

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const storedKubelet = "staticPodPath: " + nodesetup.DefaultManifests + "\ncontainerRuntimeEndpoint: \"\"\n"

func TestKubeletConfigHasSettingsOfNode(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		stored, instance string
		resolved         bool
		want             string
	}{
		{storedKubelet, "containerRuntimeEndpoint: unix:///run/crio/crio.sock\n", false, "containerRuntimeEndpoint: unix:///run/crio/crio.sock\nstatic"},
		{storedKubelet, "", true, "resolvConf: " + resolvedConfig},
		{storedKubelet + "resolvConf: /etc/own.conf\n", "", true, "resolvConf: /etc/own.conf"},
	} {
		text, err := mergeKubeletConfig([]byte(tc.stored), []byte(tc.instance), tc.resolved)
		if err = errors.Join(err, checkKubeletConfig(text, nodesetup.DefaultManifests)); err != nil || !strings.Contains(string(text), tc.want) {
			t.Errorf("got %q, %v, want %q", text, err, tc.want)
		}
	}
	if _, err := mergeKubeletConfig(nil, []byte(storedKubelet), false); !errors.Is(err, ErrRefused) {
		t.Errorf("without the ConfigMap: %v", err)
	}
}

func TestKubeletConfigIsRefused(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"staticPodPath: /tmp/pods\n",
		"maxPods: 110\n",
		storedKubelet + "staticPodURL: http://127.0.0.1/pods\n",
		storedKubelet + "authentication: {anonymous: {enabled: true}}\n",
		storedKubelet + "authorization: {mode: AlwaysAllow}\n",
	} {
		if err := checkKubeletConfig([]byte(text), nodesetup.DefaultManifests); !errors.Is(err, ErrRefused) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if err := checkKubeletFile("/etc/kubernetes/kubelet-config.yaml"); !errors.Is(err, ErrRefused) {
		t.Errorf("the file of kubespray: %v", err)
	}
}

func TestKernelFileKeepsItsLines(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "sysctl.d", "kubelet.conf")
	for _, lines := range [][]string{{"a=1"}, {"a=1", "b=2"}, {"b=2"}} {
		kit.Must(t, addLines(t.TempDir(), file, lines))
	}
	if text, err := os.ReadFile(file); string(text) != "a=1\nb=2\n" {
		t.Errorf("%q, %v", text, err)
	}
}
