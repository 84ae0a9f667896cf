package noderebuild

import (
	"context"
	"maps"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// controlPlaneRole is the key of the label and of the taint that kubeadm gives a control-plane node.
const controlPlaneRole = "node-role.kubernetes.io/control-plane"

// recordNode records the taint and the runtime of an object, if it is a readable control-plane Node.
func (p *Plan) recordNode(c keyspace.Change) {
	key := string(c.Key)
	if path.Base(path.Dir(key)) != "minions" {
		return
	}

	node, err := kubeobject.Decoder{}.Object(key, c.Value, c.Rev.Main)
	if err != nil || node.GetKind() != "Node" {
		return
	}
	if _, is := node.GetLabels()[controlPlaneRole]; !is {
		return
	}

	p.sockets = append(p.sockets, node.GetAnnotations()[socketAnnotation])
	if p.Tainted == nil {
		p.Tainted = map[string]bool{}
	}
	taints, _, _ := unstructured.NestedSlice(node.Object, "spec", "taints")
	p.Tainted[node.GetName()] = slices.ContainsFunc(taints, func(t any) bool {
		taint, _ := t.(map[string]any)
		return taint["key"] == controlPlaneRole && taint["effect"] == string(corev1.TaintEffectNoSchedule)
	})
}

// keepsTaint reports whether this machine keeps kubeadm's taint. A machine with a new name only loses it if no old
// control-plane node had it.
func (p *Plan) keepsTaint() bool {
	if tainted, known := p.Tainted[p.Member]; known {
		return tainted
	}
	return len(p.Tainted) == 0 || slices.Contains(slices.Collect(maps.Values(p.Tainted)), true)
}

// untaintBefore returns a step that removes kubeadm's taint, unless the machine keeps it, and then calls next.
func (m *machine) untaintBefore(next func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if m.plan.keepsTaint() {
			return next(ctx)
		}
		err := m.AskAPI(ctx, func(client *apiserver.Client, ctx context.Context) error {
			return client.RemoveTaint(ctx, m.plan.Member, corev1.Taint{Key: controlPlaneRole, Effect: corev1.TaintEffectNoSchedule})
		})
		if err != nil {
			return err
		}
		return next(ctx)
	}
}
