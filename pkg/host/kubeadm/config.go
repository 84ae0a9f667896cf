package kubeadm

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"

	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
)

// The ConfigMap with kubeadm's configuration, and its key.
const (
	ConfigNamespace = "kube-system"
	ConfigMap       = "kubeadm-config"
	ConfigKey       = "ClusterConfiguration"
)

// DataDir returns etcd.local.dataDir of a ClusterConfiguration, or kubeadm's default if that is missing or empty. kubeadm
// writes it into etcd's manifest with each upgrade.
func DataDir(config []byte) (string, error) {
	_, v, err := dataDir(config)
	if err != nil {
		return "", err
	}
	return orDefault(v), nil
}

// OmitsDataDir reports whether a ClusterConfiguration has a local etcd without a dataDir. kubeadm always stores that
// field, so another program has written the configuration, as Cluster API does.
func OmitsDataDir(config []byte) bool {
	_, v, err := dataDir(config)
	dir, _ := v.Text()
	return err == nil && dir == ""
}

// SetDataDir returns the configuration with another etcd.local.dataDir and no other change. If the field has to be added,
// or cannot be replaced in place, the other values stay the same, but not their order and comments.
func SetDataDir(config []byte, dir string) ([]byte, error) {
	if !path.IsAbs(dir) || path.Clean(dir) != dir {
		return nil, fmt.Errorf("%w of kubeadm: etcd.local.dataDir: %q is not an absolute path to a directory", ErrConfig, dir)
	}

	doc, v, err := dataDir(config)
	if err != nil {
		return nil, err
	}
	if orDefault(v) == dir {
		return config, nil
	}

	edited, err := doc.Replace(v, dir)
	if errors.Is(err, staticpod.ErrStyle) || errors.Is(err, staticpod.ErrSharedValue) {
		edited, err = rewrite(config, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("change etcd.local.dataDir: %w", err)
	}
	return edited, nil
}

// orDefault returns the directory that kubeadm uses for a value of dataDir.
func orDefault(v staticpod.Value) string {
	dir, _ := v.Text()
	if dir == "" {
		return nodesetup.DefaultDataDir
	}
	return path.Clean(dir)
}

// rewrite encodes a configuration again, with a dataDir.
func rewrite(config []byte, dir string) ([]byte, error) {
	object, err := yaml.YAMLToJSON(config)
	if err != nil {
		return nil, err
	}

	if object, err = withField(object, dir, "etcd", "local", "dataDir"); err != nil {
		return nil, fmt.Errorf("%w of kubeadm: %w", ErrConfig, err)
	}
	return yaml.JSONToYAML(object)
}

// withField returns a JSON object with a string at a path of keys. It creates objects that are missing or null.
func withField(object json.RawMessage, value string, keys ...string) (_ json.RawMessage, err error) {
	if len(keys) == 0 {
		return json.Marshal(value)
	}

	var fields map[string]json.RawMessage
	if len(object) > 0 {
		if err := json.Unmarshal(object, &fields); err != nil {
			return nil, err
		}
	}
	if fields == nil {
		fields = map[string]json.RawMessage{}
	}

	if fields[keys[0]], err = withField(fields[keys[0]], value, keys[1:]...); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// dataDir returns etcd.local.dataDir, which is a string, null or missing.
func dataDir(config []byte) (*staticpod.Document, staticpod.Value, error) {
	none := staticpod.Value{}
	doc, err := staticpod.ParseDocument(config)
	if err != nil {
		return nil, none, fmt.Errorf("%w of kubeadm: %w", ErrConfig, err)
	}
	if kind, _ := doc.Root().Get("kind").Text(); kind != "ClusterConfiguration" {
		return nil, none, fmt.Errorf("%w of kubeadm: its kind is %q, not ClusterConfiguration", ErrConfig, kind)
	}

	etcd := doc.Root().Get("etcd")
	if !etcd.Get("external").IsNull() {
		return nil, none, ErrExternal
	}

	v := etcd.Get("local", "dataDir")
	_, isText := v.Text()
	isPath := isText || v.IsNull()
	if !isPath || !mayHaveKeys(etcd) || !mayHaveKeys(etcd.Get("local")) {
		return nil, none, hint.New(fmt.Errorf("%w of kubeadm: etcd.local.dataDir is not a path", ErrConfig),
			"correct dataDir below etcd and local: %s", hint.Kubectl("-n %s edit configmap %s", ConfigNamespace, ConfigMap))
	}
	return doc, v, nil
}

func mayHaveKeys(v staticpod.Value) bool { return v.IsNull() || v.IsMapping() }

// Version returns the version of Kubernetes in a ClusterConfiguration, "" if there is none.
func Version(config []byte) string {
	parsed, _ := kubeapi.ParseClusterConfiguration(config) // an invalid value in another field does not hide the version
	return parsed.KubernetesVersion
}
