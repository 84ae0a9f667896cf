package archivepods

import (
	"cmp"
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// InDeployment returns a client for the archiver of a Config with a Pod, instead of the control plane's archivers.
func (c *Cluster) InDeployment(namespace, name string) *Cluster {
	return &Cluster{c.kube, c.objects, types.NamespacedName{Namespace: namespace, Name: name}}
}

func (c *Cluster) namespace() string { return cmp.Or(c.deployment.Namespace, Namespace) }

func (c *Cluster) name() string { return cmp.Or(c.deployment.Name, Name) }

func (c *Cluster) isDeployment() bool { return c.deployment.Name != "" }

// workload is the DaemonSet or the Deployment of the archivers.
type workload struct {
	object   runtime.Object
	uid      types.UID
	selector string
	template *corev1.PodTemplateSpec

	wanted, updated, ready int32  // numbers of pods
	observed               bool   // the numbers are for the current template
	refusal                string // why the pod of a Deployment cannot be created

	// isCurrent reports whether a pod was created from the current template. It does not compare the pod with the
	// template, because admission may have changed the pod.
	isCurrent func(*corev1.Pod) bool
}

func (c *Cluster) workload(ctx context.Context) (*workload, error) {
	if c.isDeployment() {
		d, err := c.kube.AppsV1().Deployments(c.namespace()).Get(ctx, c.name(), metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
		return ofDeployment(d), nil
	}

	set, err := c.kube.AppsV1().DaemonSets(Namespace).Get(ctx, Name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}

	s := set.Status
	return &workload{
		object: set, uid: set.UID, selector: metav1.FormatLabelSelector(set.Spec.Selector), template: &set.Spec.Template,
		wanted: s.DesiredNumberScheduled, updated: s.UpdatedNumberScheduled, ready: s.NumberReady, observed: s.ObservedGeneration >= set.Generation,
		isCurrent: func(p *corev1.Pod) bool {
			return p.Labels["pod-template-generation"] == set.Annotations[appsv1.DeprecatedTemplateGeneration]
		},
	}, nil
}

func ofDeployment(d *appsv1.Deployment) *workload {
	s := d.Status
	w := &workload{
		object: d, uid: d.UID, selector: metav1.FormatLabelSelector(d.Spec.Selector), template: &d.Spec.Template,
		wanted: 1, updated: s.UpdatedReplicas, ready: s.ReadyReplicas, observed: s.ObservedGeneration >= d.Generation,
		isCurrent: func(p *corev1.Pod) bool {
			return p.Annotations[templateDigest] == d.Spec.Template.Annotations[templateDigest]
		},
	}

	for _, condition := range s.Conditions {
		if condition.Type == appsv1.DeploymentReplicaFailure {
			w.refusal = condition.Message
		}
	}
	return w
}
