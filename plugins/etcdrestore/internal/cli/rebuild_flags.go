package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

// RebuildOptions contains the flags for the rebuild of a control plane on new machines.
type RebuildOptions struct {
	PKI             string
	Config          string
	Endpoint        string
	Destroyed       []string
	IgnorePreflight []string
	Network         string
	AllowCorrupt    bool
}

// AddFlags adds the flags to fs.
func (o *RebuildOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.PKI, "pki", "", "`DIR` with the old ca, front-proxy-ca, etcd/ca and sa, as in kubeadm's certificatesDir, or the files that keep-pki wrote (default: the files in the archive, or else "+nodesetup.DefaultCertificates+")")
	fs.StringVar(&o.Config, "kubeadm-config", "", "`FILE` with the old ClusterConfiguration, if it is missing or encrypted in the snapshot")
	fs.StringVar(&o.Endpoint, "endpoint", "", "new address `HOST:PORT` of the API server, if it has changed")
	fs.StringVar(&o.Network, "network", "", "`CIDR` in which the machines reach each other (default: the network of their default route)")
	fs.StringSliceVar(&o.Destroyed, "assert-destroyed", nil, "confirm that the old members `NAMES` will never run with their data again")
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "`CHECKS` of kubeadm whose errors are only warnings, or all")
	fs.BoolVar(&o.AllowCorrupt, soundness.AllowFlag, false, command.AllowCorruptUsage)
}

// Words returns the flags as the user would type them.
func (o *RebuildOptions) Words() string {
	return hint.Command{}.Flag("pki", o.PKI).Flag("kubeadm-config", o.Config).Flag("endpoint", o.Endpoint).Flag("network", o.Network).
		List("assert-destroyed", o.Destroyed).List("ignore-preflight-errors", o.IgnorePreflight).When(o.AllowCorrupt, soundness.AllowFlag).Words()
}

// CheckLater returns an error if the snapshot at path is from an earlier point in time of an archive,
// and machines have joined the control plane since then that the user did not name as destroyed.
func (o *RebuildOptions) CheckLater(ctx context.Context, archives *archivecmd.Access, path string, say func(format string, args ...any)) error {
	lost, err := archives.VisitLatest(ctx, path, func(latest *snapshot.File) error {
		return noderebuild.CheckDestroyed(ctx, latest, o.Destroyed)
	})
	if err != nil && !errors.Is(err, noderebuild.ErrAlive) {
		return hint.Default(fmt.Errorf("find the machines that have joined the control plane since that point in time: %w", err), "%s", hint.Again())
	}
	if err == nil && lost != nil {
		say("warning: the archive only shows the machines up to its last intact state: %v. Machines that have joined since then must not run with their data again either", lost)
	}
	return err
}

// ReadConfig returns the content of the file in --kubeadm-config, or "".
func (o *RebuildOptions) ReadConfig() (string, error) {
	if o.Config == "" {
		return "", nil
	}
	text, err := bounded.ReadFile(o.Config, bounded.File)
	if errors.Is(err, bounded.ErrTooLarge) {
		return "", exitcode.Usage(fmt.Errorf("--kubeadm-config: %w", err))
	}
	return string(text), err
}
