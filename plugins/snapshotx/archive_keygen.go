package snapshotx

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

func newCmdArchiveKeygen(streams Streams, opts *Options) *cobra.Command {
	var keys archivecmd.Keygen
	cmd := &cobra.Command{
		Use:   "keygen",
		Short: "Create the keys for an archive",
		Long: `The command writes two files in the current directory:

  archive-read.key   can read the archive. Keep it safe and outside the cluster:
                     without it, nothing can be restored
  archive-write.key  is for the cluster. It can write, but not read

With access to the archive but no key, an attacker cannot read anything, and can
delete objects, but not change or forge any. With archive-write.key, an attacker
can also forge objects.

` + archivecmd.KeygenHelp,
		Example: `  etcdctl-snapshot-x archive keygen
  scp archive-write.key root@10.0.0.1:/etc/etcd/

  # Add a key for another person. On that person's computer:
  etcdctl-snapshot-x archive keygen --own

  # Here, with the public key from its output:
  etcdctl-snapshot-x archive keygen --add NAME=age1...

  # Then install the new archive-write.key. With kubeadm:
  kubectl etcd-restore archive install s3://backups/prod \
    --archive-key archive-write.key

  # Without kubeadm:
  scp archive-write.key root@10.0.0.1:/etc/etcd/
  ssh root@10.0.0.1 systemctl restart etcd-archive`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			made, err := keys.Run(cmd.Context())
			if err != nil {
				return err
			}
			return printDone(opts, streams, "the keys are written", keysResult(made))
		},
	}

	keys.AddFlags(cmd.Flags())
	return cmd
}

func keysResult(k archivecmd.Keys) output.Result {
	text := fmt.Sprintf("%s   can read the archive: keep it safe and outside the cluster\n%s  is for the cluster, and can only write", k.Read, k.Write)
	if k.Read == "" || k.Write == "" {
		text = strings.TrimSpace(k.Next(hint.Target{Program: hint.SnapshotXName}))
	}
	if k.Read == "" && k.Write != "" {
		text += "\nor, without the kubectl plugin, copy it to the hosts that archive, and run there:\n  systemctl restart etcd-archive"
	}

	return output.Result{
		JSON: k, Simple: text,
		Fields: []output.Field{
			{Name: "Read", Column: "read", Value: k.Read},
			{Name: "Write", Column: "write", Value: k.Write},
			{Name: "Holders", Column: "holders", Value: strings.Join(k.Holders, " ")},
		},
	}
}
