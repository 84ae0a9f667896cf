package keyundo

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// batchBytes is the size of the keys and values that are in memory at the same time, apart from the last one.
const batchBytes = 2 << 20

// Apply writes the keys, reads them back, and sets the results. Keys that have changed or are too large do not stop it.
// After an error, it still reads back the keys that it has sent.
func (p *Plan) Apply(ctx context.Context) error {
	if p.NewLease {
		lease, err := p.cluster.Grant(ctx, LeaseTTL)
		if err != nil {
			return err
		}
		p.Lease = lease
	}

	err := p.write(ctx, p.where(func(i *Item) bool { return i.Writes() && i.Result != Changed }))
	return cmp.Or(err, p.readBack(ctx, p.where(func(i *Item) bool { return i.Result == Unverified })))
}

func (p *Plan) where(matches func(*Item) bool) []*Item {
	return slices.DeleteFunc(slices.Clone(p.Items), func(i *Item) bool { return !matches(i) })
}

func (p *Plan) write(ctx context.Context, items []*Item) error {
	p.progress.Start("writing", sizeOf(items))
	defer p.progress.Finish()

	for len(items) > 0 {
		n := 0
		var size int64
		for ; n < len(items) && size < batchBytes; n++ {
			size += items[n].size()
		}
		if err := p.writeBatch(ctx, items[:n]); err != nil {
			return err
		}
		p.progress.Add(size)
		items = items[n:]
	}
	return nil
}

// writeBatch writes items in as many transactions as etcd's limits require.
func (p *Plan) writeBatch(ctx context.Context, items []*Item) error {
	puts := make([]etcdclient.Put, len(items))
	for n, i := range items {
		value, err := p.state.value(i.Entry)
		if err != nil {
			return err
		}
		puts[n] = etcdclient.Put{Key: i.Key, Value: value, Lease: p.Lease, IfMod: i.mod}
	}

	for len(items) > 0 {
		n, revision, err := p.cluster.Write(ctx, puts)
		sent := items[:n]
		items, puts = items[n:], puts[n:]
		for _, i := range sent { // etcd can also apply a transaction for which it returns an error, as when it reaches its quota
			i.Result = Unverified
			i.written = revision
		}

		switch {
		case errors.Is(err, etcdclient.ErrTooLarge):
			sent[0].Result = TooLarge
		case err != nil:
			return err
		case revision == 0:
			if err := p.writeUnchanged(ctx, sent); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeUnchanged handles a transaction whose condition has failed: another client has written one of the keys, or an
// attempt whose answer was lost has written all of them. It sends the keys again that are still as the plan has found them.
func (p *Plan) writeUnchanged(ctx context.Context, items []*Item) error {
	var unchanged []*Item
	err := p.compare(ctx, items, func(i *Item, live *mvccpb.KeyValue, equal bool) {
		switch {
		case equal:
			i.written = live.ModRevision
		case live.GetModRevision() == i.mod:
			i.Result = ""
			unchanged = append(unchanged, i)
		default:
			i.Result = Changed
		}
	})
	if err != nil {
		return err
	}
	return p.writeBatch(ctx, unchanged)
}

// readBack sets the results of the keys that were sent. A key is also restored if its owner has updated it since.
func (p *Plan) readBack(ctx context.Context, items []*Item) error {
	p.progress.Start("reading back", sizeOf(items))
	defer p.progress.Finish()

	return p.compare(ctx, items, func(i *Item, live *mvccpb.KeyValue, equal bool) {
		p.progress.Add(i.size())
		updated := live != nil && live.CreateRevision <= i.written && i.written < live.ModRevision
		switch {
		case equal || updated:
			i.Result = Restored
		case i.written == 0 && live.GetModRevision() == i.mod:
			i.Result = ""
		default:
			i.Result = Changed
		}
	})
}
