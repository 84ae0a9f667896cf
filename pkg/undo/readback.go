package undo

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
)

// noteAltered records the fields in which the API server's object differs from the wanted one.
func (i *Item) noteAltered(actual *unstructured.Unstructured) {
	i.Altered = kubediff.Fields(kubeobject.Written(actual), i.want, false)
}

// readBack compares the objects that should be as they were with the cluster. Admission and the schemas of CRDs change
// what is written, and other clients act on it.
func (p *Plan) readBack(ctx context.Context) error {
	items := only(p.Items, func(i *Item) bool { return i.Done || i.Action == Same && i.want != nil })
	if err := p.cluster.awaitVolumes(ctx, items); err != nil {
		return err
	}
	return p.cluster.read(ctx, items, nil, func(i *Item, live *unstructured.Unstructured, err error) error {
		switch {
		case err != nil:
			i.fail("its state is unknown, because it cannot be read back: " + reason(err))
		case live == nil || live.GetDeletionTimestamp() != nil:
			i.Ending = live != nil
			i.fail("another client or the garbage collector has deleted it in the meantime")
		default:
			if i.Done && live.GetUID() != i.is {
				i.note(string(errRecreated))
			}
			i.noteAltered(live)
			if i.change == nil {
				i.noteAssigned(live)
				i.checkBound(live)
			}
			if i.Done && i.lacksOwner(live) {
				i.note("another client has removed an owner from its ownerReferences")
			}
		}
		return nil
	})
}
