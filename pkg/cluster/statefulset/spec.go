package statefulset

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// manifest returns the work pod. It has the variables, volumes and security settings of etcd's container, so it passes
// the Pod Security levels that etcd's pods pass. It lacks their labels, so that no Service selects it. beside is
// etcd's pod, and may be empty. An empty directory replaces the claims that are missing.
func (w *WorkPod) manifest(beside *corev1.Pod, missing []string) *corev1.Pod {
	s := w.set
	spec := s.Object.Spec.Template.Spec.DeepCopy()
	c := corev1.Container{
		Name: manager, Image: w.image(), ImagePullPolicy: corev1.PullIfNotPresent, Command: w.idle(),
		EnvFrom: s.etcd.EnvFrom, Env: w.variables(beside.Status.PodIP), VolumeMounts: slices.Clone(s.etcd.VolumeMounts),
		SecurityContext: s.etcd.SecurityContext.DeepCopy(), Resources: s.resources(),
	}
	if s.User != nil {
		if c.SecurityContext == nil {
			c.SecurityContext = &corev1.SecurityContext{}
		}
		c.SecurityContext.RunAsUser = s.User
	}

	spec.Volumes = nil
	for _, m := range s.etcd.VolumeMounts {
		if !slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name }) {
			spec.Volumes = append(spec.Volumes, corev1.Volume{Name: m.Name, VolumeSource: w.source(m.Name, missing)})
		}
	}

	add := func(name, path string, source corev1.VolumeSource) {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: path})
	}
	add(manager, "/var/lib", emptyDir()) // for snapshots on their way, which then need no space on the claim
	client := &corev1.SecretVolumeSource{SecretName: s.options.ClientSecret}
	if client.SecretName == "" { // Kamaji's pods do not mount the certificate of root
		client.SecretName = s.Name + "-root-client-certs"
		client.Optional = new(true)
	}
	add(manager+"-client", node.ClientDir, corev1.VolumeSource{Secret: client})

	spec.Containers = []corev1.Container{c}
	spec.InitContainers = nil
	spec.NodeName = beside.Spec.NodeName
	spec.RestartPolicy = corev1.RestartPolicyNever
	spec.TerminationGracePeriodSeconds = new(int64(2))
	spec.AutomountServiceAccountToken = new(false)

	spec.Hostname = ""
	spec.Subdomain = ""
	spec.HostPID = false
	spec.ShareProcessNamespace = nil
	spec.TopologySpreadConstraints = nil
	spec.ReadinessGates = nil
	spec.SchedulingGates = nil
	spec.ResourceClaims = nil
	spec.Resources = nil
	if spec.Affinity != nil {
		spec.Affinity.PodAffinity = nil
		spec.Affinity.PodAntiAffinity = nil
	}

	labels := s.labels()
	labels["sidecar.istio.io/inject"] = "false"
	return &corev1.Pod{Spec: *spec, ObjectMeta: metav1.ObjectMeta{
		GenerateName: w.pod + "-" + manager + "-", Namespace: s.Namespace, Labels: labels, Annotations: map[string]string{"linkerd.io/inject": "disabled"},
	}}
}

// labels returns the labels of the objects that this package creates.
func (s *Set) labels() map[string]string {
	return map[string]string{Label: s.Name, "app.kubernetes.io/managed-by": manager}
}

// resources returns small requests, so that the pod fits on etcd's node, and etcd's limits, which a quota may require.
func (s *Set) resources() corev1.ResourceRequirements {
	r := corev1.ResourceRequirements{Limits: corev1.ResourceList{}, Requests: corev1.ResourceList{
		corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("32Mi"),
	}}
	for name := range r.Requests {
		if limit, has := s.etcd.Resources.Limits[name]; has {
			r.Limits[name] = limit
		}
	}
	return r
}

func emptyDir() corev1.VolumeSource {
	return corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
}

// source returns the source of a volume in the member's pod.
func (w *WorkPod) source(volume string, missing []string) corev1.VolumeSource {
	if w.set.template(volume) != nil {
		if slices.Contains(missing, volume) {
			return emptyDir()
		}
		return corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: w.claimName(volume)}}
	}
	for _, v := range w.set.Object.Spec.Template.Spec.Volumes {
		if v.Name == volume && v.Ephemeral == nil {
			return v.VolumeSource
		}
	}
	return emptyDir()
}

func (w *WorkPod) claimName(volume string) string { return volume + "-" + w.pod }

// variables returns the variables of etcd's container, with the fields of etcd's pod, and those for node.ReadPodMember.
func (w *WorkPod) variables(address string) (all []corev1.EnvVar) {
	e := w.set.etcd
	for _, v := range e.Env {
		v = *v.DeepCopy()
		if from := v.ValueFrom; from != nil && from.ResourceFieldRef != nil {
			from.ResourceFieldRef.ContainerName = ""
		} else if from != nil && from.FieldRef != nil {
			if value, differs := w.field(from.FieldRef.FieldPath); differs {
				v.Value = strings.ReplaceAll(value, "$", "$$")
				v.ValueFrom = nil
			}
		}
		all = append(all, v)
	}

	own := map[string]string{node.VarPod: w.pod, node.VarWorkDir: e.WorkingDir}
	if service := w.set.Object.Spec.ServiceName; address != "" || service != "" {
		own[node.VarAddress] = cmp.Or(address, w.pod+"."+service)
	}
	if e.command {
		own[node.VarCommand] = "yes"
	}
	if e.scripts {
		own[node.VarScripts] = "bitnami"
	}
	for i, argument := range e.arguments {
		own[node.VarArgument+strconv.Itoa(i)] = argument
	}

	for _, m := range e.VolumeMounts {
		source := w.source(m.Name, nil)
		list := node.VarMounts
		shared := w.set.template(m.Name) == nil && len(w.set.Members) > 1 && m.SubPathExpr == ""
		if source.PersistentVolumeClaim != nil && !shared {
			list = node.VarClaims
		}
		own[list] += ":" + m.MountPath
		if source.Secret != nil || source.Projected != nil {
			own[node.VarSecrets] += ":" + m.MountPath
		}
	}

	for _, name := range slices.Sorted(maps.Keys(own)) {
		all = append(all, corev1.EnvVar{Name: name, Value: own[name]})
	}
	return all
}

// field returns the value of a field in etcd's pod, if it differs from that in the work pod.
func (w *WorkPod) field(path string) (value string, differs bool) {
	meta := w.set.Object.Spec.Template.ObjectMeta
	name, key, _ := strings.Cut(strings.TrimSuffix(path, "']"), "['")
	switch {
	case name == "metadata.name":
		return w.pod, true
	case name == "metadata.labels" && key == appsv1.StatefulSetPodNameLabel:
		return w.pod, true
	case name == "metadata.labels" && key == appsv1.PodIndexLabel:
		return strconv.Itoa(w.ordinal), true
	case name == "metadata.labels":
		return meta.Labels[key], true
	case name == "metadata.annotations":
		return meta.Annotations[key], true
	case name == "status.podIP", name == "status.podIPs":
		return node.AnyAddress, true
	}
	return "", false
}
