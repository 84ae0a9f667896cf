package undo

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// runsAgain is the reason to leave out an object whose work is finished. A new object has no status, so its controller
// would do the work again.
const runsAgain = "it has finished, and would run again"

// finishedJob reports whether an object is a Job or a pod that has finished.
func finishedJob(o *unstructured.Unstructured) bool {
	switch groupKind(o) {
	case "Job.batch":
		return hasCondition(o, "Complete", "SuccessCriteriaMet", "Failed", "FailureTarget")
	case "Pod":
		phase := corev1.PodPhase(text(o, "status", "phase"))
		return phase == corev1.PodSucceeded || phase == corev1.PodFailed
	}
	return false
}

// restarts reports whether an object is an unfinished job or pod, which starts again from the beginning.
func restarts(o *unstructured.Unstructured) bool {
	switch groupKind(o) {
	case "Job.batch":
		suspended, _, _ := unstructured.NestedBool(o.Object, "spec", "suspend")
		return !suspended
	case "Pod":
		policy := corev1.RestartPolicy(text(o, "spec", "restartPolicy"))
		return policy == corev1.RestartPolicyNever || policy == corev1.RestartPolicyOnFailure
	}
	return false
}

// hasCondition reports whether one of these conditions of an object is true.
func hasCondition(o *unstructured.Unstructured, types ...string) bool {
	return slices.ContainsFunc(types, func(t string) bool { return condition(o, t) == "True" })
}

// condition returns the status of a condition, or "".
func condition(o *unstructured.Unstructured, name string) string {
	conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
	for _, c := range conditions {
		if m, _ := c.(map[string]any); m["type"] == name {
			status, _ := m["status"].(string)
			return status
		}
	}
	return ""
}

// outcome is whether a custom resource has finished its work, according to its status.
type outcome int

const (
	unfinished    outcome = iota
	maybeFinished         // the status fits both a job that has ended and a service that keeps running
	finished
)

// outcomeOf reads the status of a custom resource. There is no standard for it, so it looks for the usual fields and
// values of jobs, workflows, backups and restores.
func outcomeOf(o *unstructured.Unstructured) outcome {
	if hasCondition(o, "Complete", "Completed", "Finished", "Succeeded") || hasEnded(o) {
		return finished
	}
	if condition(o, "Succeeded") == "False" { // it has failed: by convention, this condition is Unknown while the work runs
		return finished
	}

	result := unfinished
	for _, field := range []string{"phase", "state", "status", "stage", "result"} {
		switch strings.ToLower(text(o, "status", field)) {
		case "succeeded", "successful", "completed", "complete", "finished", "done", "partiallyfailed":
			return finished
		case "failed", "error", "aborted", "canceled", "cancelled", "success": // a service may report these for its last reconciliation
			result = maybeFinished
		}
	}
	if hasCondition(o, "Failed") {
		return maybeFinished
	}
	return result
}

// hasEnded reports whether the status has a time or a flag for the end of the work.
func hasEnded(o *unstructured.Unstructured) bool {
	const fields = "completionTime completionTimestamp completedAt completed finishedAt finishTime finished endTime stoppedAt terminationTime succeeded readyToUse"
	return slices.ContainsFunc(strings.Fields(fields), func(field string) bool {
		done, _, _ := unstructured.NestedBool(o.Object, "status", field)
		return done || text(o, "status", field) != ""
	})
}

// outcome returns the outcome of a custom resource. If it is ready, or owns a long-running workload, it may be a service
// despite its status: the Operator Lifecycle Manager gives a running operator the phase Succeeded.
func (g *gatherer) outcome(ctx context.Context, i *Item) (outcome, error) {
	if i.crd.Name == "" || i.holdsSnapshot() {
		return unfinished, nil
	}
	o := i.whole()
	if outcomeOf(o) == unfinished {
		return unfinished, nil
	}

	if err := g.readKin(ctx); err != nil {
		return unfinished, err
	}

	serving := hasCondition(o, "Ready", "Available") && !hasEnded(o)
	isLongRunning := func(p kubeobject.Path) bool { return p.Resource.Group == "apps" }
	if serving || slices.ContainsFunc(g.kin.owned[i.was], isLongRunning) {
		return maybeFinished, nil
	}
	return outcomeOf(o), nil
}

// checkFinished leaves out a custom resource that has finished, unless it comes back with its status.
func (g *gatherer) checkFinished(ctx context.Context, i *Item) error {
	if i.Action != Create {
		return nil
	}
	if i.holdsSnapshot() {
		return g.planSnapshot(ctx, i)
	}

	result, err := g.outcome(ctx, i)
	switch {
	case result == unfinished, g.keepsStatus(i):
	case result == finished:
		i.skip(runsAgain)
		i.Missed = true
	default:
		i.anew = append(i.anew, "its status suggests that it had finished: it is created without that status, and may run again")
	}
	return err
}

// keepsStatus reports whether a custom resource keeps its status when it is created, because its CRD has no
// subresource for the status.
func (g *gatherer) keepsStatus(i *Item) bool {
	crd := g.byPath[i.crd]
	if crd == nil {
		return false
	}

	version := i.object.GroupVersionKind().Version
	definition := crd.live
	if definition == nil {
		definition = crd.object
	}

	for _, v := range versionsOf(definition) {
		if v["name"] == version {
			_, separate, _ := unstructured.NestedMap(v, "subresources", "status")
			return !separate
		}
	}
	return false
}
