package noderun

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubelettest"
)

// etcd runs in another pod afterwards, whether or not the kubelet replaces a removed one.
func TestRestartEtcd(t *testing.T) {
	t.Parallel()
	for _, replaces := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t)
			kit.Must(t, m.Keep(t.Context()), m.Old.TakeOut(m.Part.Pods()...), m.Edit())
			kubelet := kubelettest.New(*m.Old)
			kubelet.Boot(t)
			edited := kubelet.Node
			edited.Parked = m.New.Parked
			m.Old, m.New = &kubelet.Node, &edited
			kit.Must(t, m.NewEtcd().Start(t.Context()))

			etcd := m.Part.Pod(controlplane.Etcd)
			before, err := m.Old.Alive(t.Context(), etcd)
			kit.Must(t, err)
			if replaces {
				time.AfterFunc(time.Second, func() { kubelet.Set(func() { kubelet.StartPod(before[0].UID, controlplane.Etcd) }) })
			}

			begun := time.Now()
			kit.Must(t, m.RestartEtcd(t.Context()))

			if took := time.Since(begun); (took < recreateTimeout) != replaces {
				t.Errorf("replaces: %t; it took %s", replaces, took)
			}
			after, err := m.Old.Alive(t.Context(), etcd)
			kit.Must(t, err)
			if !slices.ContainsFunc(after, hasRunningContainer) || after[0].ID == before[0].ID {
				t.Errorf("replaces: %t; before: %v, after: %v", replaces, before, after)
			}
		})
	}
}
