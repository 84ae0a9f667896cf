package object

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kubeschema "k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// mirrorPods returns the mirror pods of a control-plane component in a snapshot. They show the manifests on the nodes
// without any access to the cluster.
func mirrorPods(ix *kubeobject.Index, component string) (pods []*unstructured.Unstructured) {
	for e := range ix.Of(kubeschema.GroupResource{Resource: "pods"}) {
		if e.Namespace != "kube-system" || !strings.HasPrefix(e.Name, component+"-") {
			continue
		}
		pod, err := ix.Object(e)
		if err == nil && e.Name == component+"-"+nodeOf(pod) {
			pods = append(pods, pod)
		}
	}
	return pods
}

// nodeOf returns the name of a pod's node.
func nodeOf(pod *unstructured.Unstructured) string {
	name, _, _ := unstructured.NestedString(pod.Object, "spec", "nodeName")
	return name
}

// configsIn returns the nodes and paths of the encryption configurations that the API servers in a snapshot use.
func configsIn(ix *kubeobject.Index) (files []keyFile) {
	for _, pod := range mirrorPods(ix, nodesetup.APIServerComponent) {
		if path, err := configPathOf(pod); err == nil && path != "" {
			files = append(files, keyFile{node: nodeOf(pod), path: path})
		}
	}
	return files
}

// configPathOf returns the path of the encryption configuration on the node of an API server's pod, or "".
func configPathOf(pod *unstructured.Unstructured) (string, error) {
	manifest, err := manifestOf(pod)
	if err != nil {
		return "", err
	}
	return kubeadm.EncryptionConfigPath(manifest)
}

// manifestOf returns a mirror pod as a manifest.
func manifestOf(pod *unstructured.Unstructured) (*staticpod.Manifest, error) {
	text, err := json.Marshal(pod.Object)
	if err != nil {
		return nil, err
	}
	return staticpod.Parse(text)
}

// placeWords returns where the configurations are, as in "/etc/kubernetes/enc.yaml on cp1 and cp2".
func placeWords(files []keyFile) string {
	if len(files) == 0 {
		return "the file that the kube-apiserver's --" + cli.ProviderConfigFlag + " names on a control-plane node"
	}

	var paths []string
	nodes := map[string][]string{}
	for _, f := range files {
		if !slices.Contains(paths, f.path) {
			paths = append(paths, f.path)
		}
		nodes[f.path] = append(nodes[f.path], f.node)
	}

	var places []string
	for _, path := range paths {
		places = append(places, path+" on "+notation.List(nodes[path]))
	}
	return strings.Join(places, ", and ")
}

// whyMissing returns where the keys of a snapshot are, and why the nodes have not provided them. k may be nil.
func (k *keyring) whyMissing(ix *kubeobject.Index) string {
	if k == nil || !k.asked {
		return "the keys are in " + placeWords(configsIn(ix))
	}

	text := "the keys are in " + placeWords(configsIn(ix)) + ", but no API server on the connected nodes has such a file"
	if len(k.sources) > 0 {
		text = "the key is not in " + placeWords(k.sources) + ", perhaps because it was rotated"
	}
	if k.failure == nil {
		return text
	}

	cause, _, _ := strings.Cut(k.failure.Error(), "\n")
	if len(k.sources) > 0 {
		return fmt.Sprintf("%s; not all nodes could be asked (%s)", text, cause)
	}
	return fmt.Sprintf("the keys are in %s, which could not be read (%s)", placeWords(configsIn(ix)), cause)
}

// kmsWords explains why the keys of a snapshot cannot be read from a node.
func kmsWords(ix *kubeobject.Index) string {
	return "the KMS plugin is configured in " + placeWords(configsIn(ix)) + ", and only an API server with that plugin can decrypt the value"
}

// howToDecrypt returns a hint for the error of an encrypted object in a command that only reads, or "". k may be nil.
func (k *keyring) howToDecrypt(ix *kubeobject.Index, err error) string {
	const flag = "--" + cli.ProviderConfigFlag
	switch {
	case errors.Is(err, encryption.ErrPlugin):
		return kmsWords(ix) + ": restore the snapshot into a separate etcd, start such an API server on it, and use kubectl get"
	case !errors.Is(err, kubeobject.ErrEncrypted):
		return ""
	case k == nil:
		return k.whyMissing(ix) + "; to read them from there, add " + flag + " live; or use a copy: " + flag + " FILE"
	case k.nodes != nil:
		return k.whyMissing(ix) + "; use a copy from the time of the snapshot: " + flag + " FILE"
	}
	return ""
}
