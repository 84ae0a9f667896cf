package noderun

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

func TestStartsAsBefore(t *testing.T) {
	const node = `mkdir -p proc/1/ns proc/7 var/lib/kubelet; touch proc/1/ns/mnt kubelet; ln -s 1 proc/self; ln -s "$PWD/kubelet" proc/7/exe
		echo Filename >proc/swaps; touch -t 202001010000 var/lib/kubelet/config.yaml; `
	for change, want := range map[string]bool{
		"": true,
		"rm proc/self; mkdir -p proc/self/ns; touch proc/self/ns/mnt": false,
		"rm kubelet":                        false,
		"echo /swap.img >>proc/swaps":       false,
		"touch var/lib/kubelet/config.yaml": false,
	} {
		prepare := exec.CommandContext(t.Context(), "sh", "-ec", node+change)
		prepare.Dir, prepare.Stderr = t.TempDir(), os.Stderr
		if err := prepare.Run(); err != nil {
			t.Fatal(err)
		}
		if got := startsAsBefore(prepare.Dir, service.Daemon{PID: 7, Started: time.Now().Add(-time.Hour)}, nodesetup.Default().Kubelet.Files); got != want {
			t.Errorf("after %q: got %t", change, got)
		}
	}
}
