package downgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/staticpod"
)

// mirror returns the manifest from a component's mirror pod. It contains all manual edits and patches of that time.
func (s *search) mirror(_ context.Context, component string) (Manifest, error) {
	pod := s.pod(s.name, component)
	if pod.Manifest == "" {
		return Manifest{}, fmt.Errorf("the snapshot has no readable pod %s-%s", component, s.name)
	}
	m, err := staticpod.Parse([]byte(pod.Manifest))
	if err != nil {
		return Manifest{}, fmt.Errorf("pod %s-%s in the snapshot: %w", component, s.name, err)
	}
	if !s.isOld(component, m) {
		return Manifest{}, errors.New("its pod in the snapshot was already upgraded")
	}
	if added := addedTo(m.Pod, s.node.Current[component].Pod); added != "" {
		return Manifest{}, fmt.Errorf("its pod in the snapshot has %s, which an admission webhook may have added", added)
	}
	return Manifest{Manifest: m, Source: "the pods in the snapshot"}, nil
}

// addedTo describes a container of a mirror pod, or a volume that is not on the node, if the current manifest does not
// have it. Admission webhooks can change a mirror pod, but never the static pod.
func addedTo(mirror, current staticpod.Pod) string {
	known := slices.Concat(current.InitContainers, current.Containers)
	for _, c := range slices.Concat(mirror.InitContainers, mirror.Containers) {
		if !slices.ContainsFunc(known, func(k staticpod.Container) bool { return k.Name == c.Name }) {
			return "the container " + c.Name
		}
	}
	for _, v := range mirror.Volumes {
		if v.HostPath == "" && !slices.Contains(current.Volumes, v) {
			return "the volume " + v.Name
		}
	}
	return ""
}

// manifestOf returns the manifest from which a kubelet has created a mirror pod. It removes what the kubelet and the API
// server add, so that kubeadm's own manifests come out as kubeadm wrote them.
func manifestOf(name string, mirror *corev1.Pod) ([]byte, error) {
	pod := corev1.Pod{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: mirror.Namespace, Labels: mirror.Labels, Annotations: mirror.Annotations},
		Spec:       mirror.Spec,
	}
	maps.DeleteFunc(pod.Annotations, func(key, _ string) bool { return strings.HasPrefix(key, "kubernetes.io/config.") })
	maps.DeleteFunc(pod.Labels, func(key, _ string) bool { return strings.HasPrefix(key, "topology.kubernetes.io/") })
	spec := &pod.Spec
	spec.NodeName, spec.Tolerations, spec.PreemptionPolicy = "", nil, nil // they only matter for scheduling
	unset(&spec.RestartPolicy, corev1.RestartPolicyAlways)
	unset(&spec.DNSPolicy, corev1.DNSClusterFirst)
	unset(&spec.SchedulerName, corev1.DefaultSchedulerName)
	unsetPointer(&spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)
	unsetPointer(&spec.EnableServiceLinks, corev1.DefaultEnableServiceLinks)
	for i := range spec.Containers {
		c := &spec.Containers[i]
		unset(&c.TerminationMessagePath, corev1.TerminationMessagePathDefault)
		unset(&c.TerminationMessagePolicy, corev1.TerminationMessageReadFile)
		for j := range c.Ports {
			if spec.HostNetwork {
				unset(&c.Ports[j].HostPort, c.Ports[j].ContainerPort)
			}
		}
		for _, probe := range []*corev1.Probe{c.LivenessProbe, c.ReadinessProbe, c.StartupProbe} {
			if probe != nil {
				unset(&probe.SuccessThreshold, 1)
			}
		}
	}
	return yaml.Marshal(pod)
}

// unset clears a field that has its default value.
func unset[T comparable](field *T, byDefault T) {
	if *field == byDefault {
		*field = *new(T)
	}
}

func unsetPointer[T comparable](field **T, byDefault T) {
	if *field != nil && **field == byDefault {
		*field = nil
	}
}
