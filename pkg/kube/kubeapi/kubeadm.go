package kubeapi

import "sigs.k8s.io/yaml"

// ClusterConfiguration contains the settings of kubeadm that describe a cluster. Missing fields do not get kubeadm's defaults.
type ClusterConfiguration struct {
	ClusterName       string
	KubernetesVersion string
	CertificatesDir   string
	ImageRepository   string
	Etcd              struct {
		Local    struct{ DataDir string }
		External struct {
			Endpoints                 []string
			CAFile, CertFile, KeyFile string
		}
	}
}

// ParseClusterConfiguration decodes the text in the ConfigMap kubeadm-config.
func ParseClusterConfiguration(text []byte) (config ClusterConfiguration, err error) {
	err = yaml.Unmarshal(text, &config)
	return config, err
}
