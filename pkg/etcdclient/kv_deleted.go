package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// ErrNoProgress is returned if a member cannot confirm that a watch has received all events.
var ErrNoProgress = errors.New("cannot confirm that a watch has read the whole history")

const (
	progressInterval = 100 * time.Millisecond // a member sends earlier events at the same interval
	historyTimeout   = 10 * time.Minute       // for a server that never reports the progress
)

// History contains the deletions that etcd has not compacted.
type History struct {
	Compacted int64    // the oldest revision with a known state; 0: nothing was compacted
	Deleted   []Lookup // the keys in the order of their deletions, each with the last revision at which it existed
}

// Deleted returns the history of a span. It watches the span without its values, and needs no role root.
func (k *KV) Deleted(ctx context.Context, s Span) (h History, err error) {
	if status := k.client.status(ctx, k.members[0]); reportsProgressEarly(status.Version) {
		return h, fmt.Errorf("%s: etcd %s %w", k.Endpoint(), status.Version, ErrNoProgress)
	}
	proxied, err := k.Proxied(ctx, s.From)
	if err != nil {
		return h, err
	}
	if proxied {
		return h, fmt.Errorf("%s is a proxy, and %w", k.Endpoint(), ErrNoProgress)
	}

	for {
		compacted, err := k.watchDeletions(ctx, s, &h)
		if err != nil || compacted == 0 {
			return h, err
		}
		h = History{Compacted: compacted}
	}
}

// reportsProgressEarly reports whether a version of etcd may send the progress of a watch before its events. Versions that
// do not show their status to every user are newer.
func reportsProgressEarly(version string) bool {
	v := notation.ParseVersion(version)
	if v == nil || v.Major != 3 {
		return false
	}
	early34 := v.Minor == 4 && v.Patch < 31
	early35 := v.Minor == 5 && v.Patch < 13
	return early34 || early35
}

// watchDeletions adds the deletions after h.Compacted to h. If etcd has compacted some of them, it returns the revision of
// that compaction.
func (k *KV) watchDeletions(ctx context.Context, s Span, h *History) (compacted int64, err error) {
	end, err := k.Revision(ctx, s.From)
	if err != nil || end <= max(1, h.Compacted) {
		return 0, err
	}

	m := k.members[0]
	watching, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), historyTimeout)
	defer cancel()
	events := m.client.Watch(watching, s.From, clientv3.WithRange(s.End), clientv3.WithRev(h.Compacted+1), clientv3.WithFilterPut())
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()

	for {
		select {
		case <-ticker.C:
			if err := k.client.Answers(ctx, m.endpoint); errors.Is(err, ErrUnreachable) { // the watch would wait for the member
				return 0, err
			}
			_ = m.client.RequestProgress(watching) // if the watch has failed, events has the reason

		case r, open := <-events:
			switch {
			case ctx.Err() != nil:
				return 0, ctx.Err()
			case !open:
				return 0, fmt.Errorf("%s %w", m.endpoint, ErrNoProgress)
			case r.CompactRevision > 0:
				return r.CompactRevision, nil
			case r.Err() != nil:
				return 0, m.explainTxn(ctx, r.Err())
			case r.IsProgressNotify() && r.Header.Revision >= end:
				return 0, nil
			}
			for _, e := range r.Events {
				h.Deleted = append(h.Deleted, Lookup{string(e.Kv.Key), e.Kv.ModRevision - 1})
			}
		}
	}
}
