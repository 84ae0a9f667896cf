package pod

import (
	"context"
	"errors"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// helperName matches the names of helper pods.
var helperName = regexp.MustCompile(`^` + prefix + `[0-9a-f]{10}$`)

// Swept is a helper pod that was deleted.
type Swept struct {
	Name string `json:"name"`
	Node string `json:"node"`
}

// Sweep lists the helper pods of other processes, by label and name, and returns a function that deletes them. The list
// includes pods that are in use, so the caller should rule that out first. Pods that are created meanwhile are kept.
func (c *Cluster) Sweep(ctx context.Context) (remove func() ([]Swept, error), err error) {
	pods, err := c.helpers(ctx)
	if err != nil {
		return nil, err
	}
	return func() ([]Swept, error) { return c.sweep(pods) }, nil
}

func (c *Cluster) helpers(ctx context.Context) ([]corev1.Pod, error) {
	return c.pods(ctx, metav1.ListOptions{LabelSelector: labels.Set{labelName: ourName, labelComponent: helper}.String()})
}

func (c *Cluster) sweep(pods []corev1.Pod) ([]Swept, error) {
	var swept []Swept
	var errs []error
	for i := range pods {
		p := &pods[i]
		if !c.isLeft(p) {
			continue
		}

		if err := c.delete(p.Name, p.UID); err != nil {
			errs = append(errs, err)
			continue
		}
		swept = append(swept, Swept{p.Name, p.Spec.NodeName})
	}
	return swept, errors.Join(errs...)
}

// isLeft reports whether a pod is a helper pod of another process.
func (c *Cluster) isLeft(p *corev1.Pod) bool {
	ofOtherSession := p.Labels[labelName] == ourName && p.Labels[labelComponent] == helper && p.Labels[labelInstance] != c.session
	abandoned := len(p.OwnerReferences) == 0 && p.DeletionTimestamp == nil
	return ofOtherSession && helperName.MatchString(p.Name) && abandoned
}

// sweepDead deletes helper pods that have ended. A restore can recreate them, if they existed
// when the snapshot was taken. Errors are ignored, because such pods do no harm.
func (c *Cluster) sweepDead(ctx context.Context) {
	pods, _ := c.helpers(ctx)
	var dead []corev1.Pod
	for _, p := range pods {
		if p.Status.Phase == corev1.PodFailed || p.Status.Phase == corev1.PodSucceeded {
			dead = append(dead, p)
		}
	}
	_, _ = c.sweep(dead)
}

// sweepOwn deletes the helper pods of this process on a node. If that fails, the command cleanup deletes them later.
func (c *Cluster) sweepOwn(node string) {
	request, cancel := short(context.Background())
	defer cancel()
	list, err := c.kube.CoreV1().Pods(namespace).List(request, metav1.ListOptions{
		LabelSelector: labels.Set{labelComponent: helper, labelInstance: c.session}.String(),
	})
	if err != nil {
		return
	}
	for i := range list.Items {
		if p := &list.Items[i]; p.Spec.NodeName == node {
			_ = c.delete(p.Name, p.UID)
		}
	}
}
