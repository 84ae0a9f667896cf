package undo

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// noteAltered records the fields in which the API server's object differs from the wanted one.
func (i *Item) noteAltered(actual *unstructured.Unstructured) {
	i.Altered = kubediff.Fields(kubeobject.Written(actual), i.want, false)
}

// readBack compares the restored and the unchanged objects with the cluster, because admission, the schemas of CRDs
// and other clients may have changed them.
func (p *Plan) readBack(ctx context.Context) error {
	items := only(p.Items, func(i *Item) bool {
		unchanged := i.Action == Same && i.object != nil
		return i.Done || unchanged
	})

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
			i.checkResult(live, p.cluster.KubectlFlags)
		}
		return nil
	})
}

// checkResult records how the live object differs from the planned one. It fails a claim that lacks its old volume.
func (i *Item) checkResult(live *unstructured.Unstructured, kubectlFlags string) {
	if i.Done && live.GetUID() != i.is {
		i.note(string(errRecreated))
	}
	if i.packed != nil && !i.Done && live.GetResourceVersion() == i.mod {
		return
	}

	defer i.unpack()()
	if i.Done && i.Action == Create && i.isA(contentResource) { // the snapshot controller binds it
		i.acceptBinding(live)
		i.want = nil
	}

	if i.want == nil && !i.untouched { // an untouched object may be stored without newer defaults
		i.want = kubeobject.Written(i.object)
	}
	if i.want != nil {
		i.noteAltered(live)
	}

	if i.status.restores {
		if fields := statusDiffers(i.object, live); len(fields) > 0 {
			i.note("its controller or its schema has changed " + shortList(fields, 100))
		}
	}

	if i.change == nil {
		i.noteAssigned(live, kubectlFlags)
		i.checkBound(live)
	}
	if i.Done && i.lacksOwner(live) {
		i.note("another client has removed an owner from its ownerReferences")
	}
}
