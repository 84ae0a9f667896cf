package kubeadm

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// SetServerFlags returns a ClusterConfiguration from which kubeadm writes these values of an API server's flags, by their names.
// It only changes the flags that the configuration has, and ignores empty values.
func SetServerFlags(text []byte, values map[string]string) ([]byte, error) {
	var config map[string]any
	if err := yaml.Unmarshal(text, &config); err != nil {
		return nil, fmt.Errorf("%w of kubeadm: %w", ErrConfig, err)
	}
	if len(config) == 0 {
		return text, nil
	}

	changed := false
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if old := ConfiguredFlag(config, nodesetup.APIServerComponent, name); old != "" && values[name] != "" && values[name] != old {
			server := newSection(config, nodesetup.APIServerComponent)
			server.dropFlags(func(f flag) bool { return f.name == name })
			server.addFlag(flag{name, values[name]})
			changed = true
		}
	}

	external := []string{"etcd", "external", "endpoints"}
	endpoints, _, _ := unstructured.NestedStringSlice(config, external...) // nil with a local etcd
	if servers := values["etcd-servers"]; len(endpoints) > 0 && servers != "" && servers != strings.Join(endpoints, ",") {
		if err := unstructured.SetNestedStringSlice(config, strings.Split(servers, ","), external...); err != nil {
			return nil, err
		}
		changed = true
	}

	if !changed {
		return text, nil
	}
	return yaml.Marshal(config)
}

// EtcdServers returns the URLs that a ClusterConfiguration has for an API server's --etcd-servers. It returns nil for kubeadm's
// default, and for an invalid text.
func EtcdServers(text []byte) []string {
	var config map[string]any
	if err := yaml.Unmarshal(text, &config); err != nil || len(config) == 0 {
		return nil
	}
	if flag := ConfiguredFlag(config, nodesetup.APIServerComponent, "etcd-servers"); flag != "" {
		return strings.Split(flag, ",")
	}
	endpoints, _, _ := unstructured.NestedStringSlice(config, "etcd", "external", "endpoints")
	return endpoints
}

// ServerNames returns the names and addresses in a ClusterConfiguration for which an API server's certificate has to be valid.
func ServerNames(text []byte) ([]string, error) {
	var config struct {
		ControlPlaneEndpoint string
		APIServer            struct{ CertSANs []string }
		Networking           struct{ DNSDomain string }
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		return nil, fmt.Errorf("%w of kubeadm: %w", ErrConfig, err)
	}
	if config.Networking.DNSDomain == "" { // kubeadm always stores it
		return nil, fmt.Errorf("%w of kubeadm: kubeadm-config cannot be read", ErrConfig)
	}

	names := append(config.APIServer.CertSANs, "kubernetes.default.svc."+config.Networking.DNSDomain)
	if endpoint := (&url.URL{Host: config.ControlPlaneEndpoint}).Hostname(); endpoint != "" {
		names = append(names, endpoint)
	}
	return names, nil
}
