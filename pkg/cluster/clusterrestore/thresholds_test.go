package clusterrestore

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

func TestJobKeepsDying(t *testing.T) {
	t.Parallel()
	for restarts, want := range map[int]bool{maxRestarts - 1: false, maxRestarts: true} {
		d := driver{
			RunDriver: &fleet.RunDriver{Status: map[string]*nodeapi.RunStatus{"cp1": {}}},
			restarts:  map[string]int{"cp1": restarts},
		}
		if got := d.needsPerson("cp1"); got != want {
			t.Errorf("after %d restarts: %t", restarts, got)
		}
	}
}

// The estimate is within a factor of two of the downtimes that test/bench/downtime has measured.
func TestDowntimeEstimate(t *testing.T) {
	t.Parallel()
	for size, measured := range map[int64]float64{5 << 20: 17.8, 2660 << 20: 38} {
		got := new(Request).estimates(&noderestore.Decision{Snapshot: noderestore.Snapshot{Size: size}}).DowntimeSeconds
		if got < measured/2 || got > 2*measured {
			t.Errorf("%d bytes: estimated %.0f s, measured %.0f s", size, got, measured)
		}
	}
}
