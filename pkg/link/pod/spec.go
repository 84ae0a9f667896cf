package pod

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Labels of helper pods and agents.
const (
	labelName      = "app.kubernetes.io/name"
	labelComponent = "app.kubernetes.io/component"
	labelInstance  = "app.kubernetes.io/instance"

	ourName = "etcd-restore"
	helper  = "helper"
	agent   = "agent"
)

// scratch returns the directory to which the program is copied first. It is the only mounted directory
// that does not belong to the node.
func (t *Target) scratch() string {
	const usual = "/tmp"
	if t.fallback && slices.ContainsFunc(t.Paths, func(p Path) bool { return p.Name == usual }) {
		return "/.scratch"
	}
	return usual
}

// helper returns a pod that waits for exec: its command, cat, reads from a terminal without
// input, and so never ends.
func (c *Cluster) helper(t Target, o Options) *corev1.Pod {
	p := skeleton(t, o.HostPID || !t.confined(), map[string]string{labelComponent: helper, labelInstance: c.session})
	p.Name = c.name()
	p.Spec.NodeName = t.Name
	p.Spec.ImagePullSecrets = t.secrets
	p.Spec.RestartPolicy = corev1.RestartPolicyNever
	p.Spec.ActiveDeadlineSeconds = new(int64(o.deadline().Seconds()))
	p.Spec.TerminationGracePeriodSeconds = new(int64(0))

	container := &p.Spec.Containers[0]
	container.Command = []string{"cat"}
	container.Stdin = true
	container.TTY = true

	if !p.Spec.HostPID || t.nodeShell { // the image may have no tool that unpacks the program
		mountReadOnly(p, "/usr", transport.NodeTools+"/usr", corev1.HostPathDirectory)
	}
	if t.nodeShell {
		mountShell(p, t.Architecture)
	}
	return p
}

// manifest returns the static pod for a job. It runs the program that was copied to the node,
// and needs no file of its image. So it uses the image of another static pod, for which no
// secret is needed.
func manifest(t Target, o Options, j transport.Job) *corev1.Pod {
	p := skeleton(t, true, map[string]string{labelComponent: agent, labelInstance: j.Name})
	p.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}
	// A new name each time: the kubelet treats two pods of one name as the same pod, and
	// does not start the second before it has finished with the first.
	p.Name = prefix + j.Name + "-" + random()
	p.Spec.RestartPolicy = corev1.RestartPolicyOnFailure
	p.Spec.TerminationGracePeriodSeconds = new(int64(30))
	p.Spec.Containers[0].Image = cmp.Or(t.static, t.Image)
	p.Spec.Containers[0].Command = append([]string{o.Program.Path(), "node", "agent-pod", "run", "--name", j.Name, "--"}, j.Args...)
	for i, arg := range p.Spec.Containers[0].Command {
		p.Spec.Containers[0].Command[i] = strings.ReplaceAll(arg, "$", "$$") // otherwise the kubelet would expand $(NAME)
	}
	return p
}

// skeleton returns the common part of both pods. They run as root, with the network and
// files of the node, and with as few other permissions as the commands need. They are in
// the namespace kube-system, because PodSecurity's baseline profile would reject them elsewhere.
func skeleton(t Target, hostPID bool, labels map[string]string) *corev1.Pod {
	all := map[string]string{labelName: ourName}
	maps.Copy(all, labels)
	p := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Labels: all},
		Spec: corev1.PodSpec{
			HostNetwork:                  true, // etcd, the API server and the kubelet on 127.0.0.1
			HostPID:                      hostPID,
			DNSPolicy:                    corev1.DNSDefault, // the cluster's DNS may be down
			AutomountServiceAccountToken: new(false),
			EnableServiceLinks:           new(false),
			PriorityClassName:            "system-node-critical", // no eviction in the middle of a restore
			Tolerations:                  []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
			SecurityContext: &corev1.PodSecurityContext{
				RunAsUser: new(int64(0)), RunAsNonRoot: new(false),
				// With SELinux, only containers of this type may access the files of the
				// node.
				SELinuxOptions: &corev1.SELinuxOptions{Type: "spc_t"},
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			Containers: []corev1.Container{{
				Name: ourName, Image: t.Image, ImagePullPolicy: corev1.PullNever,
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: new(false),
					ReadOnlyRootFilesystem:   new(true),
					Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: capabilities(hostPID)},
				},
			}},
		},
	}

	container := &p.Spec.Containers[0]
	container.Env = []corev1.EnvVar{{Name: transport.HostRoot}}
	if !t.confined() {
		container.Env[0].Value = hostRoot
		container.SecurityContext.Capabilities.Add = append(container.SecurityContext.Capabilities.Add, "SYS_CHROOT")
	}
	if hostPID {
		unconfine(p, t.annotate && !t.fallback) // admission may have refused the annotation
	}

	mount(p, t)
	return p
}

// capabilities returns the capabilities of root in the pod.
func capabilities(hostPID bool) []corev1.Capability {
	all := []corev1.Capability{
		"CHOWN",        // to give a new data directory the owner of the old one
		"DAC_OVERRIDE", // to read and write files if that owner is not root
		"FOWNER",       // to set the modes and labels of these files
	}
	if hostPID {
		all = append(all,
			"SYS_PTRACE", // to distinguish the node's kubelet from one in a container, by its root directory
			"KILL",       // to restart the kubelet if it does not run as root
		)
	}
	return all
}

// mount adds the volumes of a pod. A pod for the whole node only mounts the directory with the program, so that it starts
// wherever the other directories are.
func mount(p *corev1.Pod, t Target) {
	paths := []Path{{Name: transport.Dir, Type: corev1.HostPathDirectoryOrCreate}}
	var propagation *corev1.MountPropagationMode
	if t.fallback {
		paths = t.Paths
		propagation = new(corev1.MountPropagationHostToContainer) // otherwise the pod would keep the disks of other pods busy
	}

	add := func(name string, source corev1.VolumeSource, m corev1.VolumeMount) {
		m.Name = name
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		p.Spec.Containers[0].VolumeMounts = append(p.Spec.Containers[0].VolumeMounts, m)
	}

	for i, path := range paths {
		add(fmt.Sprintf("host-%d", i),
			corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path.Name, Type: new(path.Type)}},
			corev1.VolumeMount{MountPath: path.Name, ReadOnly: path.ReadOnly, MountPropagation: propagation})
	}
	add("tmp", corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, corev1.VolumeMount{MountPath: t.scratch()})
}

// Path is a directory or file of the node, mounted under the same name.
type Path struct {
	Name     string
	ReadOnly bool
	Type     corev1.HostPathType
}

// paths returns the mounts of a confined pod, which are the paths that the commands usually read and write on a node:
//
//   - the parent of the manifest directory, because manifests are renamed out of it and back;
//   - the parent of each directory of etcd, because the new directory is created there, and
//     exchanged with the old one. A rename works only within one mount, so of two nested paths
//     only the outer one is mounted;
//   - the runs, and the kubelet's configuration and pod directories;
//   - the directory of the container runtime's socket, because the socket is replaced when the
//     runtime is restarted;
//   - other files of the API server, because its encryption configuration may be among them.
func paths(pods []*corev1.Pod, k kubelet) ([]Path, error) {
	all := []Path{
		{Name: nodesetup.DefaultKubeletDir, Type: corev1.HostPathDirectory},
		{Name: transport.Dir, Type: corev1.HostPathDirectoryOrCreate},
	}
	if slices.ContainsFunc(pods, func(p *corev1.Pod) bool { return p.Labels["tier"] == "control-plane" }) { // without static pods, the directory may not exist
		all = append(all, Path{Name: nodesetup.KubernetesDir, Type: corev1.HostPathDirectory})
	}
	if k.StaticPodPath != "" {
		all = append(all, Path{Name: path.Dir(path.Clean(k.StaticPodPath)), Type: corev1.HostPathDirectory})
	}
	if !slices.ContainsFunc(pods, func(p *corev1.Pod) bool { return isComponent(p, "etcd") }) {
		all = append(all, Path{Name: path.Dir(nodesetup.DefaultDataDir), Type: corev1.HostPathDirectory})
	}

	for _, p := range pods {
		for _, v := range hostPaths(p) {
			switch {
			case notation.Inside(v.Name, nodesetup.KubernetesDir):
			case isComponent(p, "etcd"):
				all = append(all, Path{Name: path.Dir(v.Name), Type: corev1.HostPathDirectory})
			case isComponent(p, "kube-apiserver") && !isAuthorities(v.Name):
				all = append(all, Path{Name: v.Name, ReadOnly: true, Type: v.Type})
			}
		}
	}

	if socket, ok := strings.CutPrefix(k.RuntimeEndpoint, "unix://"); ok || strings.HasPrefix(socket, "/") {
		all = append(all, sockets(socket)...)
	}

	all = outermost(all)
	for _, p := range all {
		if p.Name == "/" {
			return nil, errors.New("a directory of the control plane is directly in /, so a pod with fewer privileges cannot mount its parent")
		}
	}
	return all, nil
}

func hostPaths(p *corev1.Pod) (found []Path) {
	for _, v := range p.Spec.Volumes {
		if v.HostPath == nil {
			continue
		}
		host := Path{Name: path.Clean(v.HostPath.Path)}
		if v.HostPath.Type != nil {
			host.Type = *v.HostPath.Type
		}
		found = append(found, host)
	}
	return found
}

// isAuthorities reports whether a path is in one of the directories with public CA
// certificates, which kubeadm mounts into every API server.
func isAuthorities(dir string) bool {
	for _, known := range []string{"/etc/ssl", "/etc/pki", "/etc/ca-certificates", "/usr/share/ca-certificates", "/usr/local/share/ca-certificates"} {
		if notation.Inside(dir, known) {
			return true
		}
	}
	return false
}

// sockets returns the directory of a socket, under both names: /var/run is a link on the node,
// but may not be one in the image.
func sockets(socket string) []Path {
	dir := path.Dir(path.Clean(socket))
	if rest, ok := strings.CutPrefix(dir, "/var/run/"); ok {
		dir = "/run/" + rest
	}
	all := []Path{{Name: dir, Type: corev1.HostPathDirectory}}
	if notation.Inside(dir, "/run") {
		all = append(all, Path{Name: "/var" + dir, Type: corev1.HostPathDirectory})
	}
	return all
}

// outermost removes paths that are inside other paths.
func outermost(all []Path) []Path {
	slices.SortFunc(all, func(a, b Path) int {
		if a.Name == b.Name && a.ReadOnly != b.ReadOnly {
			if a.ReadOnly {
				return 1
			}
			return -1
		}
		return strings.Compare(a.Name, b.Name)
	})

	var kept []Path
	for _, p := range all {
		covered := slices.ContainsFunc(kept, func(outer Path) bool {
			return notation.Inside(p.Name, outer.Name) && (!outer.ReadOnly || p.ReadOnly)
		})
		if !covered {
			kept = append(kept, p)
		}
	}
	return kept
}
