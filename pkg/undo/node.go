package undo

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// findRange checks whether a Node can get back its range of pod addresses, for which its network is
// configured. Two nodes with the same range would receive each other's packets.
func (c *Cluster) findRange(ctx context.Context, i *Item) error {
	ranges, _, _ := unstructured.NestedStringSlice(i.object.Object, "spec", "podCIDRs")
	if len(ranges) == 0 {
		return nil
	}
	client, err := c.client(corev1.SchemeGroupVersion.WithKind("Node"), "")
	if err != nil {
		return err
	}
	nodes, err := client.List(ctx, metav1.ListOptions{})
	if err != nil && !isAnswer(err) {
		return err
	}
	taken := err != nil // not known: assume that it is in use
	for n := 0; err == nil && n < len(nodes.Items); n++ {
		theirs, _, _ := unstructured.NestedStringSlice(nodes.Items[n].Object, "spec", "podCIDRs")
		taken = taken || slices.ContainsFunc(theirs, func(r string) bool { return slices.Contains(ranges, r) })
	}
	if taken {
		dropFields(i.object, "podCIDR", "podCIDRs")
		i.note("another node uses its range of pod addresses now: it gets a new one")
	}
	return nil
}

// findNode checks whether the node that a user has set for a pod still exists. Kubernetes deletes pods whose
// node does not exist.
func (p *Plan) findNode(ctx context.Context, i *Item) error {
	name := text(i.object, "spec", "nodeName")
	if name == "" || p.byPath[pathOf("nodes", "", name)].pending() {
		return nil
	}
	live, err := p.cluster.get(ctx, corev1.SchemeGroupVersion.WithKind("Node"), "", name)
	if err != nil && !isAnswer(err) {
		return err
	}
	if err == nil && live == nil {
		dropFields(i.object, "nodeName")
		i.note("its node " + name + " no longer exists: the scheduler chooses another one")
	}
	return nil
}
