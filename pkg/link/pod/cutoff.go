package pod

import (
	"bytes"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// reactionTime is how long a kubelet usually needs to report that it has seen a pod.
const reactionTime = 2 * time.Second

// isCutOff reports whether a kubelet ignores a pod while the API server of its node lacks etcd. The kubelets of kubeadm only
// use that API server, so a longer wait is useless. It returns false if the user may not use pods/proxy.
func (c *Cluster) isCutOff(ctx context.Context, t Target, p *corev1.Pod) bool {
	if t.server == "" || c.config == nil || !c.isIgnored(ctx, p) {
		return false
	}

	request, cancel := context.WithTimeout(quiet(ctx), 2*reactionTime) // the API server gives etcd two seconds
	defer cancel()
	checks, _ := c.kube.CoreV1().RESTClient().Get().Namespace(namespace).Resource("pods").Name(t.server).
		SubResource("proxy").Suffix("readyz").Param("exclude", "etcd-readiness").MaxRetries(0).DoRaw(request)
	return bytes.Contains(checks, []byte("[-]etcd ")) && c.isIgnored(ctx, p)
}

// isIgnored reports whether the kubelet has not acknowledged a pod yet. It returns false if the pod cannot be read.
func (c *Cluster) isIgnored(ctx context.Context, p *corev1.Pod) bool {
	now, err := c.get(ctx, p.Name, p.UID)
	return err == nil && now.Status.StartTime == nil
}

// serverOf returns the API server among the pods of a node, as a name for pods/proxy, or "".
func serverOf(pods []*corev1.Pod) string {
	for _, p := range pods {
		if !isComponent(p, "kube-apiserver") || len(p.Spec.Containers) == 0 {
			continue
		}
		c := &p.Spec.Containers[0]
		switch {
		case len(c.Ports) > 0:
			return fmt.Sprintf("https:%s:%d", p.Name, c.Ports[0].ContainerPort)
		case c.ReadinessProbe != nil && c.ReadinessProbe.HTTPGet != nil: // older versions of kubeadm list no ports
			return fmt.Sprintf("https:%s:%s", p.Name, &c.ReadinessProbe.HTTPGet.Port)
		}
	}
	return ""
}
