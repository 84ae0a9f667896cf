package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/pkg/transport/store"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// lend returns the path for a snapshot that a workstation will download.
func (o *NodeSaveOptions) lend() (string, error) {
	files, err := store.Open(o.uploads())
	if err != nil {
		return "", err
	}
	defer files.Close()
	return files.Lend(o.Lend)
}

// lent describes that snapshot, or returns nil if it is not for a workstation. It removes a file that
// cannot be read.
func (o *NodeSaveOptions) lent(ctx context.Context) (*nodeapi.LentFile, error) {
	if o.Lend == "" {
		return nil, nil
	}
	f, err := transport.OpenFile(ctx, o.File)
	if err != nil {
		_ = os.Remove(o.File)
		return nil, err
	}
	return &nodeapi.LentFile{Path: f.Path, Size: f.Size, SHA256: f.SHA256}, nil
}

// NewCmdNodeDrop returns the command "node drop", which removes the file of node save --lend.
func NewCmdNodeDrop(n *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "drop NAME",
		Hidden: true,
		Short:  "Remove a snapshot of node save --lend",
		Args:   command.OneFile,
		RunE: func(_ *cobra.Command, args []string) error {
			files, err := store.Open(n.uploads())
			if err != nil {
				return err
			}
			defer files.Close()
			return files.Drop(args[0])
		},
	}
}

// NewCmdNodeReceive returns the command "node receive", which transport.Send runs.
func NewCmdNodeReceive(n *NodeOptions) *cobra.Command {
	o := &NodeReceiveOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:    "receive --size N --sha256 HEX",
		Hidden: true,
		Short:  "Receive a file from a workstation",
		Long: `Receive a file from a workstation. The command prints as JSON how much of the
file already exists, and then reads the rest from standard input, compressed with
zstd. It prints its progress, and at the end whether the file is complete.`,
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
	return cmd
}

// NodeReceiveOptions contains the flags of node receive.
type NodeReceiveOptions struct {
	*NodeOptions
	File transport.File
}

// Run receives the file.
func (o *NodeReceiveOptions) Run(ctx context.Context) error {
	files, err := store.Open(o.uploads())
	if err != nil {
		return err
	}
	defer files.Close()
	answer := func(a transport.Arrived) error { return output.WriteJSON(o.Streams.Out, a) }
	return files.Receive(ctx, o.File, o.Streams.In, answer)
}

// uploads returns the directory for files from workstations.
func (o *NodeOptions) uploads() string {
	return filepath.Join(o.StateDir, filepath.Base(transport.Uploads))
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
			return o.Run(cmd.Context())
		},
	}
	cmd.Flags().Int64Var(&o.Offset, "offset", 0, "skip the first `N` bytes")
	return cmd
}

// NodeSendOptions contains the flags of node send.
type NodeSendOptions struct {
	*NodeOptions
	File   string
	Offset int64
}

// Run sends the file.
func (o *NodeSendOptions) Run(ctx context.Context) error {
	files, err := store.Open(o.uploads())
	if err != nil {
		return err
	}
	defer files.Close()
	return files.Send(ctx, o.File, o.Offset, o.Streams.Out)
}
