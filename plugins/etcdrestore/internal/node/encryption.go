package node

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// newCmdNodeEncryptionConfig returns the command "node encryption-config".
func newCmdNodeEncryptionConfig(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "encryption-config",
		Hidden: true,
		Short:  "Send the API server's encryption keys to a workstation",
		Args:   command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := encryptionConfig(o.Node().Read())
			if err != nil && node.LookRole(cmd.Context(), o.Config()).APIServer { // a host of etcd has no manifest
				return err
			}
			return json.NewEncoder(o.Streams.Out).Encode(config)
		},
	}
}

// encryptionConfig reads the file that the manifest of the API server names.
func encryptionConfig(n kubeadm.Node) (config nodeapi.EncryptionConfig, err error) {
	manifest, err := cli.APIServerManifest(n)
	if err != nil {
		return config, err
	}

	path, err := cli.EncryptionConfigPath(manifest)
	if err != nil {
		return config, err
	}
	if path == "" {
		return config, nil
	}

	if _, err := encryption.Load(n.Path(path)); err != nil { // no other file leaves the node
		return config, err
	}
	text, err := bounded.ReadFile(n.Path(path), bounded.EncryptionConfig)
	return nodeapi.EncryptionConfig{Path: path, Text: text}, err
}
