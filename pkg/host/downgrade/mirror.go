package downgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// mirror returns the current manifest of a component with the image, command, probes and host paths of its mirror pod.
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

	var current, mirror corev1.Pod
	if err := errors.Join(yaml.Unmarshal(s.node.Current[component].Bytes(), &current), yaml.Unmarshal(m.Bytes(), &mirror)); err != nil {
		return Manifest{}, fmt.Errorf("its pod in the snapshot cannot be compared with the current manifest: %w", err)
	}
	merged, err := merge(&current, &mirror)
	if err != nil {
		return Manifest{}, fmt.Errorf("its pod in the snapshot %w", err)
	}

	found := Manifest{Source: "the pods in the snapshot"}
	if found.NotTaken, err = notTaken(component, &mirror, merged); err != nil {
		return Manifest{}, err
	}
	found.Manifest, err = marshal(merged)
	return found, err
}

// marshal returns the manifest of a pod, in kubeadm's format.
func marshal(pod *corev1.Pod) (*staticpod.Manifest, error) {
	text, err := yaml.Marshal(pod)
	if err != nil {
		return nil, err
	}
	return staticpod.Parse(text)
}

// manifestOf returns a mirror pod as a manifest. It removes what the kubelet and the API server add to every pod, but
// cannot remove the changes of admission.
func manifestOf(name string, mirror *corev1.Pod) ([]byte, error) {
	pod := corev1.Pod{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: mirror.Namespace, Labels: mirror.Labels, Annotations: mirror.Annotations},
		Spec:       mirror.Spec,
	}
	maps.DeleteFunc(pod.Annotations, func(key, _ string) bool { return strings.HasPrefix(key, "kubernetes.io/config.") })
	maps.DeleteFunc(pod.Labels, func(key, _ string) bool { return strings.HasPrefix(key, "topology.kubernetes.io/") })
	spec := &pod.Spec

	// These fields only matter for scheduling.
	spec.NodeName = ""
	spec.Tolerations = nil
	spec.PreemptionPolicy = nil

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
