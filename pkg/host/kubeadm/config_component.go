package kubeadm

import (
	"cmp"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// defaultRepository has kubeadm's images, unless its configuration names another repository.
const defaultRepository = "registry.k8s.io"

// Configured contains the settings that a ClusterConfiguration has for a component.
type Configured struct {
	Repository string   // of its image, without the component's name
	Tag        string   // of its image; "" if kubeadm chooses it
	Flags      []string // as --name=value, without kubeadm's defaults
	Mounts     []string // the paths of its extraVolumes in the container
}

// ConfiguredFor returns the settings of a component. A configuration that cannot be parsed specifies nothing.
func ConfiguredFor(text []byte, component string) Configured {
	var config map[string]any
	if err := yaml.Unmarshal(text, &config); err != nil || config == nil {
		return Configured{Repository: defaultRepository}
	}
	field := func(keys ...string) string {
		value, _, _ := unstructured.NestedString(config, keys...) // "" if it is not set
		return value
	}

	c := Configured{Repository: cmp.Or(field("imageRepository"), defaultRepository), Tag: field("kubernetesVersion")}
	if component == nodesetup.EtcdComponent {
		c.Repository = cmp.Or(field("etcd", "local", "imageRepository"), c.Repository)
		c.Tag = field("etcd", "local", "imageTag")
	}
	endpoints, _, _ := unstructured.NestedStringSlice(config, "etcd", "external", "endpoints") // nil with a local etcd
	if component == nodesetup.APIServerComponent && len(endpoints) > 0 {
		c.Flags = []string{
			"--etcd-servers=" + strings.Join(endpoints, ","),
			"--etcd-cafile=" + field("etcd", "external", "caFile"),
			"--etcd-certfile=" + field("etcd", "external", "certFile"),
			"--etcd-keyfile=" + field("etcd", "external", "keyFile"),
		}
	}

	own := newSection(config, component)
	own.dropFlags(func(f flag) bool {
		c.Flags = append(c.Flags, "--"+f.name+"="+f.value)
		return false
	})
	for _, item := range own.items("extraVolumes") {
		volume, _ := item.(map[string]any)
		if mount, is := volume["mountPath"].(string); is {
			c.Mounts = append(c.Mounts, mount)
		}
	}
	return c
}
