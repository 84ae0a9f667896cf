package pod

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"
)

// unconfine exempts a pod from the runtime's default AppArmor profile, which forbids signalling and inspecting processes
// outside the container. Nodes without AppArmor accept this profile, and the API server accepts the field together with an
// annotation that matches it.
func unconfine(p *corev1.Pod, annotate bool) {
	container := &p.Spec.Containers[0]
	container.SecurityContext.AppArmorProfile = &corev1.AppArmorProfile{Type: corev1.AppArmorProfileTypeUnconfined}
	if annotate {
		key := corev1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix + container.Name
		p.Annotations = map[string]string{key: corev1.DeprecatedAppArmorBetaProfileNameUnconfined}
	}
}

// needsAnnotation reports whether the kubelet or the API server of a node is older than Kubernetes 1.30, and so drops the
// field appArmorProfile. The API server is the older one after a downgrade.
func needsAnnotation(node *corev1.Node, pods []*corev1.Pod) bool {
	versions := []string{node.Status.NodeInfo.KubeletVersion}
	for _, p := range pods {
		if isComponent(p, "kube-apiserver") && len(p.Spec.Containers) > 0 {
			name, _, _ := strings.Cut(p.Spec.Containers[0].Image, "@")
			versions = append(versions, name[strings.LastIndex(name, ":")+1:])
		}
	}

	return slices.ContainsFunc(versions, func(text string) bool {
		v, err := version.ParseGeneric(text)
		return err == nil && v.LessThan(version.MajorMinor(1, 30))
	})
}
