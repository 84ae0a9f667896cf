package cli

import (
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
)

// rawKubeconfig returns the merged kubeconfigs. It checks their sizes first, because client-go has no limit.
func (o *Options) rawKubeconfig() (clientcmdapi.Config, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = *o.KubeConfig
	for _, path := range rules.GetLoadingPrecedence() {
		if err := bounded.Check(path, bounded.Kubeconfig); err != nil {
			return clientcmdapi.Config{}, err
		}
	}
	return o.ToRawKubeConfigLoader().RawConfig()
}

// restConfig is like ToRESTConfig, but refuses files above their limits.
func (o *Options) restConfig() (*rest.Config, error) {
	raw, err := o.rawKubeconfig()
	if err != nil {
		return nil, err
	}
	for _, user := range raw.AuthInfos { // ToRESTConfig already reads the token
		if err := bounded.Check(user.TokenFile, bounded.Credential); err != nil {
			return nil, err
		}
	}

	config, err := o.ToRESTConfig()
	if err != nil {
		return nil, err
	}

	for _, path := range []string{config.CAFile, config.CertFile, config.KeyFile} {
		if err := bounded.Check(path, bounded.File); err != nil {
			return nil, err
		}
	}
	return config, nil
}
