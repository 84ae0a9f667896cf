package kubeadm

import (
	"slices"
	"strconv"

	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// rejectsProbes reports whether an API server with the flag answers kubeadm's HTTP probes with 401, because they are anonymous.
func (f flag) rejectsProbes() bool {
	allowed, err := strconv.ParseBool(f.value)
	return f.name == "anonymous-auth" && err == nil && !allowed
}

// RejectsProbes reports whether the API server in a manifest answers kubeadm's HTTP probes with 401, because of a flag or of its
// authentication configuration.
func (n Node) RejectsProbes(m *staticpod.Manifest) bool {
	const server = nodesetup.APIServerComponent
	const anonymous = "anonymous-auth"
	value, _ := m.FlagValue(server, anonymous) // "" if it is not known
	if (flag{anonymous, value}).rejectsProbes() {
		return true
	}

	_, file, err := m.FlagFile(server, "authentication-config")
	if err != nil || file == "" {
		return false
	}
	text, err := n.ReadFile(n.Path(file))
	if err != nil {
		return false
	}

	type condition struct{ Path string }
	var config struct {
		Anonymous *struct {
			Enabled    bool
			Conditions []condition
		}
	}
	if err := yaml.Unmarshal(text, &config); err != nil || config.Anonymous == nil {
		return false
	}
	permits := func(path string) bool {
		return len(config.Anonymous.Conditions) == 0 || slices.Contains(config.Anonymous.Conditions, condition{path})
	}
	return !config.Anonymous.Enabled || !permits("/livez") || !permits("/readyz")
}
