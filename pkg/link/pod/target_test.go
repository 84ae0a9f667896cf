package pod

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The first request returns when its context ends, even if the program for credentials hangs.
func TestDoesNotWaitForCredentials(t *testing.T) {
	t.Parallel()
	c, kube := cluster(node("cp1"))
	release := make(chan struct{})
	defer close(release)
	kube.PrependReactor("list", "nodes", func(kubetesting.Action) (bool, runtime.Object, error) {
		<-release
		return false, nil, nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, _, err := c.list(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

func TestTargets(t *testing.T) {
	t.Parallel()
	silent, other := node("cp2"), node("cp3")
	silent.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown, Message: "Kubelet stopped posting node status."}}
	other.Labels = nil // recognized only by its etcd
	c, _ := cluster(node("cp1"), silent, other, &corev1.Node{},
		component("etcd", "cp1", "/var/lib/etcd", "/etc/kubernetes/pki/etcd"), proxy(),
		component("etcd", "cp3", "/data/etcd", "/wal/etcd"))
	targets, err := c.Targets(t.Context(), Options{})
	kit.Must(t, err)
	if len(targets) != 3 {
		t.Fatalf("%d targets: %+v", len(targets), targets)
	}
	if first := targets[0]; first.Err != nil || first.Name != "cp1" || first.Image != "registry.k8s.io/kube-proxy:v1.37.2" {
		t.Errorf("%+v", first)
	}
	if err := targets[1].Err; !errors.Is(err, ErrNotStarted) || !strings.Contains(err.Error(), "stopped posting") || !strings.Contains(hint.Of(err), "--ssh root@") {
		t.Errorf("cp2: %v", err)
	}
	if err := targets[2].Err; !errors.Is(err, ErrImage) || !strings.Contains(hint.Of(err), "--helper-image") {
		t.Errorf("cp3: %v", err)
	}
}

// An etcd has no pod in the API server if a webhook refuses the pod, or if systemd runs etcd, and perhaps the
// whole control plane.
func TestTargetWithoutPodOfEtcd(t *testing.T) {
	t.Parallel()
	for _, servers := range []string{"https://127.0.0.1:2379", "https://10.0.0.2:2379,https://10.0.0.1:2379", ""} {
		server := component("kube-apiserver", "cp1", "/etc/kubernetes/pki")
		server.Spec.Containers = []corev1.Container{{Command: []string{"kube-apiserver", "--etcd-servers=" + servers}}}
		server.Status.HostIP = "10.0.0.1"
		objects := []runtime.Object{node("cp1"), proxy(), server}
		if servers == "" {
			objects = objects[:2]
		}
		c, _ := cluster(objects...)
		targets, err := c.Targets(t.Context(), Options{})
		kit.Must(t, err)
		if len(targets) != 1 || targets[0].Err != nil || !slices.ContainsFunc(targets[0].Paths, func(p Path) bool { return p.Name == "/var/lib" && !p.ReadOnly }) {
			t.Errorf("%+v", targets)
		}
		targets[0].fallback = true
		if !entersNode(c.helper(targets[0], Options{})) {
			t.Error("the helper pod cannot access all files of the node")
		}
	}
}

// Clusters whose nodes run no etcd of kubeadm are refused, with the command or the flags that help there.
func TestTargetsRefused(t *testing.T) {
	t.Parallel()
	k3s := node("a")
	k3s.Labels["node-role.kubernetes.io/etcd"] = "true"
	k3s.Status.NodeInfo.KubeletVersion = "v1.35.1+k3s1"
	worker := node("w")
	worker.Labels = nil
	var servers []runtime.Object
	for _, name := range []string{"cp2", "cp1"} {
		server := component("kube-apiserver", name)
		server.Spec.Containers = []corev1.Container{{Command: []string{"kube-apiserver", "--etcd-servers=https://10.0.0.31:2379,https://10.0.0.32:2379"}}}
		servers = append(servers, node(name), server)
	}
	for name, tc := range map[string]struct {
		objects    []runtime.Object
		text, hint string
	}{
		"managed":       {[]runtime.Object{worker}, "managed", "ask its provider"},
		"k3s":           {[]runtime.Object{k3s}, "k3s", ": --ssh root@a"},
		"external etcd": {servers, "on other hosts", ": --ssh root@10.0.0.31,root@10.0.0.32"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, _ := cluster(tc.objects...)
			_, err := c.Targets(t.Context(), Options{})
			if !errors.Is(err, ErrCluster) || !strings.Contains(err.Error(), tc.text) || !strings.Contains(hint.Of(err), tc.hint) {
				t.Errorf("%v (%s)", err, hint.Of(err))
			}
			targets, err := c.Targets(t.Context(), Options{Clients: true})
			if clients := name == "external etcd"; clients != (err == nil) || clients != (len(targets) == 2) {
				t.Errorf("with clients: %v, %v", targets, err)
			}
		})
	}
}

func TestPaths(t *testing.T) {
	t.Parallel()
	containerd := kubelet{RuntimeEndpoint: "unix:///var/run/containerd/containerd.sock"}
	for name, tc := range map[string]struct {
		pods    []*corev1.Pod
		kubelet kubelet
		want    string // "" is an error
	}{
		"kubeadm's": {
			[]*corev1.Pod{
				component("etcd", "cp1", "/etc/kubernetes/pki/etcd", "/var/lib/etcd"),
				component("kube-apiserver", "cp1", "/etc/ssl/certs", "/usr/share/ca-certificates", "/etc/kubernetes/pki", "/etc/encryption"),
			}, containerd, "/etc/encryption(ro) /etc/kubernetes /run/containerd /var/lib /var/run/containerd",
		},
		"separate disks": {
			[]*corev1.Pod{component("etcd", "cp1", "/data/etcd", "/wal/etcd")},
			kubelet{StaticPodPath: "/srv/manifests/", RuntimeEndpoint: "/run/crio/crio.sock"},
			"/data /etc/kubernetes /run/crio /srv /var/lib/etcd-restore /var/lib/kubelet /var/run/crio /wal",
		},
		"directly in the root": {[]*corev1.Pod{component("etcd", "cp1", "/etcd")}, containerd, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := paths(tc.pods, tc.kubelet)
			if tc.want == "" {
				if err == nil {
					t.Errorf("%v, %v", got, err)
				}
				return
			}
			kit.Must(t, err)
			var words []string
			for _, p := range got {
				if p.ReadOnly {
					p.Name += "(ro)"
				}
				words = append(words, p.Name)
			}
			if text := strings.Join(words, " "); text != tc.want {
				t.Errorf("got  %s\nwant %s", text, tc.want)
			}
		})
	}
}

// The newest kube-proxy has no shell. Then the image of a network plugin is used, from any namespace. The
// agent needs no file of its image, and uses the image of a static pod.
func TestNextImage(t *testing.T) {
	t.Parallel()
	plugin := proxy()
	plugin.Namespace, plugin.Name, plugin.Labels = "calico-system", "calico-node-x", map[string]string{"k8s-app": "calico-node"}
	plugin.Spec.HostNetwork = true
	plugin.Spec.Containers[0].Image = "quay.io/calico/node:v3.31.0"
	etcd := component("etcd", "cp1", "/var/lib/etcd")
	etcd.Spec.Containers, etcd.Status = []corev1.Container{{Name: ourName, Image: "registry.k8s.io/etcd:3.7.0-0"}}, running()
	c, kube := cluster(node("cp1"), etcd, proxy(), plugin)
	targets, err := c.Targets(t.Context(), Options{})
	kit.Must(t, err)
	kube.PrependReactor("create", "pods", func(a kubetesting.Action) (bool, runtime.Object, error) {
		p := a.(kubetesting.CreateAction).GetObject().(*corev1.Pod)
		if p.Status = running(); p.Spec.Containers[0].Image != plugin.Spec.Containers[0].Image {
			p.Status = waiting("RunContainerError", `exec: "cat": executable file not found in $PATH`)
		}
		return false, nil, nil
	})
	n := &Node{cluster: c, target: targets[0]}
	kit.Must(t, n.tryImages(func() error { return n.ensurePod(t.Context()) }))
	p, err := c.get(t.Context(), n.name, n.uid)
	kit.Must(t, err)
	if got := p.Spec.Containers[0].Image; got != plugin.Spec.Containers[0].Image {
		t.Errorf("it runs %s", got)
	}
	if got := manifest(targets[0], Options{}, transport.Job{Name: "j"}).Spec.Containers[0].Image; got != etcd.Spec.Containers[0].Image {
		t.Errorf("the agent runs %s", got)
	}
}

// The helper pod gets the secret with which its image was pulled.
func TestPullSecret(t *testing.T) {
	t.Parallel()
	private := proxy()
	private.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "registry"}}
	c, _ := cluster(node("cp1"), component("etcd", "cp1", "/var/lib/etcd"), private)
	targets, err := c.Targets(t.Context(), Options{})
	kit.Must(t, err)
	if got := c.helper(targets[0], Options{}).Spec.ImagePullSecrets; len(got) != 1 || got[0].Name != "registry" {
		t.Errorf("the helper pod has the secrets %v", got)
	}
}
