package kubeadm

import (
	"fmt"
	"path"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// optional matches directories that kubeadm mounts only if the machine has them, or only in older versions.
var optional = regexp.MustCompile(`^(/etc/(ssl/certs|pki|pki/ca-trust|pki/tls/certs|ca-certificates)|/usr/(local/)?share/ca-certificates|/usr/libexec/kubernetes/kubelet-plugins/volume/exec)$`)

// hostPath returns the path on the machine that a container mounts, and its type in the manifest. The path is ""
// if the volume is not on the machine.
func hostPath(pod corev1.Pod, m corev1.VolumeMount) (file, kind string) {
	at := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })
	if at < 0 || pod.Spec.Volumes[at].HostPath == nil || m.SubPathExpr != "" {
		return "", ""
	}
	host := pod.Spec.Volumes[at].HostPath
	if host.Type != nil && m.SubPath == "" {
		kind = string(*host.Type)
	}
	return path.Join(host.Path, m.SubPath), kind
}

// carryMounts adds the container's mounts of files and directories of the machine to the configuration.
func (c *component) carryMounts() {
	taken := map[string]string{} // mount path by volume name
	for _, m := range c.made.VolumeMounts {
		taken[m.Name] = m.MountPath
	}

	for _, m := range c.was.VolumeMounts {
		file, kind := hostPath(c.wasPod, m)
		same := func(other corev1.VolumeMount) bool {
			made, _ := hostPath(c.madePod, other)
			return other.MountPath == m.MountPath && other.ReadOnly == m.ReadOnly && made == file
		}
		switch {
		case optional.MatchString(file) || slices.ContainsFunc(c.made.VolumeMounts, same):
			continue
		case c.name == "etcd" && taken[m.Name] != "": // data and certificates, whose directories the rebuild chooses
			continue
		case file == "" || c.name == "etcd":
			c.lose("volume " + m.Name)
			continue
		}

		name := m.Name
		for i := 2; taken[name] != "" && taken[name] != m.MountPath; i++ {
			name = fmt.Sprintf("%s-%d", m.Name, i)
		}
		taken[name] = m.MountPath
		c.config.put("extraVolumes", map[string]any{"name": name, "hostPath": file, "mountPath": m.MountPath, "readOnly": m.ReadOnly, "pathType": kind})
		c.keep(file)
	}
}
