package pod

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clienttesting "k8s.io/client-go/testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// entersNode reports whether the program in a pod changes its root directory to the node's.
func entersNode(p *corev1.Pod) bool {
	c := p.Spec.Containers[0]
	told := slices.Contains(c.Env, corev1.EnvVar{Name: transport.HostRoot, Value: hostRoot})
	return told && p.Spec.HostPID && slices.Contains(c.SecurityContext.Capabilities.Add, "SYS_CHROOT")
}

// mountsOf returns the paths at which a pod has mounts.
func mountsOf(p *corev1.Pod) string {
	var paths []string
	for _, m := range p.Spec.Containers[0].VolumeMounts {
		paths = append(paths, m.MountPath)
	}
	return strings.Join(paths, " ")
}

// targetOf returns the only target of a cluster with these objects.
func targetOf(t *testing.T, c *Cluster) Target {
	t.Helper()
	targets, err := c.Targets(t.Context(), Options{})
	kit.Must(t, err)
	kit.Must(t, targets[0].Err)
	return targets[0]
}

// The pods for the whole node are the same wherever etcd has its data.
func TestWholeNode(t *testing.T) {
	t.Parallel()
	for _, data := range []string{"/var/lib/etcd", "/tmp/etcd", "/etcd", "/missing/etcd"} {
		c, _ := cluster(node("cp1"), proxy(), component("etcd", "cp1", data))
		target := targetOf(t, c)

		for _, p := range []*corev1.Pod{c.helper(target, Options{}), manifest(target, Options{}, transport.Job{Name: "j"})} {
			if got := mountsOf(p); !entersNode(p) || got != transport.Dir+" /tmp" {
				t.Errorf("%s: %s mounts %s, and enters the node: %t", data, p.Name, got, entersNode(p))
			}
		}
	}
}

// A confined pod has no more privileges than policies have had to allow since the first release.
func TestConfinedPod(t *testing.T) {
	t.Parallel()
	old := node("cp1")
	old.Status.NodeInfo.KubeletVersion = "v1.29.15"
	for data, want := range map[string]string{
		"/var/lib/etcd": "/etc/kubernetes /run/containerd /var/lib /var/run/containerd /tmp",
		"/tmp/etcd":     "/etc/kubernetes /run/containerd /tmp /var/lib/etcd-restore /var/lib/kubelet /var/run/containerd /.scratch",
	} {
		c, _ := cluster(old, proxy(), component("etcd", "cp1", data))
		target := targetOf(t, c)
		target.fallback = true

		for hostPID, capabilities := range map[bool]string{false: "[CHOWN DAC_OVERRIDE FOWNER]", true: "[CHOWN DAC_OVERRIDE FOWNER SYS_PTRACE KILL]"} {
			p := c.helper(target, Options{HostPID: hostPID})
			security := p.Spec.Containers[0].SecurityContext
			if got := fmt.Sprint(security.Capabilities.Add); got != capabilities {
				t.Errorf("%s: got the capabilities %s", data, got)
			}
			if p.Spec.HostPID != hostPID || (security.AppArmorProfile != nil) != hostPID || p.Annotations != nil {
				t.Errorf("%s: with HostPID %t, got %+v", data, hostPID, p)
			}
			if got := strings.TrimSuffix(mountsOf(p), " /.node/usr"); got != want {
				t.Errorf("%s: got the mounts %s", data, got)
			}
		}
	}
}

func TestFallback(t *testing.T) {
	t.Parallel()
	forbidden := func(text string) error {
		return apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "x", errors.New(text))
	}
	policy := forbidden("ValidatingAdmissionPolicy 'p' denied request")
	for name, tc := range map[string]struct {
		data            string
		whole, confined error // answers of the API server
		inside          error // of the program in a pod for the whole node
		tried, root     string
		is              error
	}{
		"allowed":                  {tried: "whole", root: "/"},
		"refused":                  {whole: policy, tried: "whole confined", root: hostRoot},
		"refused like by RBAC":     {whole: forbidden("pods cannot have hostPID"), tried: "whole confined", root: hostRoot},
		"no chroot":                {inside: errNoRoot, tried: "whole confined", root: hostRoot},
		"both refused":             {whole: policy, confined: policy, tried: "whole confined", root: "/", is: ErrAdmission},
		"refused, with data in /":  {data: "/etcd", whole: policy, tried: "whole", root: "/", is: ErrAdmission},
		"the API server is silent": {whole: errors.New("connection refused"), tried: "whole", root: "/", is: transport.ErrConnection},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if tc.data == "" {
				tc.data = "/var/lib/etcd"
			}
			c, kube := cluster(node("cp1"), proxy(), component("etcd", "cp1", tc.data))
			serve(kube, running())
			var tried []string
			kube.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
				if entersNode(a.(clienttesting.CreateAction).GetObject().(*corev1.Pod)) {
					tried = append(tried, "whole")
					return tc.whole != nil, nil, tc.whole
				}
				tried = append(tried, "confined")
				return tc.confined != nil, nil, tc.confined
			})

			n := &Node{cluster: c, target: targetOf(t, c)}
			err := n.tryFallback(func() error {
				if err := n.ensurePod(t.Context()); err != nil {
					return err
				}
				if n.target.confined() {
					return nil
				}
				return tc.inside
			})

			if got := strings.Join(tried, " "); got != tc.tried || !errors.Is(err, tc.is) || n.Root() != tc.root {
				t.Errorf("tried %s, with the root %s: %v", got, n.Root(), err)
			}
			if err != nil && !strings.Contains(hint.Of(err), "--ssh") {
				t.Errorf("the hint is %q", hint.Of(err))
			}
			if job := manifest(n.target, n.opts, transport.Job{Name: "j"}); entersNode(job) != (tc.root == "/") {
				t.Error("the pod of a job differs from the helper pod")
			}

			kit.Must(t, n.Close())
			left, err := kube.CoreV1().Pods(namespace).List(t.Context(), metav1.ListOptions{LabelSelector: labelName})
			kit.Must(t, err)
			if len(left.Items) > 0 {
				t.Errorf("%d helper pods are left", len(left.Items))
			}
		})
	}
}

// An API server that has just started forbids all requests. That must not replace a pod that works.
func TestNoFallbackFromWorkingPod(t *testing.T) {
	t.Parallel()
	n := &Node{name: "works", checked: true}
	err := n.tryFallback(func() error { return ErrForbidden })
	if !errors.Is(err, ErrForbidden) || n.name != "works" {
		t.Errorf("the pod is %q: %v", n.name, err)
	}
}

func TestAppArmorAnnotation(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ kubelet, image, want string }{
		{"v1.30.0", "kube-apiserver:v1.30.0", ""},
		{"v1.29.15", "kube-apiserver:v1.30.0", "unconfined"},
		{"v1.28.3-eks-4f4795d", "kube-apiserver", "unconfined"},
		{"v1.30.0", "registry.test:5000/kube-apiserver:v1.29.4_vmware.1@sha256:1234", "unconfined"},
		{"v1.37.2", "registry.test:5000/kube-apiserver", ""},
	} {
		cp1 := node("cp1")
		cp1.Status.NodeInfo.KubeletVersion = tc.kubelet
		server := component("kube-apiserver", "cp1")
		server.Spec.Containers = []corev1.Container{{Image: tc.image}}
		c, _ := cluster(cp1, proxy(), server, component("etcd", "cp1", "/var/lib/etcd"))
		target := targetOf(t, c)

		for _, p := range []*corev1.Pod{c.helper(target, Options{}), manifest(target, Options{}, transport.Job{Name: "j"})} {
			if got := p.Annotations["container.apparmor.security.beta.kubernetes.io/etcd-restore"]; got != tc.want {
				t.Errorf("%+v: got %q", tc, got)
			}
			if profile := p.Spec.Containers[0].SecurityContext.AppArmorProfile; profile.Type != corev1.AppArmorProfileTypeUnconfined {
				t.Errorf("%+v: the field is %s", tc, profile.Type)
			}
		}
	}
}
