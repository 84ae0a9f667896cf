package keyundo

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// Action is the decision of a plan for a key.
type Action string

// The actions.
const (
	Create  Action = "create"  // the key is missing
	Replace Action = "replace" // it has another value, which the user wants to overwrite
	Differs Action = "differs" // it has another value, and keeps that
	Leased  Action = "leased"  // it is missing or differs, but is not written because it had or has a lease
	Spared  Action = "spared"  // it is missing, but is not written because the chosen deletion has not removed it
	Same    Action = "same"    // it has the value already
)

// Result is the outcome of writing a key.
type Result string

// The results. "" means that the key was not written.
const (
	Restored   Result = "restored"   // it was written and read back
	Changed    Result = "changed"    // another client has written or deleted it since the plan
	TooLarge   Result = "too-large"  // its transaction exceeds etcd's --max-request-bytes
	Unverified Result = "unverified" // it may have been written, but was not read back
)

// LeaseTTL is how long a key stays whose lease has ended. The key may be a lock of a dead owner, which no client would
// release. The time is enough to read the value.
const LeaseTTL = time.Minute

// Item is a key of a plan.
type Item struct {
	*Entry
	Action Action
	Result Result

	mod     int64 // revision of the key's last change in the cluster, as the plan has found it; 0: it is missing
	lease   int64 // of the key in the cluster; 0: none
	written int64 // revision at which it got its value; 0: etcd has not confirmed that
}

// Writes reports whether the plan writes the key, or has tried to.
func (i *Item) Writes() bool { return i.Action == Create || i.Action == Replace }

// Plan contains an item for each key of a state, which must stay open.
type Plan struct {
	Items []*Item
	// Revision is the cluster's revision when the plan was made, or Options.PlannedAt. No later value is replaced.
	Revision int64
	// Lease is the existing lease that a key gets if it was selected alone; 0: none.
	Lease int64
	// NewLease is set if the key's lease has ended, so that it gets a new one for LeaseTTL.
	NewLease bool

	state    *State
	cluster  *etcdclient.KV
	progress Progress
}

// Options specify which values a plan may overwrite.
type Options struct {
	Force     bool  // replace values that differ
	PlannedAt int64 // the Revision of an earlier plan that the user has read; 0: there is none
}

// NewPlan compares a state with the cluster.
func NewPlan(ctx context.Context, cluster *etcdclient.KV, state *State, o Options, progress Progress) (*Plan, error) {
	now, err := cluster.Revision(ctx, state.selected.span().From)
	if err != nil {
		return nil, err
	}
	p := &Plan{Revision: cmp.Or(o.PlannedAt, now), state: state, cluster: cluster, progress: progress}
	for i := range state.Entries {
		p.Items = append(p.Items, &Item{Entry: &state.Entries[i]})
	}

	progress.Start("comparing", sizeOf(p.Items))
	defer progress.Finish()
	err = p.compare(ctx, p.Items, func(i *Item, live *mvccpb.KeyValue, equal bool) {
		progress.Add(i.size())
		i.mod = live.GetModRevision()
		i.lease = live.GetLease()
		switch {
		case equal:
			i.Action = Same
		case state.selected.omits(i.Lease) || state.selected.omits(live.GetLease()):
			i.Action = Leased
		case live == nil && i.spared:
			i.Action = Spared
		case live == nil:
			i.Action = Create
		case o.Force:
			i.Action = Replace
			if i.mod > p.Revision {
				i.Result = Changed
			}
		default:
			i.Action = Differs
		}
	})
	if err != nil {
		return nil, err
	}
	return p, p.findLease(ctx)
}

// findLease sets Lease and NewLease. A key that had a lease, or has one, is never written without one.
func (p *Plan) findLease(ctx context.Context) error {
	if len(p.Items) != 1 || !p.Items[0].Writes() {
		return nil
	}
	item := p.Items[0]
	lease := cmp.Or(item.Lease, item.lease)
	if lease == 0 {
		return nil
	}

	exists, err := p.cluster.HasLease(ctx, lease)
	if exists {
		p.Lease = lease
	}
	p.NewLease = !exists
	return err
}

// compare reads the keys of some items from the cluster. live is nil for a missing key. equal reports whether the key has
// the value of the state.
func (p *Plan) compare(ctx context.Context, items []*Item, visit func(i *Item, live *mvccpb.KeyValue, equal bool)) error {
	keys := make([]etcdclient.Lookup, len(items))
	for n, i := range items {
		keys[n].Key = i.Key
	}

	return p.cluster.Read(ctx, keys, func(n int, live *mvccpb.KeyValue) error {
		equal := live != nil && len(live.Value) == items[n].Size
		if equal {
			value, err := p.state.value(items[n].Entry)
			if err != nil {
				return err
			}
			equal = bytes.Equal(value, live.Value)
		}
		visit(items[n], live, equal)
		return nil
	})
}

// size returns the bytes of the key and its value.
func (i *Item) size() int64 { return int64(len(i.Key) + i.Size) }

func sizeOf(items []*Item) (n int64) {
	for _, i := range items {
		n += i.size()
	}
	return n
}
