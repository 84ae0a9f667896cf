package nodesetup

import (
	"path"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// Program returns how a command on the node names kubeadm or kubectl.
func (s *Setup) Program(name string) string {
	dir := s.OrDefault().Programs
	if dir == "" {
		return name
	}
	return hint.Path(path.Join(dir, name))
}

// Kubectl returns a kubectl command on the node, with the administrator's kubeconfig.
func (s *Setup) Kubectl(args string) string {
	return s.Program("kubectl") + " --kubeconfig " + AdminConfig + " " + args
}

// Kubeadm returns a kubeadm command on the node that reads or writes certificates, and has the flag --cert-dir. Without an
// API server, kubeadm cannot read that directory from its ConfigMap.
func (s *Setup) Kubeadm(args string) string {
	command := s.Program("kubeadm") + " " + args
	if dir := s.PKI(""); dir != DefaultCertificates {
		command += " --cert-dir " + hint.Path(dir)
	}
	return command
}

// Etcdctl returns an etcdctl command for the container of etcd.
func (s *Setup) Etcdctl(args string) string { return s.OrDefault().Etcd.Etcdctl(args) }

// Etcdctl returns an etcdctl command for the container of this etcd.
func (e Etcd) Etcdctl(args string) string {
	command := "etcdctl"
	for _, flag := range [][2]string{{"endpoints", e.Endpoint}, {"cacert", e.InPod.CA}, {"cert", e.InPod.Cert}, {"key", e.InPod.Key}} {
		if name, value := flag[0], flag[1]; value != "" && !slices.Contains(e.Preset, name) {
			command += " --" + name + " " + hint.Path(value)
		}
	}
	return command + " " + WithTimeout(args)
}

// InEtcd returns a command for the node that runs etcdctl in the container of etcd.
func (s *Setup) InEtcd(args string) string {
	container := "$(" + s.Crictl("ps -q --name '^etcd$'") + ")"
	return s.Crictl("exec "+container+" "+s.Etcdctl(args)) + "  # " + WithCrictl
}

// ManifestDirs returns the directories in which users and tools leave manifests.
func (s *Setup) ManifestDirs() []string {
	places := []string{KubernetesDir, "/root", "/home", "/tmp", "/var/tmp"}
	parent := path.Dir(s.OrDefault().Manifests)
	switch {
	case notation.Inside(parent, KubernetesDir):
		return places
	case parent == "/": // too large
		return slices.Insert(places, 0, ParkedDir(s.Manifests))
	}
	return slices.Insert(places, 0, parent)
}

// ManifestPlaces returns ManifestDirs as arguments of a command.
func (s *Setup) ManifestPlaces() string {
	places := s.ManifestDirs()
	for i := range places {
		places[i] = hint.Path(places[i])
	}
	return strings.Join(places, " ")
}

// WithTimeout adds a longer timeout to the arguments of an etcdctl command whose duration depends on the size of the
// database. After the default of five seconds, etcdctl would report a failure while the member is still busy. If the user
// then continues with the next member, both are busy.
func WithTimeout(args string) string {
	if strings.HasPrefix(args, "compact") || strings.HasPrefix(args, "defrag") {
		return "--command-timeout 1h " + args
	}
	return args
}

// ContainerLog returns the command that shows the end of the logs of a container in kube-system. It needs no crictl, which
// kubeadm's packages do not install.
func ContainerLog(container string) string {
	return "tail -n 30 /var/log/pods/kube-system_*/" + hint.Path(container) + "/*.log"
}

// WithCrictl is the part of a hint that says how to get crictl.
const WithCrictl = "with crictl (in the package cri-tools)"

// Crictl returns a crictl command for the kubelet's container runtime. Without an endpoint, crictl tries containerd's usual
// socket first. That one also answers on a node whose kubelet uses another runtime, such as Docker, and lists no pods.
func (s *Setup) Crictl(args string) string {
	k := s.OrDefault().Kubelet
	command := "crictl"
	if !isDefaultEndpoint(k.RuntimeEndpoint) {
		command += " -r " + hint.Path(k.RuntimeEndpoint)
	}
	if k.ImageEndpoint != k.RuntimeEndpoint && k.ImageEndpoint != "" {
		command += " -i " + hint.Path(k.ImageEndpoint)
	}
	return command + " " + args
}

// isDefaultEndpoint reports whether an endpoint is "", or a way to write DefaultRuntimeEndpoint.
func isDefaultEndpoint(endpoint string) bool {
	socket := strings.TrimPrefix(strings.TrimPrefix(endpoint, "unix://"), "/var")
	return endpoint == "" || "unix://"+socket == DefaultRuntimeEndpoint
}
