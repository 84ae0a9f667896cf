package noderestore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "k8s.io/apimachinery/pkg/runtime"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// reviveNodes lets the kubelets work again. The order matters: a kubelet that starts creates a missing Node without its labels.
func (m *machine) reviveNodes(ctx context.Context) error {
	if err := m.registerNodes(ctx); err != nil {
		return err
	}
	m.dropReleased(ctx)
	return m.WakeKubelet(ctx)
}

// registerNodes recreates the Nodes of machines that have joined the cluster after the snapshot was taken.
// These machines are still running, but their Nodes are not in the snapshot. A kubelet creates its Node
// only when it starts. Without a Node, it would keep running unnoticed until it is restarted. If its Node
// exists again, it continues to report its status.
func (m *machine) registerNodes(ctx context.Context) error {
	known, err := m.listNodes(ctx)
	if err != nil {
		return err
	}
	missing := slices.DeleteFunc(m.joined(ctx, known.has), func(j *joined) bool { return known.has(j.node.Name) })
	if len(missing) == 0 {
		return nil
	}

	if known, err = m.listNodes(ctx); err != nil { // again, because reading the old data may have taken long
		return err
	}

	for _, j := range missing {
		if known.has(j.node.Name) {
			continue
		}
		if known.overlaps(j.node.Spec.PodCIDRs) {
			j.node.Spec.PodCIDR, j.node.Spec.PodCIDRs = "", nil // the controller manager assigns another range
		}

		create := func(client *apiserver.Client, ctx context.Context) error { return j.create(ctx, client) }
		if err := m.AskAPI(ctx, create); err != nil { // each Node has its own time limit
			return err
		}
	}
	return nil
}

// registered describes the existing Nodes.
type registered struct {
	names  map[string]bool
	ranges []netip.Prefix // of the addresses of their pods
}

func (m *machine) listNodes(ctx context.Context) (registered, error) {
	r := registered{names: map[string]bool{}}
	err := m.AskAPI(ctx, func(client *apiserver.Client, _ context.Context) error {
		nodes, err := client.Nodes(ctx) // each page has its own time limit
		for _, n := range nodes {
			r.names[n.Name] = true
			r.ranges = append(r.ranges, parseRanges(n.PodCIDRs)...)
		}
		return err
	})
	return r, err
}

func (r registered) has(name string) bool { return r.names[name] }

// overlaps reports whether an existing Node has an address of these ranges.
func (r registered) overlaps(ranges []string) bool {
	return slices.ContainsFunc(parseRanges(ranges), func(p netip.Prefix) bool { return slices.ContainsFunc(r.ranges, p.Overlaps) })
}

// parseRanges omits invalid ranges.
func parseRanges(texts []string) (ranges []netip.Prefix) {
	for _, text := range texts {
		if p, err := netip.ParsePrefix(text); err == nil {
			ranges = append(ranges, p)
		}
	}
	return ranges
}

// maxLag is the maximum number of revisions that a database can be behind its log, because etcd commits at
// the latest after that many requests. Other Nodes are not taken from old data that is further behind.
const maxLag = 10_000

// isOutdated reports whether old data with this revision lacks changes that other members had.
func (p *Plan) isOutdated(revision int64) bool { return revision+maxLag < p.Decision.Proof.Highest }

// joined contains the objects that the API server had stored for a machine.
type joined struct {
	node    *corev1.Node
	drivers *storagev1.CSINode // its volume drivers; a kubelet writes this object only when it or a driver starts
}

func (j *joined) create(ctx context.Context, client *apiserver.Client) error {
	if err := client.CreateNode(ctx, j.node); err != nil {
		return err
	}
	if j.drivers == nil {
		return nil
	}
	return client.CreateCSINode(ctx, j.drivers)
}

// joined returns the objects of this machine. If the revision of its old data is close to the highest known
// one, joined also returns the objects of all other machines. Older data may contain machines that no
// longer exist. It may omit machines whose Node exists, so that it only has to read the changes after the
// snapshot if no machine has joined.
func (m *machine) joined(ctx context.Context, exists func(name string) bool) []*joined {
	own := m.nodeName()
	found := map[string]*joined{}
	if kubelet, err := (kubeadm.Node{}).Kubelet(); err == nil || m.Part.Static() { // otherwise this machine has no kubelet, and so no Node
		found[own] = &joined{node: controlPlaneNode(own, cmp.Or(kubelet.RuntimeEndpoint, nodesetup.DefaultRuntimeEndpoint))}
	}

	_ = m.readReplaced(ctx, func(view *keyspace.View) error { // the data may be damaged, which may be the reason for the restore
		newest, err := view.Resolve(0)
		if err != nil {
			return err
		}

		below := strings.TrimSuffix(m.Prefix, "/")
		afterSnapshot := true
		return view.History(ctx, 0, nil, func(c keyspace.Change) error {
			if afterSnapshot && c.Rev.Main <= m.plan.Decision.Proof.Snapshot {
				afterSnapshot = false
				missing := slices.ContainsFunc(slices.Collect(maps.Keys(found)), func(name string) bool { return !exists(name) })
				if !missing && m.snapshotHas(ctx, c) {
					return errSameHistory
				}
			}

			resource, name := path.Split(strings.TrimPrefix(string(c.Key), below))
			aboutNode := resource == "/minions/" || resource == "/csinodes/"
			outdated := name != own && m.plan.isOutdated(newest)
			if !aboutNode || !c.Live || outdated || exists(name) {
				return nil
			}

			if found[name] == nil {
				found[name] = &joined{}
			}
			node := &corev1.Node{}
			drivers := &storagev1.CSINode{}
			switch {
			case resource == "/minions/" && decode(c, node):
				found[name].node = recreated(node)
			case resource == "/csinodes/" && decode(c, drivers):
				found[name].drivers = drivers
			}
			return nil
		})
	})

	var all []*joined
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if found[name].node != nil {
			all = append(all, found[name])
		}
	}
	return all
}

// errSameHistory ends the reading of the old data, because the snapshot has all earlier changes.
var errSameHistory = errors.New("the snapshot has the same history")

// snapshotHas reports whether the snapshot has the same change at the same revision. Then both have the same
// history up to that revision. It returns false if the snapshot cannot be read.
func (m *machine) snapshotHas(ctx context.Context, c keyspace.Change) (same bool) {
	_ = readKeyspace(ctx, m.plan.Decision.Snapshot.Path, func(view *keyspace.View) error {
		_, err := view.Read(c.Rev, func(kv schema.KeyValue) error {
			same = len(c.Value) > 0 && bytes.Equal(kv.Key, c.Key) && bytes.Equal(kv.Value, c.Value)
			return nil
		})
		return err
	})
	return same
}

// nodeName returns the name of this machine's Node. If the kubelet's files do not show it, it is assumed to be the name of
// the etcd member, as with kubeadm's defaults.
func (m *machine) nodeName() string {
	if name := (kubeadm.Node{}).Setup().Kubelet.Node; name != "" {
		return name
	}
	if m.Part.Service() == "" {
		return strings.ToLower(m.Part.Member)
	}
	name, _ := os.Hostname() // the kubelet also uses the host name
	return strings.ToLower(name)
}

// decode decodes an object. It returns false if the object is encrypted.
func decode(c keyspace.Change, into any) bool {
	object, err := (kubeobject.Decoder{}).Object(string(c.Key), c.Value, c.Rev.Main)
	return err == nil && kube.DefaultUnstructuredConverter.FromUnstructured(object.Object, into) == nil
}

// readReplaced calls read with the old data.
func (m *machine) readReplaced(ctx context.Context, read func(*keyspace.View) error) error {
	old, err := OldDataOf(m.Run)
	if err != nil {
		return err
	}
	return readKeyspace(ctx, datadir.DBPath(old.dir), read)
}

// readKeyspace calls read with the keys of a database file.
func readKeyspace(ctx context.Context, file string, read func(*keyspace.View) error) error {
	f, err := snapshot.OpenContext(ctx, file)
	if err != nil {
		return err
	}
	defer f.Close()
	view, err := f.Keyspace()
	if err != nil {
		return err
	}
	return read(view)
}

// recreated returns a Node with its previous settings: its pods keep running with their addresses, and
// manual changes are preserved. The API server assigns a new UID. The owner references are omitted, because
// Kubernetes deletes objects whose owner is not in the snapshot.
func recreated(was *corev1.Node) *corev1.Node {
	n := was.DeepCopy()
	n.ObjectMeta = metav1.ObjectMeta{
		Name: was.Name, Labels: was.Labels, Annotations: was.Annotations, Finalizers: was.Finalizers, ManagedFields: was.ManagedFields,
	}
	n.Spec.Taints = slices.DeleteFunc(n.Spec.Taints, func(t corev1.Taint) bool { return slices.Contains(conditionTaints(), t.Key) })
	return n
}

// conditionTaints returns the taints that the controller manager derives from the state of a Node.
func conditionTaints() []string {
	return []string{
		corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable, corev1.TaintNodeUnschedulable, corev1.TaintNodeMemoryPressure,
		corev1.TaintNodeDiskPressure, corev1.TaintNodePIDPressure, corev1.TaintNodeNetworkUnavailable,
	}
}

// controlPlaneRole is the label and the taint of a control-plane Node.
const controlPlaneRole = "node-role.kubernetes.io/control-plane"

// controlPlaneNode returns a Node like the kubelet and kubeadm create it for this machine. socket is the
// endpoint of the container runtime.
func controlPlaneNode(name, socket string) *corev1.Node {
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{
			corev1.LabelHostname: name, corev1.LabelOSStable: runtime.GOOS, corev1.LabelArchStable: runtime.GOARCH,
			"beta.kubernetes.io/os": runtime.GOOS, "beta.kubernetes.io/arch": runtime.GOARCH,
			controlPlaneRole: "", corev1.LabelNodeExcludeBalancers: "",
		}, Annotations: map[string]string{
			"kubeadm.alpha.kubernetes.io/cri-socket":                 socket, // required by kubeadm upgrade up to 1.33
			"volumes.kubernetes.io/controller-managed-attach-detach": "true", // without it, pods wait for their volumes forever
		}},
		Spec: corev1.NodeSpec{Taints: []corev1.Taint{{Key: controlPlaneRole, Effect: corev1.TaintEffectNoSchedule}}},
	}
}
