package downgrade

import (
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// Admission changes a mirror pod, but never the static pod. So a mirror pod only provides the values that depend on the
// version, and those where an upgrade drops manual edits. All other values come from the manifest on the node.

// merge returns the current pod with the images, commands, probes and host paths of a mirror pod. It returns an error if
// these may not work without other values of the mirror pod.
func merge(current, mirror *corev1.Pod) (*corev1.Pod, error) {
	for _, v := range mirror.Spec.Volumes {
		if v.HostPath == nil && !hasVolume(current, v.Name) {
			return nil, fmt.Errorf("has the volume %s, which an admission webhook may have added", v.Name)
		}
	}

	pod := current.DeepCopy()
	pod.Spec.Volumes = slices.DeleteFunc(slices.Clone(mirror.Spec.Volumes), func(v corev1.Volume) bool { return v.HostPath == nil })
	for _, old := range containers(mirror) {
		c := container(pod, old.Name)
		if c == nil {
			return nil, fmt.Errorf("has the container %s, which an admission webhook may have added", old.Name)
		}
		if name := missingVariable(old, c); name != "" {
			return nil, fmt.Errorf("has a command with the variable %s, which the current manifest does not set", name)
		}

		c.Image = old.Image
		c.Command = old.Command
		c.Args = old.Args
		takeProbes(c, old)
		c.VolumeMounts = mergeMounts(c, old, current, mirror)
	}

	for _, v := range current.Spec.Volumes {
		if !hasVolume(pod, v.Name) && (v.HostPath == nil || isMounted(pod, v.Name)) {
			pod.Spec.Volumes = append(pod.Spec.Volumes, v)
		}
	}
	return pod, nil
}

// missingVariable returns a variable that the command of a mirror pod's container uses, and c does not set, or "".
func missingVariable(old, c *corev1.Container) string {
	command := strings.Join(slices.Concat(old.Command, old.Args), " ")
	for _, v := range old.Env {
		if strings.Contains(command, "$("+v.Name+")") && !slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == v.Name }) {
			return v.Name
		}
	}
	return ""
}

// takeProbes gives c the probes of a mirror pod's container, and the ports that they name.
func takeProbes(c, old *corev1.Container) {
	c.LivenessProbe = old.LivenessProbe
	c.ReadinessProbe = old.ReadinessProbe
	c.StartupProbe = old.StartupProbe

	for _, port := range old.Ports {
		named := slices.ContainsFunc([]*corev1.Probe{c.LivenessProbe, c.ReadinessProbe, c.StartupProbe}, func(p *corev1.Probe) bool {
			if p == nil {
				return false
			}
			byHTTP := p.HTTPGet != nil && p.HTTPGet.Port.StrVal == port.Name
			byTCP := p.TCPSocket != nil && p.TCPSocket.Port.StrVal == port.Name
			return byHTTP || byTCP
		})
		if named && port.Name != "" {
			others := slices.DeleteFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.Name == port.Name || p.ContainerPort == port.ContainerPort })
			c.Ports = slices.Insert(others, 0, port)
		}
	}
}

// mergeMounts returns the mounts of host paths in a mirror pod's container. It adds c's mounts of other volumes, and
// those with a file that one of c's variables names.
func mergeMounts(c, old *corev1.Container, current, mirror *corev1.Pod) []corev1.VolumeMount {
	mounts := slices.DeleteFunc(slices.Clone(old.VolumeMounts), func(m corev1.VolumeMount) bool { return !isHostPath(mirror, m.Name) })
	for _, m := range c.VolumeMounts {
		needed := !isHostPath(current, m.Name) || slices.ContainsFunc(c.Env, func(v corev1.EnvVar) bool {
			return notation.Inside(v.Value, path.Clean(m.MountPath))
		})
		if needed && !slices.ContainsFunc(mounts, func(taken corev1.VolumeMount) bool { return taken.MountPath == m.MountPath }) {
			mounts = append(mounts, m)
		}
	}
	return mounts
}

// containers returns all containers of a pod, including its init containers.
func containers(pod *corev1.Pod) (all []*corev1.Container) {
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	return all
}

// container returns the container with a name, or nil.
func container(pod *corev1.Pod, name string) *corev1.Container {
	for _, c := range containers(pod) {
		if c.Name == name {
			return c
		}
	}
	return nil
}

func hasVolume(pod *corev1.Pod, name string) bool {
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == name })
}

func isHostPath(pod *corev1.Pod, name string) bool {
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == name && v.HostPath != nil })
}

func isMounted(pod *corev1.Pod, volume string) bool {
	return slices.ContainsFunc(containers(pod), func(c *corev1.Container) bool {
		return slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == volume })
	})
}
