package kubeadm

import (
	"encoding/json"
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// OldKubelet is the path in the backup of a KubeletSettings in JSON. The file is missing if the kubelet has kubeadm's defaults, and in
// backups of earlier versions. It is not part of the digest, so that those stay valid.
const OldKubelet = nodesetup.KubernetesDir + "/old-kubelet.json"

// KubeletSettings contains the settings of a node's kubelet that are not stored in the cluster. Defaults are left out.
type KubeletSettings struct {
	Manifests       string   `json:"staticPodPath,omitempty"`
	RuntimeEndpoint string   `json:"containerRuntimeEndpoint,omitempty"`
	Flags           []string `json:"flags,omitempty"` // from kubeadm's nodeRegistration.kubeletExtraArgs
}

var (
	// kubeadmArgs matches the variable in which kubeadm gives the kubelet its flags.
	kubeadmArgs = regexp.MustCompile(`(?m)^\s*KUBELET_KUBEADM_ARGS=["']?(.*?)["']?\s*$`)
	// kubeadmFlag matches the flags that kubeadm adds by itself.
	kubeadmFlag = regexp.MustCompile(`^--(container-runtime(-endpoint)?|hostname-override|pod-infra-container-image)=`)
)

// takeKubelet adds the file OldKubelet, if the node needs it.
func (f *BackupFiles) takeKubelet(setup *nodesetup.Setup) error {
	var k KubeletSettings
	if setup.Manifests != nodesetup.DefaultManifests {
		k.Manifests = setup.Manifests
	}
	if endpoint := setup.Kubelet.RuntimeEndpoint; strings.Replace(endpoint, "/var/run/", "/run/", 1) != nodesetup.DefaultRuntimeEndpoint {
		k.RuntimeEndpoint = endpoint
	}

	text, err := bounded.ReadFile(f.locate(nodesetup.KubeletFlags), bounded.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.omit("the flags of the kubelet are not stored: " + err.Error())
	}
	if match := kubeadmArgs.FindSubmatch(text); match != nil {
		k.Flags = slices.DeleteFunc(strings.Fields(string(match[1])), kubeadmFlag.MatchString)
	}

	if k.Manifests == "" && k.RuntimeEndpoint == "" && len(k.Flags) == 0 {
		return nil
	}

	data, err := json.Marshal(k)
	if err != nil {
		return err
	}
	f.taken[OldKubelet] = file{stored: disk.Modes{File: 0o600}, data: data, why: "kubelet", hidden: true}
	return nil
}
