package kubeapi

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// PodSpool is the directory in the pod of an archiver for changes that are not archived yet.
const PodSpool = "/var/spool/etcd-archive"

// FromSecret returns an environment variable with a value of a Secret. The Secret need not contain it.
func FromSecret(variable, secret, key string) corev1.EnvVar {
	return corev1.EnvVar{Name: variable, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
		LocalObjectReference: corev1.LocalObjectReference{Name: secret}, Key: key, Optional: new(true),
	}}}
}

const programVolume = "program"

// ProgramOf returns the path that UseProgram has given to a pod, or "".
func ProgramOf(pod *corev1.PodSpec) string {
	for _, v := range pod.Volumes {
		if v.Name == programVolume && v.HostPath != nil {
			return v.HostPath.Path
		}
	}
	return ""
}

// UseProgram makes the first container run a copy of etcdctl-snapshot-x that is on the node.
func UseProgram(pod *corev1.PodSpec, path string) {
	const here = "/usr/local/bin/etcdctl-snapshot-x" // the program selects its commands by this name
	pod.Containers[0].Command = []string{here}
	Mount(pod, corev1.VolumeMount{Name: programVolume, MountPath: here, ReadOnly: true},
		corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path, Type: new(corev1.HostPathFile)}})
}

// MountDirectory mounts a directory of the node at the same path. The pod waits until it exists, and does not
// create it.
func MountDirectory(pod *corev1.PodSpec, name, path string, readOnly bool) {
	Mount(pod, corev1.VolumeMount{Name: name, MountPath: path, ReadOnly: readOnly},
		corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path, Type: new(corev1.HostPathDirectory)}})
}

// Mount adds a volume to a pod, and mounts it in the first container.
func Mount(pod *corev1.PodSpec, mount corev1.VolumeMount, source corev1.VolumeSource) {
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: mount.Name, VolumeSource: source})
	pod.Containers[0].VolumeMounts = append(pod.Containers[0].VolumeMounts, mount)
}

// Escape escapes $(NAME) in the arguments and variables of a container, because the kubelet would replace it.
func Escape(c *corev1.Container) {
	for i, text := range c.Args {
		c.Args[i] = strings.ReplaceAll(text, "$", "$$")
	}
	for i, v := range c.Env {
		c.Env[i].Value = strings.ReplaceAll(v.Value, "$", "$$")
	}
}

// Unescape reverts Escape for one argument or value.
func Unescape(text string) string { return strings.ReplaceAll(text, "$$", "$") }

// PlainObject returns the object without the fields that only the API server sets.
func PlainObject(object runtime.Object) (*unstructured.Unstructured, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return nil, err
	}
	delete(fields, "status")
	for _, path := range [][]string{{"metadata"}, {"spec", "template", "metadata"}} {
		unstructured.RemoveNestedField(fields, append(path, "creationTimestamp")...)
	}
	return &unstructured.Unstructured{Object: fields}, nil
}
