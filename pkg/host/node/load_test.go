package node

import (
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

func TestLoadOfEtcd(t *testing.T) {
	t.Parallel()
	for _, v := range etcdtest.Servers() {
		t.Run(string(v), func(t *testing.T) {
			t.Parallel()
			n := nodetest.New(t)
			c := etcdtest.New(t, etcdtest.Config{Version: v, TLS: n.TLS(t)})
			n.Host(t, c, c.Members[0])
			c.Start(t)
			l := newInspector(Config{Root: n.Node, CheckData: true, Timeout: time.Minute})
			l.readStarts(t.Context())
			if got := l.load(t.Context()); got.Sync <= 0 {
				t.Errorf("%+v", got)
			}
		})
	}
}

func TestLoadBetweenReadings(t *testing.T) {
	t.Parallel()
	reading := func(leader, pending, applied, seconds float64) metrics {
		return metrics{
			"etcd_server_has_leader": leader, "etcd_server_proposals_pending": pending, appliedMetric: applied,
			"etcd_disk_wal_fsync_duration_seconds_sum": seconds, "etcd_disk_wal_fsync_duration_seconds_count": applied,
		}
	}
	for want, later := range map[load]metrics{
		{Sync: time.Second / 2, Waiting: 5}:                 reading(1, 9, 1002, 2),
		{Sync: time.Millisecond, Waiting: 5, Stalled: true}: reading(1, 9, 1000, 1),
		{Sync: time.Millisecond}:                            reading(0, 9, 1000, 1),
	} {
		if got := later.since(reading(1, 5, 1000, 1)); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}
