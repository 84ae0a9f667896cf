package node

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// load contains what the metrics of the node's etcd show about its speed. It is empty if they cannot be read.
type load struct {
	Sync    time.Duration // mean duration of a sync of the log: since etcd has started, or in loadWindow if that is higher
	Waiting int64         // writes that were proposed or committed, and are not applied yet
	Stalled bool          // writes were waiting throughout loadWindow, and none was applied
}

// loadWindow is how long an etcd is observed if writes are waiting. Its totals would hide a disk that has just become slow.
const loadWindow = time.Second

// load reads the metrics, which etcd also serves while it is too slow for other requests.
func (l *inspector) load(ctx context.Context) load {
	if !l.cfg.CheckData || l.facts.usesOtherHosts() {
		return load{}
	}
	cfg, err := l.facts.EtcdClient(l.node)
	if err != nil {
		return load{}
	}

	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return load{}
	}
	defer client.Close()

	first, err := client.Metrics(ctx, cfg.Endpoints[0])
	if err != nil {
		return load{}
	}

	if metrics(first).waiting() > 0 {
		task.Wait(ctx, loadWindow)
		if second, err := client.Metrics(ctx, cfg.Endpoints[0]); err == nil {
			return metrics(second).since(first)
		}
	}
	return load{Sync: metrics(first).meanSync(nil)}
}

// metrics contains the metrics of etcd by name.
type metrics map[string]float64

const appliedMetric = "etcd_server_proposals_applied_total"

// since returns the load between an earlier reading and m.
func (m metrics) since(earlier metrics) load {
	waiting := min(earlier.waiting(), m.waiting())
	return load{Sync: max(m.meanSync(nil), m.meanSync(earlier)), Waiting: waiting, Stalled: waiting > 0 && m[appliedMetric] == earlier[appliedMetric]}
}

// waiting returns the number of waiting writes. It is 0 without a leader, because the cause is not the load then.
func (m metrics) waiting() int64 {
	if m["etcd_server_has_leader"] == 0 {
		return 0
	}
	return int64(max(m["etcd_server_proposals_pending"], m["etcd_server_proposals_committed_total"]-m[appliedMetric]))
}

// meanSync returns the mean duration of the syncs after an earlier reading. nil stands for the start of etcd.
func (m metrics) meanSync(earlier metrics) time.Duration {
	const sum, count = "etcd_disk_wal_fsync_duration_seconds_sum", "etcd_disk_wal_fsync_duration_seconds_count"
	if m[count] <= earlier[count] {
		return 0
	}
	return time.Duration((m[sum] - earlier[sum]) / (m[count] - earlier[count]) * float64(time.Second))
}
