package apiserver

import (
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// RemoveTaint removes a taint from a node, if the node has it.
func (c *Client) RemoveTaint(ctx context.Context, name string, taint corev1.Taint) error {
	for {
		if err := c.removeTaint(ctx, name, taint); !apierrors.IsConflict(err) { // kubelets and controllers change a new node, too
			return c.explain(ctx, "remove a taint from node "+name, err)
		}
	}
}

func (c *Client) removeTaint(ctx context.Context, name string, taint corev1.Taint) error {
	request, cancel := c.short(ctx)
	defer cancel()
	node, err := c.kube.CoreV1().Nodes().Get(request, name, metav1.GetOptions{})
	if err != nil {
		return err
	}

	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": node.ResourceVersion},
		"spec":     map[string]any{"taints": slices.DeleteFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.MatchTaint(&taint) })},
	})
	if err != nil {
		return err
	}

	_, err = c.kube.CoreV1().Nodes().Patch(request, name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}
