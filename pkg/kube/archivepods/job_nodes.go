package archivepods

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// If each node has its own archive, each has its own CronJob to prune it, and the CronJob that copies runs on one of them.

// maxCronName is the maximum length of a CronJob's name.
const maxCronName = 52

// NameOn returns the name of the CronJob for a node. node is "" for a job that runs on any node.
func (k JobKind) NameOn(node string) string {
	if node == "" || k == CopyJob {
		return k.Name()
	}

	name := k.Name() + "-" + node
	if len(name) <= maxCronName && !strings.Contains(node, ".") {
		return name
	}
	hash := fmt.Sprintf("-%x", sha256.Sum256([]byte(node)))[:9]
	name = strings.ReplaceAll(name, ".", "-") // pods get their host names from it
	return name[:min(len(name), maxCronName-len(hash))] + hash
}

// cronNodes returns the node of each CronJob of the job, or "" if the CronJob runs on any node.
func (j Job) cronNodes() []string {
	if len(j.Nodes) == 0 {
		return []string{""}
	}
	return j.Nodes
}

// runOn makes a pod run on one node, even if that is cordoned, because no other node has its archive.
func runOn(pod *corev1.PodSpec, node string) {
	term := &pod.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0]
	term.MatchFields = []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{node}}}
	pod.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
}

// nodeOf returns the node on which a CronJob runs, or "" for any.
func nodeOf(cron *batchv1.CronJob) string {
	affinity := cron.Spec.JobTemplate.Spec.Template.Spec.Affinity
	if affinity == nil || affinity.NodeAffinity == nil || affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return ""
	}
	for _, term := range affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
		if len(term.MatchFields) == 1 && len(term.MatchFields[0].Values) == 1 {
			return term.MatchFields[0].Values[0]
		}
	}
	return ""
}

// cronJobs returns the CronJobs of a kind, sorted by name: none, one, or one for each node.
func (c JobCluster) cronJobs(ctx context.Context, kind JobKind) ([]batchv1.CronJob, error) {
	cron, err := c.Kube.BatchV1().CronJobs(namespace).Get(ctx, kind.Name(), metav1.GetOptions{})
	if err == nil {
		return []batchv1.CronJob{*cron}, nil
	}
	if unlessNotFound(err) != nil {
		return nil, err
	}
	return c.nodeCronJobs(ctx, kind)
}

// nodeCronJobs returns the CronJobs of a kind that are named after their nodes.
func (c JobCluster) nodeCronJobs(ctx context.Context, kind JobKind) ([]batchv1.CronJob, error) {
	if kind != PruneJob {
		return nil, nil
	}
	list, err := c.Kube.BatchV1().CronJobs(namespace).List(ctx, metav1.ListOptions{LabelSelector: kind.Selector()})
	if err != nil {
		return nil, unlessNotFound(err)
	}
	return slices.DeleteFunc(list.Items, func(cron batchv1.CronJob) bool {
		return nodeOf(&cron) == "" || cron.Name != kind.NameOn(nodeOf(&cron))
	}), nil
}

// removeCronJobs deletes the CronJobs of a kind, except those for the nodes in keep, and returns them as kind/name.
func (c JobCluster) removeCronJobs(ctx context.Context, kind JobKind, keep []string) (removed []string, err error) {
	// A deletion that is repeated after a lost answer finds nothing, so the result cannot depend on its answer.
	var names []string
	_, err = c.Kube.BatchV1().CronJobs(namespace).Get(ctx, kind.Name(), metav1.GetOptions{})
	if err == nil {
		names = append(names, kind.Name())
	} else if unlessNotFound(err) != nil {
		return nil, err
	}

	crons, err := c.nodeCronJobs(ctx, kind)
	needless := len(names) > 0 && apierrors.IsForbidden(err) // without that permission, the user cannot have installed any
	if err != nil && !needless {
		return nil, err
	}
	for _, cron := range crons {
		names = append(names, cron.Name)
	}

	for _, name := range names {
		if slices.ContainsFunc(keep, func(node string) bool { return kind.NameOn(node) == name }) {
			continue
		}
		err := c.Kube.BatchV1().CronJobs(namespace).Delete(ctx, name, metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
		if unlessNotFound(err) != nil {
			return nil, err
		}
		removed = append(removed, "cronjob/"+name)
	}
	return removed, nil
}

// Nodes returns the names of the control-plane nodes, the oldest first.
func (c JobCluster) Nodes(ctx context.Context) (names []string, err error) {
	nodes, err := c.Kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: controlPlaneLabel})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(nodes.Items, func(a, b corev1.Node) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	for _, n := range nodes.Items {
		names = append(names, n.Name)
	}
	return names, nil
}

// belongsTo reports whether a run was created from a CronJob. "kubectl create job --from" also sets the owner.
func belongsTo(run *batchv1.Job, cron *batchv1.CronJob) bool {
	owner := metav1.GetControllerOf(run)
	return owner == nil || owner.Name == cron.Name
}
