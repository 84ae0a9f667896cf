//go:build e2e

package undo

import (
	"bytes"
	"encoding/base64"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

const (
	keysOnNode = "/srv/keys/config.yaml" // the container has the file in another directory
	secretKey  = "YSBrZXkgb2YgMTYgYnl0ZQ=="
	readKeys   = "read the encryption keys of"
	password   = "get secret/login -o jsonpath={.data.password}"

	apiServerPod = `{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "kube-apiserver", "namespace": "kube-system", "labels": {"component": "kube-apiserver"}},
  "spec": {"hostNetwork": true, "volumes": [{"name": "keys", "hostPath": {"path": "/srv/keys"}}], "containers": [{"name": "kube-apiserver", "image": "lab.test/kube-apiserver:v1.37.0",
    "volumeMounts": [{"name": "keys", "mountPath": "/etc/enc"}], "command": ["kube-apiserver", "--encryption-provider-config=/etc/enc/config.yaml"]}]}}`
)

// nodeWithKeys returns the root directory of a node whose API server has the world's configuration, with this key.
func (s *scene) nodeWithKeys(key string) (root string) {
	root = s.t.TempDir()
	config, err := os.ReadFile(s.keys)
	kit.Must(s.t, err)

	for path, text := range map[string]string{
		"/etc/kubernetes/manifests/kube-apiserver.yaml": apiServerPod,
		keysOnNode: strings.Replace(string(config), secretKey, key, 1),
	} {
		kit.Must(s.t, os.MkdirAll(filepath.Dir(root+path), 0o700))
		kit.Must(s.t, os.WriteFile(root+path, []byte(text), 0o600))
	}
	return root
}

// onNode runs a command line of the plugin on a node. The name of the program is optional.
func (s *scene) onNode(root, line string) kubetest.Result {
	words := strings.Fields(s.expand(line))
	for words[0] != "undo" {
		words = words[1:]
	}
	return s.OnNode(s.t, root, s.plugin, words...)
}

// The preview and its command bring a Secret back, and leave no copy of the key.
func (s *scene) nodeKeys() {
	root := s.nodeWithKeys(secretKey)
	s.k("create secret generic login --from-literal=password=old")
	s.k("delete secret/login")

	preview := s.onNode(root, "undo live secret/login -n NS --local")
	s.check(preview, done, readKeys, "+ secrets/NS/login", "/etcd-restore/undo/undo-etcd-")
	second := s.onNode(root, s.commandAfter(preview, "secrets/")+" -o json")
	s.check(second, done)
	s.equal(password, "b2xk")

	if output := preview.String() + second.String(); strings.Contains(output, secretKey) {
		s.t.Errorf("the key was printed: %s", output)
	}
	config, err := os.ReadFile(s.keys)
	kit.Must(s.t, err)
	answer := base64.StdEncoding.AppendEncode(nil, config) // as the node sends it
	kit.Must(s.t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || path == root+keysOnNode {
			return err
		}
		text, err := os.ReadFile(path)
		if bytes.Contains(text, []byte(secretKey)) || bytes.Contains(text, answer) {
			s.t.Errorf("%s has the key", path)
		}
		return err
	}))
}

// The node is only asked if a missing Secret is needed by the selected objects, or may belong to them.
func (s *scene) neededKeys() {
	const deployment = `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 0, selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web, envFrom: [{secretRef: {name: login}}]}]}}}}`
	root := s.nodeWithKeys(secretKey)
	s.apply(settings, deployment)
	s.k("create secret generic login --from-literal=password=old")
	kit.Must(s.t, os.Rename(s.Snapshot(s.t), filepath.Join(root, "old.db")))

	s.k("delete configmap/settings deployment/web")
	r := s.onNode(root, "undo old.db configmap/settings deployment/web -n NS --local")
	s.check(r, done, "+ configmaps/NS/settings")
	if strings.Contains(r.Stderr, readKeys) {
		s.t.Errorf("the keys were not needed: %s", r)
	}

	s.k("delete secret/login")
	s.check(s.onNode(root, "undo old.db deployment/web -n NS --local --yes"), done, readKeys)
	s.equal(password, "b2xk")
}

// The node has another key of the same name. The hint names its file, and the command works with a copy of the old one.
func (s *scene) missingKeys() {
	root := s.nodeWithKeys("YW5vdGhlciAxNiBieXRlcw==")
	s.k("create secret generic login --from-literal=password=old")
	s.k("delete secret/login")

	r := s.onNode(root, "undo live secret/login -n NS --local --yes")
	s.check(r, incomplete, "the key is not in "+keysOnNode)

	config, err := os.ReadFile(s.keys)
	kit.Must(s.t, err)
	kit.Must(s.t, os.WriteFile(filepath.Join(root, "FILE"), config, 0o600))
	s.check(s.onNode(root, s.commandAfter(r, "as FILE:")), done)
	s.equal(password, "b2xk")
}
