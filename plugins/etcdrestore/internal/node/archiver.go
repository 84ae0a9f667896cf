package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodeprune"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeArchiver returns the command "node archiver".
func NewCmdNodeArchiver(n *NodeOptions) *cobra.Command {
	o := &NodeArchiverOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:    "archiver",
		Hidden: true,
		Short:  "Copy this program to the directory of the archiver",
		Args:   command.NoArgs,
		RunE:   func(cmd *cobra.Command, _ []string) error { return o.Run(cmd.Context()) },
	}
	cmd.Flags().BoolVar(&o.Only, "only", false, "remove older programs")
	cmd.Flags().StringVar(&o.Needs, "needs", "", "client certificate `FILE` for etcd, if it is not kubeadm's")
	cmd.Flags().StringVar(&o.name, "name", "", "`NAME` of the directory, which nodes with different processors share")
	cmd.Flags().BoolVar(&o.Remove, "remove", false, "remove all programs and files of archivers, except changes that are not stored yet, and print the size of those in bytes")
	return cmd
}

// NodeArchiverOptions contains the flags of node archiver.
type NodeArchiverOptions struct {
	*NodeOptions
	Only, Remove bool
	Needs        string

	name string // of the directory; "" for the beginning of the hash
}

// endTime is the maximum time until archivers end after their pods were deleted.
const endTime = 45 * time.Second

// Run copies the program, or removes the copies.
func (o *NodeArchiverOptions) Run(ctx context.Context) error {
	dir := filepath.Join(o.StateDir, "archiver")
	path := ""
	if o.Remove {
		ctx, cancel := context.WithTimeout(ctx, endTime)
		defer cancel()
		left, err := nodeprune.RemoveSpool(ctx, inventory.Spool)
		if err := errors.Join(err, dropPrograms(dir, "")); err != nil {
			return err
		}
		return json.NewEncoder(o.Streams.Out).Encode(left)
	}

	certificate := cmp.Or(o.Needs, o.Node().PKI("etcd/healthcheck-client.crt"))
	if _, err := os.Stat(certificate); errors.Is(err, fs.ErrNotExist) { // the pod would wait for the file
		return output.WithHint(fmt.Errorf("archivers in pods need a certificate for etcd: %w", err), "run the archiver as a systemd service, like etcd: %s", hint.SnapshotX("archive", "URL"))
	}

	program, err := os.Executable()
	if err != nil {
		return err
	}
	if path, err = keepProgram(program, dir, o.name); err != nil {
		return err
	}

	if _, err := exec.LookPath(path); errors.Is(err, fs.ErrPermission) {
		return output.WithHint(fmt.Errorf("archivers could not start, possibly because of a mount with noexec: %w", err), "give an image that contains the program: --image IMAGE")
	} else if err != nil {
		return err
	}

	if o.Only {
		if err := dropPrograms(dir, path); err != nil {
			return err
		}
	}
	return json.NewEncoder(o.Streams.Out).Encode(path)
}

// keepProgram copies a program into a directory with that name, or else its hash, and returns its path. The
// new path creates new pods, and the old pods keep their program until then.
func keepProgram(file, dir, name string) (path string, err error) {
	if strings.ContainsAny(name, "./") {
		return "", fmt.Errorf("--name %q contains a dot or a slash", name)
	}

	program, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer program.Close()

	hash := sha256.New()
	if _, err := io.Copy(hash, program); err != nil {
		return "", err
	}

	path = filepath.Join(dir, cmp.Or(name, fmt.Sprintf("%x", hash.Sum(nil))[:16]), hint.SnapshotXName)
	if err := errors.Join(transport.MakeFolder(dir), transport.MakeFolder(filepath.Dir(path))); err != nil {
		return "", err
	}
	if _, err := os.Lstat(path); err == nil {
		return path, nil
	}

	if _, err := program.Seek(0, io.SeekStart); err != nil {
		return "", err
	}

	f, err := durable.Create(path)
	if err != nil {
		return "", err
	}
	defer f.Discard()
	if _, err := io.Copy(f.OS(), program); err != nil {
		return "", f.Explain(err)
	}
	if err := f.OS().Chmod(0o700); err != nil {
		return "", err
	}

	if err := f.Publish(false); err != nil && !errors.Is(err, durable.ErrExists) {
		return "", err
	}
	return path, nil
}

// dropPrograms removes all programs in dir except keep.
func dropPrograms(dir, keep string) error {
	all, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, old := range all {
		if path := filepath.Join(dir, old.Name()); keep == "" || path != filepath.Dir(keep) {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	if keep == "" && err == nil {
		err = os.Remove(dir)
	}
	return err
}
