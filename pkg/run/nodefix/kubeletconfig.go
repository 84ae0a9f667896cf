package nodefix

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

const (
	// instanceConfig is the file next to the kubelet's configuration in which kubeadm has the settings of this node.
	instanceConfig = "instance-config.yaml"
	// resolvedConfig has the name servers behind systemd-resolved, whose own address does not work in a pod.
	resolvedConfig = "/run/systemd/resolve/resolv.conf"
)

// planKubeletConfig writes the kubelet's configuration if it is missing or empty, and restarts the kubelet. Its source is the
// ConfigMap from which each kubeadm upgrade writes that file, too.
func planKubeletConfig(ctx context.Context, n *Node, _ decision.RestoreKubeletConfig) (*Plan, error) {
	file := n.Setup.OrDefault().Kubelet.Config
	kubelet, err := planKubeletRestart(ctx, n, decision.RestartKubelet{})
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(file); err == nil && info.Size() > 0 {
		return n.onlyRestart(kubelet), nil
	}
	if err := checkKubeletFile(file); err != nil {
		return nil, err
	}

	text, err := n.newKubeletConfig(ctx, file)
	if err != nil {
		return nil, hint.Default(err, "copy %s from another node, or from a backup", file)
	}

	p := &Plan{State: kubelet.State, Since: kubelet.Since, Effect: kubelet.with(file)}
	p.Does = "write " + file + " from the ConfigMap kubelet-config, without this node's own edits, and " + kubelet.Does
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, ": 0s\n") { // kubeadm writes that for each duration without a value
			p.Lines = append(p.Lines, "+ "+strings.TrimSuffix(line, "\n"))
		}
	}

	p.Do = func(ctx context.Context, keep string) error {
		if err := writeFile(keep, file, text); err != nil {
			return err
		}
		return kubelet.Do(ctx, keep)
	}
	return p, nil
}

// checkKubeletFile returns an error unless kubeadm has written the configuration, and only that file is gone.
func checkKubeletFile(file string) error {
	if file != nodesetup.DefaultKubeletConfig {
		return refuse("kubeadm has not written %s", file)
	}
	if target, err := os.Readlink(file); err == nil {
		return refuse("%s is a link to %s, which may be on a disk that is not mounted", file, target)
	}
	_, err := os.Stat(path.Dir(file))
	return err
}

// newKubeletConfig returns the text that kubeadm would write into the file.
func (n *Node) newKubeletConfig(ctx context.Context, file string) ([]byte, error) {
	instance, err := bounded.ReadFile(path.Join(path.Dir(file), instanceConfig), bounded.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // without this file, the kubelet's flags have these settings
		return nil, err
	}
	resolver, err := (&service.Systemd{Name: "systemd-resolved.service"}).Status(ctx)
	if err != nil {
		return nil, err
	}

	text, err := mergeKubeletConfig(n.Stored(ctx, n.Host, kubeadm.StoredKubeletConfig()), instance, resolver.Active == "active")
	if err != nil {
		return nil, err
	}
	return text, checkKubeletConfig(text, n.Manifests.Path)
}

// mergeKubeletConfig adds the node's settings to the cluster's settings. resolved is true if systemd-resolved is running.
func mergeKubeletConfig(stored, instance []byte, resolved bool) ([]byte, error) {
	var fields, own map[string]json.RawMessage
	if err := yaml.Unmarshal(stored, &fields); err != nil || len(fields) == 0 {
		return nil, refuse("the ConfigMap kubelet-config is not in the data of this node, or cannot be read")
	}
	if err := yaml.Unmarshal(instance, &own); err != nil {
		return nil, refuse("%s: %v", instanceConfig, err)
	}

	maps.Copy(fields, own)
	if resolved && fields["resolvConf"] == nil {
		fields["resolvConf"] = json.RawMessage(`"` + resolvedConfig + `"`)
	}
	return yaml.Marshal(fields)
}

// checkKubeletConfig returns an error if the kubelet would run other static pods than those in the directory manifests, or would
// obey any client. The text comes from etcd, which more users than root can write.
func checkKubeletConfig(text []byte, manifests string) error {
	var config struct {
		StaticPodPath, StaticPodURL string
		Authentication              struct{ Anonymous struct{ Enabled bool } }
		Authorization               struct{ Mode string }
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		return refuse("kubelet-config: %v", err)
	}

	switch {
	case path.Clean(config.StaticPodPath) != manifests:
		return refuse("kubelet-config has the staticPodPath %q, but this node's manifests are in %s", config.StaticPodPath, manifests)
	case config.StaticPodURL != "":
		return refuse("kubelet-config has the staticPodURL %q", config.StaticPodURL)
	case config.Authentication.Anonymous.Enabled, config.Authorization.Mode == "AlwaysAllow":
		return refuse("kubelet-config admits anonymous or unauthorized clients")
	}
	return nil
}
