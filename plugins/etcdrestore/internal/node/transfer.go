package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// lent describes the saved snapshot, or returns nil if it is not for a workstation. It removes a file that
// cannot be read. sum is the SHA-256 of the file; "" reads the file to compute it.
func (o *NodeSaveOptions) lent(ctx context.Context, sum string) (*nodeapi.LentFile, error) {
	if o.Lend == "" {
		return nil, nil
	}
	if info, err := os.Stat(o.File); err == nil && sum != "" {
		return &nodeapi.LentFile{Path: o.File, Size: info.Size(), SHA256: sum}, nil
	}
	f, err := transport.OpenFile(ctx, o.File)
	if err != nil {
		_ = os.Remove(o.File)
		return nil, err
	}
	return &nodeapi.LentFile{Path: f.Path, Size: f.Size, SHA256: f.SHA256}, nil
}

const urgentUsage = "the cluster is down: do not lower the priority"

// NewCmdNodeReceive returns the command "node receive", which transport.Send runs.
func NewCmdNodeReceive(n *NodeOptions) *cobra.Command {
	o := &NodeReceiveOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:    "receive --size N --sha256 HEX",
		Hidden: true,
		Short:  "Receive a file from a workstation",
		Long: `Prints as JSON how much of the file already exists, and then reads the rest from
standard input, compressed with zstd. It prints its progress, and at the end
whether the file is complete.`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.File.Check(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context())
		},
	}

	cmd.Flags().Int64Var(&o.File.Size, "size", -1, "size of the file, in `BYTES`")
	cmd.Flags().StringVar(&o.File.SHA256, "sha256", "", "`SHA256` of the file, in hexadecimal")
	cmd.Flags().StringVar(&o.from, "from", "", "get the data from node send --listen on `HOST`, whose output is the input")
	cmd.Flags().BoolVar(&o.File.Urgent, "urgent", false, urgentUsage)
	return cmd
}

// NodeReceiveOptions contains the flags of node receive.
type NodeReceiveOptions struct {
	*NodeOptions
	File transport.File

	from string
}

// Run receives the file.
func (o *NodeReceiveOptions) Run(ctx context.Context) error {
	files, err := agent.OpenStore(o.Uploads())
	if err != nil {
		return err
	}
	defer files.Close()
	answer := func(a transport.Arrived) error { return output.WriteJSON(o.Streams.Out, a) }
	if o.from != "" {
		return files.Pull(ctx, o.File, o.from, o.Streams.In, answer)
	}
	return files.Receive(ctx, o.File, o.Streams.In, answer)
}

// NewCmdNodeSend returns the command "node send", which transport.Fetch runs.
func NewCmdNodeSend(n *NodeOptions) *cobra.Command {
	o := &NodeSendOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:    "send FILE",
		Hidden: true,
		Short:  "Send a file in the directory for uploads to a workstation, compressed with zstd",
		Args:   command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.File = args[0]
			if o.Offset < 0 {
				return command.UsageError(cmd, errors.New("--offset must not be negative"))
			}
			if (o.listen == "") != (o.admit == "") {
				return command.UsageError(cmd, errors.New("--listen and --admit need each other"))
			}
			return o.Run(cmd.Context())
		},
	}

	cmd.Flags().Int64Var(&o.Offset, "offset", 0, "skip the first `N` bytes")
	cmd.Flags().BoolVar(&o.dense, "dense", false, "compress for a slow link, in a format of this program")
	cmd.Flags().StringVar(&o.listen, "listen", "", "send the file to another node, which connects to `HOST`")
	cmd.Flags().StringVar(&o.admit, "admit", "", "`FINGERPRINT` that node receive --from has printed on that node")
	cmd.Flags().BoolVar(&o.urgent, "urgent", false, urgentUsage)
	return cmd
}

// NodeSendOptions contains the flags of node send.
type NodeSendOptions struct {
	*NodeOptions
	File   string
	Offset int64

	dense         bool
	urgent        bool
	listen, admit string
}

// Run sends the file.
func (o *NodeSendOptions) Run(ctx context.Context) error {
	dir := filepath.Dir(o.File)
	if !slices.Contains(o.SpareUploads(), dir) {
		dir = o.Uploads()
	}

	files, err := agent.OpenStore(dir)
	if err != nil {
		return err
	}
	defer files.Close()

	switch {
	case o.listen != "":
		return files.Offer(ctx, transport.File{Path: o.File, Urgent: o.urgent}, o.Offset, o.listen, o.admit, o.Streams.Out)
	case o.dense:
		return files.SendDense(ctx, o.File, o.Offset, o.Streams.Out)
	}
	return files.Send(ctx, o.File, o.Offset, o.Streams.Out)
}
