package kubeadm

import (
	"os"
	"path"
	"regexp"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// The files from which minikube and kind run kubeadm.
const (
	minikubeConfig = "/var/tmp/minikube/kubeadm.yaml"
	kindConfig     = "/kind/kubeadm.conf"
)

// sign is a file that an installer leaves on a node.
type sign struct {
	installer string
	file      string
	contains  string // "" if any content is enough
}

// signs returns the signs of all installers. The first one that a node has counts: minikube and Cluster API can use
// images that are derived from kind's.
func signs() []sign {
	return []sign{
		{nodesetup.Minikube, minikubeConfig, ""},
		{nodesetup.Minikube, "/var/lib/minikube", ""},
		{nodesetup.ClusterAPI, "/run/cluster-api", ""}, // until the next reboot
		{nodesetup.ClusterAPI, "/var/lib/cloud/instance/scripts/runcmd", "/run/cluster-api/"},
		{nodesetup.ClusterAPI, "/etc/kubeadm.sh", "/run/cluster-api"},
		{nodesetup.Kind, kindConfig, ""},
		{nodesetup.Kubespray, nodesetup.KubernetesDir + "/kubelet.env", "kubelet-config.yaml"},
		{nodesetup.KubeOne, "/etc/kubeone", ""},
		{nodesetup.KubeKey, "/etc/hosts", "# kubekey hosts"},
		{nodesetup.Sealos, "/var/lib/sealos/data", ""},
	}
}

var (
	// generated matches the comments and labels with which configuration management marks its files.
	generated = regexp.MustCompile(`(?im)^\s*#.*\b(ansible|puppet|chef|salt(stack)?|kubespray|terraform|managed by|generated|do not (edit|modify))\b|\bmanaged-by"?\s*:`)
	// kubeadmFile matches a file from which kubeadm can generate etcd's manifest.
	kubeadmFile = regexp.MustCompile(`(?m)^kind:\s*["']?ClusterConfiguration\b`)
	// separator matches the line between two YAML documents.
	separator = regexp.MustCompile(`(?m)^---\s*$`)
)

// installer returns the value of Setup.Installer. A program that leaves no sign meets the barrier.
func (n Node) installer(stored storedConfig, pods controlPlane) *nodesetup.Installer {
	for _, s := range signs() {
		if n.has(s) {
			return &nodesetup.Installer{Name: s.installer, Sign: s.installer + " has set up this node, as " + s.file + " shows"}
		}
	}

	if etcd := pods[nodesetup.EtcdComponent]; etcd != nil && generated.Match(etcd.Bytes()) {
		return &nodesetup.Installer{Sign: "a comment or a label shows that another tool writes etcd's manifest"}
	}

	if stored.file != "" {
		return &nodesetup.Installer{Sign: "a tool such as kubespray can generate the manifest again from " + stored.file}
	}
	return nil
}

// storedConfig is a ClusterConfiguration that an installer has left on the node. Unlike kubeadm-config, it can be read while
// etcd is down. A field is "" if the configuration does not have it.
type storedConfig struct{ file, certificates, dataDir string }

// storedConfig returns the first such configuration, from the files of minikube and kind, or next to the manifest directory.
func (n Node) storedConfig(manifests string) storedConfig {
	files := []string{minikubeConfig, kindConfig}
	dir := path.Dir(manifests)
	entries, _ := os.ReadDir(n.Path(dir)) // a directory that cannot be read has none
	for _, e := range entries {
		files = append(files, path.Join(dir, e.Name()))
	}

	for _, file := range files {
		for _, document := range separator.Split(n.smallFile(file), -1) {
			if kubeadmFile.MatchString(document) {
				return parseStored(file, document)
			}
		}
	}
	return storedConfig{}
}

func parseStored(file, document string) storedConfig {
	doc, err := staticpod.ParseDocument([]byte(document))
	if err != nil { // a template is a sign of an installer, too
		return storedConfig{file: file}
	}
	dir := func(keys ...string) string {
		text, _ := doc.Root().Get(keys...).Text()
		if !path.IsAbs(text) {
			return ""
		}
		return path.Clean(text)
	}
	return storedConfig{file: file, certificates: dir("certificatesDir"), dataDir: dir("etcd", "local", "dataDir")}
}

// has reports whether the node has a sign.
func (n Node) has(s sign) bool {
	if s.contains != "" {
		return strings.Contains(n.smallFile(s.file), s.contains)
	}
	_, err := os.Stat(n.Path(s.file))
	return err == nil
}

// smallFile returns the text of a regular file of at most 1 MiB, or else "". Configuration files are smaller.
func (n Node) smallFile(file string) string {
	info, err := os.Stat(n.Path(file))
	if err != nil {
		return ""
	}
	if !info.Mode().IsRegular() || info.Size() > 1<<20 {
		return ""
	}
	text, _ := bounded.ReadFile(n.Path(file), bounded.File) // a file that cannot be read shows no sign
	return string(text)
}
