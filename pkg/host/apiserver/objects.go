package apiserver

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
)

// Lease shows that its holder is running, because the holder renews it regularly.
type Lease struct {
	Name    string    `json:"name"`
	Holder  string    `json:"holder"`
	Renewed time.Time `json:"renewed"` // by the clock of the holder
}

// Leader returns the lease of an election.
func (c *Client) Leader(ctx context.Context, e nodesetup.Election) (Lease, error) {
	request, cancel := c.short(ctx)
	defer cancel()
	lease, err := c.kube.CoordinationV1().Leases(e.Namespace).Get(request, e.Lease, metav1.GetOptions{})
	if err != nil {
		return Lease{}, c.explain(ctx, "lease of "+e.Component, err)
	}
	return leaseOf(lease), nil
}

// ReplaceLeader lets a new controller act immediately if the old one no longer exists. It removes the lease of an
// election, unless it has been renewed since the given time.
func (c *Client) ReplaceLeader(ctx context.Context, e nodesetup.Election, since time.Time) error {
	if e.Disabled {
		return nil
	}

	request, cancel := c.short(ctx)
	defer cancel()

	leases := c.kube.CoordinationV1().Leases(e.Namespace)
	lease, err := leases.Get(request, e.Lease, metav1.GetOptions{})
	if err == nil && leaseOf(lease).Renewed.Before(since) {
		err = leases.Delete(request, e.Lease, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{ResourceVersion: &lease.ResourceVersion}})
	}
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) { // another controller holds it by now
		return nil
	}
	return c.explain(ctx, "lease of "+e.Component, err)
}

// NodeLeases returns the leases of the kubelets, which have the names of their nodes.
func (c *Client) NodeLeases(ctx context.Context) (leases []Lease, err error) {
	list := c.kube.CoordinationV1().Leases(corev1.NamespaceNodeLease).List
	err = kubeapi.Pages(ctx, c.opts.RequestTimeout, metav1.ListOptions{}, list, func(page *coordinationv1.LeaseList) error {
		for i := range page.Items {
			leases = append(leases, leaseOf(&page.Items[i]))
		}
		return nil
	})
	if err != nil {
		return nil, c.explain(ctx, "leases of the kubelets", err)
	}
	return leases, nil
}

func leaseOf(l *coordinationv1.Lease) Lease {
	lease := Lease{Name: l.Name}
	if h := l.Spec.HolderIdentity; h != nil {
		lease.Holder = *h
	}
	if t := l.Spec.RenewTime; t != nil {
		lease.Renewed = t.UTC()
	}
	return lease
}

// Node is the state of a node in the cluster.
type Node struct {
	Name         string `json:"name"`
	ControlPlane bool   `json:"controlPlane"`
	Ready        bool   `json:"ready"`
	Message      string `json:"message,omitempty"` // why the node is not ready

	Since time.Time `json:"since,omitzero"` // since when the node is not ready, if that is known

	PodCIDRs []string  `json:"-"` // address ranges of its pods
	Created  time.Time `json:"-"`
}

const controlPlaneLabel = "node-role.kubernetes.io/control-plane"

// Nodes returns all nodes of the cluster.
func (c *Client) Nodes(ctx context.Context) ([]Node, error) {
	return c.nodes(ctx, metav1.ListOptions{})
}

// ControlPlaneNodes returns the nodes with the label of the control plane.
func (c *Client) ControlPlaneNodes(ctx context.Context) ([]Node, error) {
	return c.nodes(ctx, metav1.ListOptions{LabelSelector: controlPlaneLabel})
}

// Node returns the node with a name, or nil if there is none.
func (c *Client) Node(ctx context.Context, name string) (*Node, error) {
	nodes, err := c.nodes(ctx, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("metadata.name", name).String()})
	if at := slices.IndexFunc(nodes, func(n Node) bool { return n.Name == name }); at >= 0 {
		return &nodes[at], nil
	}
	return nil, err
}

func (c *Client) nodes(ctx context.Context, selected metav1.ListOptions) (nodes []Node, err error) {
	err = kubeapi.Pages(ctx, c.opts.RequestTimeout, selected, c.kube.CoreV1().Nodes().List, func(page *corev1.NodeList) error {
		for i := range page.Items {
			nodes = append(nodes, nodeOf(&page.Items[i]))
		}
		return nil
	})
	if err != nil {
		return nil, c.explain(ctx, "nodes", err)
	}
	return nodes, nil
}

func nodeOf(n *corev1.Node) Node {
	_, controlPlane := n.Labels[controlPlaneLabel]
	node := Node{Name: n.Name, ControlPlane: controlPlane, Ready: kubeapi.IsNodeReady(n), PodCIDRs: n.Spec.PodCIDRs, Created: n.CreationTimestamp.Time}
	if node.Ready {
		return node
	}
	node.Message = "it has no Ready condition"
	for _, condition := range n.Status.Conditions {
		if condition.Type == corev1.NodeReady {
			node.Message = condition.Message
			node.Since = condition.LastTransitionTime.UTC()
		}
	}
	return node
}

// CreateNode creates a node, unless it already exists.
func (c *Client) CreateNode(ctx context.Context, node *corev1.Node) error {
	request, cancel := c.short(ctx)
	defer cancel()

	nodes := c.kube.CoreV1().Nodes()
	made, err := nodes.Create(request, node, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	if err != nil {
		return c.explain(ctx, "create node "+node.Name, err)
	}
	if len(node.ManagedFields) == 0 {
		return nil
	}

	// The API server makes the client that creates an object the manager of all its fields, and ignores the
	// managed fields in the request. The original managers would then get conflicts about their own fields.
	owners, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": made.ResourceVersion, "managedFields": node.ManagedFields}})
	if err != nil {
		return err
	}
	_, err = nodes.Patch(request, node.Name, types.MergePatchType, owners, metav1.PatchOptions{})
	if apierrors.IsConflict(err) { // the kubelet has changed it in the meantime
		return nil
	}
	return c.explain(ctx, "managed fields of node "+node.Name, err)
}

// RemoveNode deletes a node whose machine no longer exists.
func (c *Client) RemoveNode(ctx context.Context, name string) error {
	request, cancel := c.short(ctx)
	defer cancel()
	err := c.kube.CoreV1().Nodes().Delete(request, name, metav1.DeleteOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return c.explain(ctx, "remove node "+name, err)
}

// CreateCSINode stores which volume drivers a node has, unless this is already stored. Like the kubelet's
// own CSINode, it is deleted together with its node.
func (c *Client) CreateCSINode(ctx context.Context, drivers *storagev1.CSINode) error {
	request, cancel := c.short(ctx)
	defer cancel()
	node, err := c.kube.CoreV1().Nodes().Get(request, drivers.Name, metav1.GetOptions{})
	if err != nil {
		return c.explain(ctx, "node "+drivers.Name, err)
	}

	_, err = c.kube.StorageV1().CSINodes().Create(request, &storagev1.CSINode{
		ObjectMeta: metav1.ObjectMeta{
			Name: node.Name, Labels: drivers.Labels, Annotations: drivers.Annotations,
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: node.Name, UID: node.UID}},
		},
		Spec: drivers.Spec,
	}, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return c.explain(ctx, "create csinode "+node.Name, err)
}

// Pod is a pod that was found by its labels.
type Pod struct {
	Namespace string    `json:"namespace"`
	Name      string    `json:"name"`
	Node      string    `json:"node"`
	Phase     string    `json:"phase"`
	Created   time.Time `json:"created"`
	Deleted   time.Time `json:"deleted,omitzero"` // end of the grace period; zero if the pod is not being deleted
	Mirror    bool      `json:"mirror,omitempty"` // it only shows a static pod, and the kubelet deletes it after the manifest
}

// Ended reports whether the pod has finished.
func (p Pod) Ended() bool {
	return p.Phase == string(corev1.PodSucceeded) || p.Phase == string(corev1.PodFailed)
}

// SystemPods returns the pods in kube-system that match a label selector.
func (c *Client) SystemPods(ctx context.Context, selector string) ([]Pod, error) {
	return c.pods(ctx, metav1.NamespaceSystem, selector)
}

func (c *Client) pods(ctx context.Context, namespace, selector string) (pods []Pod, err error) {
	err = kubeapi.Pages(ctx, c.opts.RequestTimeout, metav1.ListOptions{LabelSelector: selector}, c.kube.CoreV1().Pods(namespace).List, func(page *corev1.PodList) error {
		for _, p := range page.Items {
			pod := Pod{Namespace: p.Namespace, Name: p.Name, Node: p.Spec.NodeName, Phase: string(p.Status.Phase), Created: p.CreationTimestamp.UTC()}
			if p.DeletionTimestamp != nil {
				pod.Deleted = p.DeletionTimestamp.UTC()
			}
			_, pod.Mirror = p.Annotations[corev1.MirrorPodAnnotationKey]
			pods = append(pods, pod)
		}
		return nil
	})
	if err != nil {
		return nil, c.explain(ctx, "pods", err)
	}
	return pods, nil
}

// Helpers selects the pods through which this program works on nodes from another machine.
const Helpers = "app.kubernetes.io/name=etcd-restore,app.kubernetes.io/component=helper"

// agents selects the mirror pods of the jobs of this program.
const agents = "app.kubernetes.io/name=etcd-restore,app.kubernetes.io/component=agent"

// RemoveHelpers deletes the helper pods and the mirror pods of jobs that were created before the given time.
// It keeps the pods whose names are in inUse, unless they have ended or are
// being deleted.
func (c *Client) RemoveHelpers(ctx context.Context, before time.Time, inUse map[string]bool) error {
	var errs []error
	for _, selector := range []string{Helpers, agents} {
		pods, err := c.SystemPods(ctx, selector)
		errs = append(errs, err)
		for _, p := range pods {
			used := inUse[p.Name] && !p.Ended() && p.Deleted.IsZero()
			if p.Created.Before(before) && !used {
				errs = append(errs, c.removePod(ctx, p))
			}
		}
	}
	return errors.Join(errs...)
}

// removePod deletes a pod without waiting for its kubelet.
func (c *Client) removePod(ctx context.Context, p Pod) error {
	request, cancel := c.short(ctx)
	defer cancel()
	err := c.kube.CoreV1().Pods(p.Namespace).Delete(request, p.Name, *metav1.NewDeleteOptions(0))
	if apierrors.IsNotFound(err) { // another node has already deleted it
		return nil
	}
	return c.explain(ctx, "helper pod "+p.Name, err)
}
