package nodefix

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/coreos/go-semver/semver"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// fromMirror returns kubeadm's manifest with the image and the flags of a mirror pod.
func (n *Node) fromMirror(ctx context.Context, known *trusted, mirror *kubeadm.Mirror) (*staticpod.Manifest, error) {
	component := known.component
	c := mirror.Container(component)
	flags, err := c.ProgramFlags(component)
	if err != nil {
		return nil, err
	}
	value := func(name string) string {
		flag, _ := flags.Get(name) // a mirror has no variables
		return flag.Value
	}

	want := kubeadm.Template{Component: component, Address: value("advertise-address"), Probed: map[string]string{}}
	for _, name := range []string{"bind-address", "secure-port", "listen-metrics-urls"} {
		if value(name) != "" {
			want.Probed[name] = value(name)
		}
	}
	switch component {
	case nodesetup.EtcdComponent:
		if n.Data.Guessed && value("data-dir") != n.Data.Dir.Path {
			return nil, fmt.Errorf("it names %s, and the data that was written last is in %s", value("data-dir"), n.Data.Dir.Path)
		}
		want.Address = hostOf(value("initial-advertise-peer-urls"))
		want.DataDir = n.Data.Dir.Path
		c = c.WithFlag("data-dir", want.DataDir)
	case nodesetup.APIServerComponent:
		want.Port = value("secure-port")
		fallthrough
	default:
		want.Stored = n.StoredConfig(ctx, n.Host)
	}

	tool, err := n.kubeadm(ctx)
	if err != nil {
		return nil, err
	}
	pod, err := tool.Pod(ctx, want)
	if err != nil {
		return nil, err
	}
	pod.Spec.Containers[0].Image = c.Image
	pod.Spec.Containers[0].Command = c.Words()
	if component == nodesetup.EtcdComponent {
		adaptProbes(&pod.Spec.Containers[0], value("listen-metrics-urls") != "")
	}
	if err := known.mountFiles(pod, mirror.Manifest(component)); err != nil {
		return nil, err
	}

	m, err := manifestOf(pod)
	if err != nil {
		return nil, err
	}
	return n.fit(ctx, m, component, mirror)
}

// fromConfig returns the manifest that kubeadm writes with the cluster's configuration.
func (n *Node) fromConfig(ctx context.Context, component string) (*staticpod.Manifest, error) {
	address := cmp.Or(n.serverFlag("advertise-address"), hostOf(strings.Join(n.Etcd.PeerURLs, ",")))
	want := kubeadm.Template{Component: component, Address: address, Stored: n.StoredConfig(ctx, n.Host)}
	tool, err := n.kubeadm(ctx)
	if err != nil {
		return nil, err
	}
	pod, err := tool.Pod(ctx, want)
	if err != nil {
		return nil, err
	}
	m, err := manifestOf(pod)
	if err != nil {
		return nil, err
	}
	return n.fit(ctx, m, component, nil)
}

func manifestOf(pod *corev1.Pod) (*staticpod.Manifest, error) {
	text, err := yaml.Marshal(pod)
	if err != nil {
		return nil, err
	}
	return staticpod.Parse(text)
}

// hostOf returns the host of the first URL in a list, or "".
func hostOf(urls string) string {
	first, _, _ := strings.Cut(urls, ",")
	return notation.HostOf(first)
}

// adaptProbes keeps the kubelet from ending an etcd that does not answer the probes of the node's kubeadm.
func adaptProbes(etcd *corev1.Container, hasMetricsPort bool) {
	if !hasMetricsPort {
		etcd.LivenessProbe = nil
		etcd.ReadinessProbe = nil
		etcd.StartupProbe = nil
		return
	}

	firstWithLivez := semver.Version{Major: 3, Minor: 5, Patch: 11}
	v := notation.VersionOfImage(etcd.Image)
	if v == nil || !(semver.Version{Major: v.Major, Minor: v.Minor, Patch: v.Patch}).LessThan(firstWithLivez) {
		return
	}
	for _, probe := range []*corev1.Probe{etcd.LivenessProbe, etcd.ReadinessProbe, etcd.StartupProbe} {
		if probe != nil && probe.HTTPGet != nil {
			probe.HTTPGet.Path = "/health?exclude=NOSPACE&serializable=true"
		}
	}
}

// mountFiles adds a volume for each file in a flag that kubeadm's volumes do not contain. The node must have the file where the
// volumes of the mirror pod show it, or else at the same path.
func (t *trusted) mountFiles(pod *corev1.Pod, mirror *staticpod.Manifest) error {
	container := &pod.Spec.Containers[0]
	for _, word := range joinValues(container.Command) {
		flag, file, _ := strings.Cut(word, "=")
		if !path.IsAbs(file) || flag == "--etcd-prefix" || flag == "--etcd-servers-overrides" || strings.HasPrefix(file, "/dev/") {
			continue
		}
		m, err := manifestOf(pod)
		if err != nil {
			return err
		}
		if _, err := m.HostPath(&m.Pod.Containers[0], file); err == nil {
			continue
		}

		isLog := flag == "--audit-log-path" || flag == "--log-outputs"
		at, host, err := t.volumeFor(mirror, file, isLog)
		if err != nil {
			return fmt.Errorf("the volume for %s of %s: %w", flag, t.component, err)
		}
		writes := isLog || flag == "--wal-dir"
		addVolume(pod, container, strings.TrimLeft(flag, "-"), host, corev1.VolumeMount{MountPath: at, ReadOnly: !writes})
	}
	return nil
}

// volumeFor returns the paths in the container and on the node of the volume for a file. That is its directory for a log, and
// if the mirror pod has that directory, because a configuration can name the files next to it.
func (t *trusted) volumeFor(mirror *staticpod.Manifest, file string, isLog bool) (at, host string, err error) {
	c := &mirror.Pod.Containers[0]
	host, _ = mirror.HostPath(c, file) // "" without a volume
	host = cmp.Or(host, file)
	isSafe := t.isInDirs(host)
	if isLog {
		isSafe = t.isLog(host)
	}
	if host != file && !isSafe {
		return "", "", fmt.Errorf("neither the node nor kubeadm-config confirms %s", host)
	}

	at = file
	if dir, _ := mirror.HostPath(c, path.Dir(file)); isLog || dir == path.Dir(host) {
		at, host = path.Dir(file), path.Dir(host)
	}
	if _, err := os.Stat(t.host.Resolve(host)); err != nil {
		return "", "", errMissing(err)
	}
	return at, host, nil
}

// addVolume mounts a path of the node into a container of a pod.
func addVolume(pod *corev1.Pod, c *corev1.Container, name, host string, mount corev1.VolumeMount) {
	mount.Name = name
	c.VolumeMounts = append(c.VolumeMounts, mount)
	source := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: host}}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
}
