package pod

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// borrowed is the image of another pod on the node. Kubelets since 1.35 only allow it in pods
// with the secrets with which it was pulled.
type borrowed struct {
	image     string
	secrets   []corev1.LocalObjectReference
	nodeShell bool // the pod uses the shell of the node, and no file of the image
}

// networks returns the names of pods that run on every node, and whose images have a shell:
// kube-proxy before Kubernetes 1.38, and network plugins.
func networks() []string {
	return []string{"kube-proxy", "cilium", "calico-node", "canal", "kube-router", "antrea", "flannel", "weave-net"}
}

// images returns the images that a helper pod can use on a node, the best one first. The last one needs no shell.
func (c *Cluster) images(ctx context.Context, node string, pods []*corev1.Pod) []borrowed {
	found := c.networkImages(ctx, node, pods)
	last := borrowed{image: staticImage(pods)}
	if last.image == "" {
		if len(found) == 0 {
			return nil
		}
		last = found[0]
	}
	last.nodeShell = true
	return append(found, last)
}

// networkImages returns the images of kube-proxy and of the network plugin on a node.
func (c *Cluster) networkImages(ctx context.Context, node string, pods []*corev1.Pod) []borrowed {
	found := imagesOf(pods)
	if len(found) > 1 {
		return found
	}

	// Some plugins have their own namespace.
	request, cancel := short(ctx)
	defer cancel()
	list, err := c.kube.CoreV1().Pods(metav1.NamespaceAll).List(request, metav1.ListOptions{
		LabelSelector: "k8s-app in (" + strings.Join(networks(), ",") + ")",
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String(),
	})
	if err != nil { // the user may not be allowed to list pods in all namespaces
		return found
	}

	// Any user can give a pod such a label, and its image would run as root. Pod Security restricts the node's network.
	plugins := slices.DeleteFunc(on(list.Items, node), func(p *corev1.Pod) bool { return !p.Spec.HostNetwork })
	for _, b := range imagesOf(plugins) {
		if !slices.ContainsFunc(found, func(known borrowed) bool { return known.image == b.image }) {
			found = append(found, b)
		}
	}
	return found
}

func imagesOf(pods []*corev1.Pod) (found []borrowed) {
	for _, app := range networks() {
		for _, p := range pods {
			ofApp := p.Labels["k8s-app"] == app || p.Labels["app"] == app
			if p.Status.Phase != corev1.PodRunning || !ofApp || len(p.Spec.Containers) == 0 {
				continue
			}

			b := borrowed{image: p.Spec.Containers[0].Image}
			if p.Namespace == namespace { // a pod cannot use the secrets of other namespaces
				b.secrets = p.Spec.ImagePullSecrets
			}
			found = append(found, b)
		}
	}
	return found
}

// next selects the next image, and reports whether there was one.
func (t *Target) next() bool {
	if len(t.others) == 0 {
		return false
	}
	t.Image = t.others[0].image
	t.secrets = t.others[0].secrets
	t.nodeShell = t.others[0].nodeShell
	t.others = t.others[1:]
	return true
}

// staticImage returns the image of a static pod that runs on the node, "" if there is none. It
// was pulled without secrets, because static pods cannot have secrets.
func staticImage(pods []*corev1.Pod) string {
	other := ""
	for _, p := range pods {
		_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
		image := runningImage(p)
		if image != "" && p.Labels["tier"] == "control-plane" {
			return image
		}
		if static && other == "" {
			other = image
		}
	}
	return other
}

// runningImage returns the image of a running container of a pod, or "". It prefers the kubelet's report, because admission
// can add containers and replace images in a mirror pod, without an effect on the node.
func runningImage(p *corev1.Pod) string {
	if p.DeletionTimestamp != nil {
		return ""
	}

	for _, s := range p.Status.ContainerStatuses {
		if s.State.Running == nil {
			continue
		}
		if s.Image != "" && !strings.HasPrefix(s.Image, "sha256:") { // the runtime may only report an ID
			return s.Image
		}
		if at := slices.IndexFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.Name == s.Name }); at >= 0 {
			return p.Spec.Containers[at].Image
		}
	}
	return ""
}

// errTools marks a failed copy of the program that another image may avoid.
var errTools = errors.New("the image lacks a tool")

// tryImages calls attempt, which starts and equips the helper pod, with each image until one is suitable. Later pods on
// the node begin with that image.
func (n *Node) tryImages(attempt func() error) error {
	for {
		err := attempt()
		if n.target.nodeShell && errors.Is(err, ErrNotStarted) {
			return hint.Default(err, "%s", n.target.withoutImage())
		}
		if !errors.Is(err, ErrImage) && !errors.Is(err, errTools) {
			return err
		}
		if n.opts.Image != "" {
			return err
		}

		if !n.target.next() {
			return hint.New(err, "%s", n.target.withoutImage())
		}
		n.discardPod()
	}
}

// withoutImage returns the hint if no image on the node is suitable.
func (t *Target) withoutImage() hint.Advice {
	return hint.Advise("connect to all control-plane nodes over ssh: %s; or give an image that is on all of them and contains sh, cat and chmod: --helper-image IMAGE; to list the images of a node: crictl images", t.ssh)
}

// mountShell gives a pod the shell of its node, and the tools that receive the program. Other programs of the node stay
// outside its PATH, because they would not work in a confined pod. The pod needs transport.NodeTools.
func mountShell(p *corev1.Pod, architecture string) {
	for _, tool := range []string{"sh", "cat", "chmod", "rm"} {
		mountReadOnly(p, "/bin/"+tool, "/usr/local/bin/"+tool, corev1.HostPathFile)
	}
	mountReadOnly(p, "/lib", "/lib", corev1.HostPathDirectory)
	if architecture == "amd64" { // it has the dynamic loader; nodes with arm64 may lack the directory
		mountReadOnly(p, "/lib64", "/lib64", corev1.HostPathDirectory)
	}
	libraries := transport.NodeTools + "/usr/lib64:" + transport.NodeTools + "/usr/lib"
	container := &p.Spec.Containers[0]
	container.Env = append(container.Env, corev1.EnvVar{Name: "LD_LIBRARY_PATH", Value: libraries})
}

// mountReadOnly mounts a path of the node at another path.
func mountReadOnly(p *corev1.Pod, onNode, inPod string, kind corev1.HostPathType) {
	name := fmt.Sprintf("tools-%d", len(p.Spec.Volumes))
	source := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: onNode, Type: &kind}}
	p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
	container := &p.Spec.Containers[0]
	container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: inPod, ReadOnly: true})
}
