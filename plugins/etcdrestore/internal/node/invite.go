package node

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodeInvite returns the command "node invite", which workstations use.
func NewCmdNodeInvite(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "invite",
		Hidden: true,
		Short:  "Send the files for joining another machine to a workstation",
		Args:   command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			facts, err := o.look(cmd.Context())
			if err != nil {
				return err
			}
			if err := needsAPIServer(facts); err != nil {
				return err
			}

			var i nodeapi.Invitation
			if i.Files, _, err = facts.PKI(o.Node()); err != nil {
				return err
			}
			if i.Join, err = noderebuild.Invite(cmd.Context()); err != nil {
				return err
			}

			for _, run := range facts.Runs.Runs { // the last rebuild counts
				if plan, err := noderebuild.Decode(run.Plan); err == nil {
					i.Tainted = plan.Tainted
				}
			}
			return json.NewEncoder(o.Streams.Out).Encode(i)
		},
	}
}
