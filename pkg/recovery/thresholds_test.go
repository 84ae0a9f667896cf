package recovery

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/internal/protocol/follow"
	"github.com/etcd-restore/etcd-restore/internal/protocol/runstate"
)

func TestJobKeepsDying(t *testing.T) {
	t.Parallel()
	for restarts, want := range map[int]bool{maxRestarts - 1: false, maxRestarts: true} {
		d := driver{
			Driver:   &follow.Driver{Status: map[string]*runstate.Status{"cp1": {}}},
			restarts: map[string]int{"cp1": restarts},
		}
		if got := d.needsPerson("cp1"); got != want {
			t.Errorf("after %d restarts: %t", restarts, got)
		}
	}
}
