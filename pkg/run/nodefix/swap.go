package nodefix

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

const (
	fstab = "/etc/fstab"
	// swapTarget also activates the swap that fstab does not list, such as zram and the partitions that systemd discovers.
	swapTarget = "swap.target"
)

// planSwap turns swap off, also for the next boot, and restarts the kubelet. By default, the kubelet does not start with swap.
func planSwap(ctx context.Context, n *Node, _ decision.DisableSwap) (*Plan, error) {
	kubelet, err := planKubeletRestart(ctx, n, decision.RestartKubelet{})
	if err != nil {
		return nil, err
	}
	devices, err := swapDevices()
	if err != nil {
		return nil, err
	}
	if len(devices) == 0 {
		return n.onlyRestart(kubelet), nil
	}
	before, err := bounded.ReadFile(fstab, bounded.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	after, lines := withoutSwap(before)
	p := &Plan{State: kubelet.State, Since: kubelet.Since, Effect: kubelet.with(swapTarget)}
	p.Does = fmt.Sprintf("turn off the swap in %s, also for the next boot, and %s", strings.Join(devices, ", "), kubelet.Does)
	if len(lines) > 0 {
		p.Effect = p.with(fstab)
	}
	for _, line := range lines {
		p.Lines = append(p.Lines, fstab+": "+line)
	}
	p.Lines = append(p.Lines, "systemctl mask "+swapTarget)

	p.Do = func(ctx context.Context, keep string) error {
		if len(lines) > 0 { // the boot comes first, because the diagnosis no longer finds this action once the swap is off
			if err := rewrite(keep, fstab, after); err != nil {
				return err
			}
		}
		if err := execute(ctx, "systemctl", "mask", swapTarget); err != nil {
			return err
		}
		if err := executePrivileged(ctx, "swapoff", devices...); err != nil {
			return err
		}
		return kubelet.Do(ctx, keep)
	}
	return p, nil
}

// swapDevices returns the devices and files in use for swap. It returns an error if their pages may not fit into the memory.
func swapDevices() (devices []string, err error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return nil, err
	}
	swaps, err := proc.Swaps()
	if err != nil {
		return nil, err
	}
	memory, err := proc.Meminfo()
	if err != nil {
		return nil, err
	}

	used := 0 // KiB
	for _, s := range swaps {
		devices = append(devices, strings.ReplaceAll(s.Filename, `\040`, " "))
		used += s.Used
	}
	if memory.MemAvailable == nil || uint64(max(0, used)) > *memory.MemAvailable/2 {
		return nil, fmt.Errorf("%d MiB are swapped out, and may not fit into the memory", used>>10)
	}
	return devices, nil
}

// withoutSwap returns the text of an fstab in which the entries for swap are comments, and these entries.
func withoutSwap(text []byte) (changed []byte, entries []string) {
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 2 && fields[2] == "swap" && !strings.HasPrefix(fields[0], "#") {
			line = "# " + line
			entries = append(entries, strings.Join(strings.Fields(line), " "))
		}
		changed = append(changed, line...)
	}
	return changed, entries
}
