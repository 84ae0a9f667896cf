package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodeSwitch returns the command "node switch", which recover uses.
func NewCmdNodeSwitch(o *NodeOptions) *cobra.Command {
	actions := map[string]func(context.Context, *node.Facts) error{nodeapi.SwitchStopEtcd: stopEtcd, nodeapi.SwitchStartKubelet: startKubelet}
	return &cobra.Command{
		Use:    "switch stop-etcd|start-kubelet",
		Hidden: true,
		Short:  "Stop an unhealthy etcd, or start the kubelet",
		Long:   `For a static pod, stop-etcd also stops the kubelet.`,
		Args:   command.Between(1, 1, "stop-etcd or start-kubelet"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if actions[args[0]] == nil || o.RootFS != "" {
				return command.UsageError(cmd, errors.New("give stop-etcd or start-kubelet, and no --rootfs"))
			}
			facts, err := o.look(cmd.Context())
			if err != nil {
				return err
			}
			return actions[args[0]](cmd.Context(), facts)
		},
	}
}

// stopGrace is short, because an etcd that waits for a quorum may ignore SIGTERM.
const stopGrace = 3 * time.Second

func stopEtcd(ctx context.Context, f *node.Facts) error {
	if topology.Serves(f.Live) {
		return hint.New(fmt.Errorf("%w: etcd serves", noderun.ErrChanged), "see %s", hint.OnNode("status"))
	}

	by := f.Etcd.Runner()
	if by.ByKubelet() && disk.InPod() {
		return hint.New(errors.New("a helper pod cannot stop etcd, because its connection needs the kubelet"), "connect to the nodes over ssh: --ssh root@HOST")
	}

	stop := cmp.Or(by.Command(nodesetup.Stop), nodesetup.StopKubelet)
	if out, err := exec.CommandContext(ctx, "sh", "-c", stop).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", stop, err, out)
	}
	if !by.ByKubelet() {
		return nil
	}

	runtime, err := cri.Dial(f.Runtime.Endpoint)
	if err != nil {
		return err
	}
	defer runtime.Close()

	pods, err := runtime.Pods(ctx, cri.Filter{Static: true})
	for _, p := range slices.DeleteFunc(pods, func(p cri.Pod) bool { return f.Manifests.Folder == nil || !f.Manifests.Folder.Has(f.Etcd.File, p.Name) }) {
		err = errors.Join(err, runtime.Stop(ctx, p, stopGrace))
	}
	return err
}

func startKubelet(ctx context.Context, f *node.Facts) error {
	if f.Kubelet.Err == nil {
		return nil
	}
	return controlplane.RestartKubelet(ctx, f.Kubelet.Config.Healthz)
}
