package archivepods

import (
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
)

const (
	// KeeperContainer is the name of the container that stores the CAs and keys when they change.
	KeeperContainer = "keep-pki"
	// KeeperVerb is the first argument of the plugin in that container. The URL of the archive and flags follow it.
	KeeperVerb = "pod-keep-pki"
	// KeeperRoot is the mount point of the node's root directory in that container.
	KeeperRoot = "/host"
	// KeeperNodeVariable is its environment variable with the name of the node.
	KeeperNodeVariable = "ETCD_RESTORE_KEEPER_NODE"

	// HeartbeatName is the name in the Secret, and the archivers' environment variable, for the URL of the heartbeat.
	HeartbeatName = "ETCDCTL_HEARTBEAT"
	// HeartbeatPlaceholder replaces that URL in printed commands.
	HeartbeatPlaceholder = "HEARTBEAT_URL"
)

// keeperStatus is the file in which the keeper reports to the archiver.
const keeperStatus = "/run/keep-pki/status"

// addKeeper adds the container that stores the CAs and keys to a complete pod of an archiver. It has the archiver's access
// to the archive, and none to etcd. It mounts the whole node, because a manifest can name a file anywhere at any time, and
// because the mount of a single file does not follow a rename.
func (c Config) addKeeper(template *corev1.PodTemplateSpec) {
	pod := &template.Spec
	archiver := &pod.Containers[0]
	archiver.Env = append(archiver.Env, corev1.EnvVar{Name: inventory.KeeperFileVariable, Value: keeperStatus})

	keeper := archiver.DeepCopy()
	keeper.Name = KeeperContainer
	keeper.Ports = nil
	keeper.ReadinessProbe = nil // archiving does not depend on it
	keeper.Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("5m"), corev1.ResourceMemory: resource.MustParse("32Mi")}
	keeper.Args = c.keeperArguments()

	keeper.Env = slices.DeleteFunc(keeper.Env, func(v corev1.EnvVar) bool { return v.Name == HeartbeatName || v.Name == "TMPDIR" })
	keeper.Env = append(keeper.Env, corev1.EnvVar{
		Name: KeeperNodeVariable, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "spec.nodeName"}},
	})

	const plugin = "/usr/local/bin/kubectl-etcd_restore" // the program selects its commands by this name
	keeper.Command = []string{plugin}
	keeper.VolumeMounts = slices.DeleteFunc(keeper.VolumeMounts, func(m corev1.VolumeMount) bool {
		return slices.Contains([]string{"ca", "certificate", "certificate-key", "spool"}, m.Name)
	})
	for i, mount := range keeper.VolumeMounts {
		if mount.Name == "program" {
			keeper.VolumeMounts[i].MountPath = plugin
		}
	}

	// Without propagation, the container would keep the volumes of other pods mounted.
	keeper.VolumeMounts = append(keeper.VolumeMounts,
		corev1.VolumeMount{Name: "node", MountPath: KeeperRoot, ReadOnly: true, MountPropagation: new(corev1.MountPropagationHostToContainer)},
		corev1.VolumeMount{Name: KeeperContainer, MountPath: path.Dir(keeperStatus)})
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "node", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/"}}})
	kubeapi.Mount(pod, corev1.VolumeMount{Name: KeeperContainer, MountPath: path.Dir(keeperStatus), ReadOnly: true},
		corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}})
	pod.Containers = append(pod.Containers, *keeper)

	if template.Annotations == nil {
		template.Annotations = map[string]string{}
	}
	template.Annotations["kubectl.kubernetes.io/default-container"] = container
}

// keeperArguments returns the arguments of the keeper, escaped for the kubelet.
func (c Config) keeperArguments() []string {
	keeper := corev1.Container{Args: []string{KeeperVerb, c.URL, "--archive-key", secretDir + KeyName}}
	for _, flag := range []string{"--sse", "--sse-kms-key-id"} { // a bucket may refuse other objects
		if i := slices.Index(c.Arguments, flag); i >= 0 {
			keeper.Args = append(keeper.Args, flag, c.Arguments[i+1])
		}
	}
	kubeapi.Escape(&keeper)
	return keeper.Args
}

// hasKeeper reports whether a pod has the container that stores the CAs and keys.
func hasKeeper(pod corev1.PodSpec) bool {
	return slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == KeeperContainer })
}
