package nodefix

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
)

// planHostname gives the machine the name in its kubelet's certificate again, also for the next boot, and restarts the kubelet.
func planHostname(ctx context.Context, n *Node, _ decision.SetHostname) (*Plan, error) {
	name := n.Kubelet.FormerHostname
	if name == "" {
		return nil, errors.New("the host name has not changed")
	}
	kubelet, err := planKubeletRestart(ctx, n, decision.RestartKubelet{})
	if err != nil {
		return nil, err
	}

	rename := func(ctx context.Context, keep string) error {
		if err := rewrite(keep, "/etc/hostname", []byte(name+"\n")); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := n.endRenamedKubelet(); err != nil {
			return err
		}
		if err := executePrivileged(ctx, "hostname", name); err != nil {
			return err
		}
		return kubelet.Do(ctx, keep)
	}
	does := fmt.Sprintf("change the host name from %s back to %s, and %s", n.Hostname, name, kubelet.Does)
	return &Plan{Does: does, State: kubelet.State, Since: kubelet.Since, Effect: kubelet.with("/etc/hostname"), Do: rename}, nil
}

// endRenamedKubelet ends the kubelet before the host name changes. After an interruption, it would otherwise keep the wrong name,
// which no diagnosis shows. A kubelet that runs our pod still has the right name, and the runtime may kill us when it ends.
func (n *Node) endRenamedKubelet() error {
	if disk.InPod() {
		return nil
	}
	return controlplane.TerminateKubelet(n.Kubelet.State.PID)
}
