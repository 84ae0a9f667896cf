package noderun

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

// WakeKubelet restarts the kubelet after the API server is ready, so that it starts new pods at once. Otherwise it pauses for
// up to two minutes after an outage. The restart only saves time, so any doubt about it leaves the kubelet alone.
func (m *Machine) WakeKubelet(ctx context.Context) error {
	if m.Server == "" || !m.Part.Static() {
		return nil
	}

	kubelet, found := service.FindDaemon("/proc", "kubelet")
	if !found || !startsAsBefore("", kubelet, m.host.Setup().Kubelet.Files) {
		return nil
	}

	k, certificate := node.LookKubelet(ctx, node.Config{})
	invalid := certificate.Err != nil || certificate.Bad != nil
	if invalid || k.Err != nil || k.State.Healthy != nil || k.FormerHostname != "" {
		return nil
	}

	return m.Old.RestartKubelet(ctx)
}

// startsAsBefore reports whether this process can restart a kubelet, and finds no reason why the new one would differ. root is ""
// for this machine. settings are the files with its flags and its configuration.
func startsAsBefore(root string, kubelet service.Daemon, settings []string) bool {
	same := func(a, b string) bool {
		first, errA := os.Stat(a)
		second, errB := os.Stat(b)
		return errA == nil && errB == nil && os.SameFile(first, second)
	}

	if !same(root+"/proc/self/ns/mnt", root+"/proc/1/ns/mnt") { // in a pod, the workstation is connected through the kubelet
		return false
	}

	running := fmt.Sprintf("%s/proc/%d/exe", root, kubelet.PID)
	if installed, err := os.Readlink(running); err != nil || !same(running, installed) {
		return false
	}

	if swaps, _ := bounded.ReadFile(root+"/proc/swaps", bounded.File); bytes.Count(swaps, []byte("\n")) > 1 { // by default, no kubelet starts with swap
		return false
	}

	return !slices.ContainsFunc(settings, func(file string) bool {
		info, err := os.Stat(root + file)
		return err == nil && info.ModTime().After(kubelet.Started)
	})
}
