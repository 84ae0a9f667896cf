package node

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodePKI returns the command "node pki".
func NewCmdNodePKI(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "pki",
		Hidden: true,
		Short:  "Send the certificates and keys for new machines to a workstation",
		Args:   command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			facts, err := o.look(cmd.Context())
			if err != nil {
				return err
			}
			if err := needsAPIServer(facts); err != nil {
				return err
			}
			files, left, err := facts.PKI(o.Node())
			if err != nil {
				return err
			}
			return json.NewEncoder(o.Streams.Out).Encode(nodeapi.PKI{Files: files, Left: left})
		},
	}
}
