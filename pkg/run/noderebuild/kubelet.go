package noderebuild

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// kubeletConfiguration returns the KubeletConfiguration for the new machines, or nil if the snapshot has none. stored is the
// one in the snapshot, and given is the user's file for kubeadm. It refuses a kubelet that would not run kubeadm's manifests.
func kubeletConfiguration(host kubeadm.Node, stored, given string) (config map[string]any, err error) {
	if err := yaml.Unmarshal([]byte(stored), &config); err != nil {
		return nil, fmt.Errorf("%w: kubelet-config: %w", ErrMachine, err)
	}

	dir, _ := config["staticPodPath"].(string)
	if isManifestDir(host, cmp.Or(dir, nodesetup.DefaultManifests)) {
		return config, nil
	}

	own, err := ofKind(given, "KubeletConfiguration")
	if err != nil {
		return nil, err
	}
	if other, _ := own["staticPodPath"].(string); isManifestDir(host, other) {
		config["staticPodPath"] = other
		return config, nil
	}

	return nil, hint.New(fmt.Errorf("%w%.0w: kubelet-config has the staticPodPath %q, but kubeadm writes its manifests to %s", ErrMachine, kubeadm.ErrConfig, dir, nodesetup.DefaultManifests),
		"on each new machine, create %[1]s and link that path to it; or change the path for the whole cluster, "+
			"with a file that has the ClusterConfiguration, and a KubeletConfiguration with staticPodPath: %[1]s; give it to rebuild: --kubeadm-config FILE", nodesetup.DefaultManifests)
}

// isManifestDir reports whether dir is the directory to which kubeadm writes manifests, or a link to it.
func isManifestDir(host kubeadm.Node, dir string) bool {
	if path.Clean(dir) == nodesetup.DefaultManifests {
		return true
	}
	ours, err := os.Stat(host.Path(dir))
	if err != nil {
		return false
	}
	kubeadms, err := os.Stat(host.Path(nodesetup.DefaultManifests))
	return err == nil && path.IsAbs(dir) && os.SameFile(ours, kubeadms)
}

// bringClientCA also copies ca.crt to the default directory if the kubelet reads it there. The old machines may have had a link.
func (p *Plan) bringClientCA(kubelet map[string]any) {
	file, _, _ := unstructured.NestedString(kubelet, "authentication", "x509", "clientCAFile")
	at := p.indexOf(p.pki("ca.crt"))
	if file == path.Join(nodesetup.DefaultCertificates, "ca.crt") && at >= 0 && p.indexOf(file) < 0 {
		p.Files = append(p.Files, File{file, p.Files[at].From})
	}
}

// socketAnnotation is the annotation of a Node in which older versions of kubeadm record the container runtime.
const socketAnnotation = "kubeadm.alpha.kubernetes.io/cri-socket"

// chooseRuntime sets CRISocket to the first of the old machines' sockets that this machine has. kubeadm itself only finds a
// runtime at a usual path, and fails if there are two, as with Docker. If the machine has another runtime, kubeadm detects it.
func (p *Plan) chooseRuntime(host kubeadm.Node, old ...string) {
	for _, endpoint := range old {
		socket := strings.TrimPrefix(endpoint, "unix://")
		if path.IsAbs(socket) && noderun.IsThere(host.Path(socket)) {
			p.CRISocket = "unix://" + socket
			return
		}
	}
}

// runtimeFlags returns the flags for the commands of kubeadm that get no configuration file.
func (p *Plan) runtimeFlags() []string {
	if p.CRISocket == "" {
		return nil
	}
	return []string{"--cri-socket", p.CRISocket}
}

// carryKubelet sets CRISocket, and returns the flags of the old kubelet, which the new one does not get. given is the user's
// file for kubeadm.
func (p *Plan) carryKubelet(host kubeadm.Node, backup, given string) (lost []string, err error) {
	root, err := rootIn(backup, p.Member)
	if err != nil {
		return nil, err
	}
	old, err := storedKubelet(root)
	if err != nil {
		return nil, err
	}
	own, err := ofKind(given, "InitConfiguration")
	if err != nil {
		return nil, err
	}

	chosen, _, _ := unstructured.NestedString(own, "nodeRegistration", "criSocket")
	p.chooseRuntime(host, append([]string{chosen, old.RuntimeEndpoint}, p.sockets...)...)
	return old.Flags, nil
}
