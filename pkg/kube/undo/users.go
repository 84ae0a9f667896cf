package undo

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// user is a pod that refers to a claim.
type user struct {
	deletion
	scheduled bool
}

// usersOf returns the pods in a namespace by the names of their claims. No selector can find them.
func (c *Cluster) usersOf(ctx context.Context, namespace string) (map[string][]user, error) {
	pods := shelf{corev1.SchemeGroupVersion.WithKind("Pod"), namespace}
	return once(c, pods, func() (map[string][]user, error) {
		users := map[string][]user{}
		return users, c.visit(ctx, pods, func(pod *unstructured.Unstructured) bool {
			claims := namesAt(pod.Object, []string{"spec", "volumes", "persistentVolumeClaim", "claimName"})
			volumes, _, _ := unstructured.NestedSlice(pod.Object, "spec", "volumes")
			for _, v := range volumes {
				if volume, _ := v.(map[string]any); volume["ephemeral"] != nil {
					claims = append(claims, fmt.Sprint(pod.GetName(), "-", volume["name"]))
				}
			}

			for _, name := range claims {
				users[name] = append(users[name], user{deletionOf(schema.GroupResource{Resource: "pods"}, pod), text(pod, "spec", "nodeName") != ""})
			}
			return true
		})
	})
}

// stopUsers adds the commands that stop the pods which would block the deletion of a claim, or create it again. It
// returns the names of these pods, and whether any pod uses the claim.
func (g *gatherer) stopUsers(ctx context.Context, i *Item) (names []string, used bool, err error) {
	users, err := g.cluster.usersOf(ctx, i.Namespace)
	if err != nil {
		i.note("it is unknown whether pods use it, and so block its deletion: " + reason(err))
		return nil, true, ofConnection(err)
	}

	for _, pod := range users[i.Name] {
		stops, err := g.stopUser(ctx, i, pod)
		if err != nil {
			return nil, true, err
		}
		if stops {
			names = append(names, pod.Name)
		}
	}
	return names, len(users[i.Name]) > 0, nil
}

// stopUser does the work of stopUsers for one pod, and reports whether the pod needs a command.
func (g *gatherer) stopUser(ctx context.Context, i *Item, pod user) (bool, error) {
	scaled, err := g.scaleDown(ctx, i, pod.live)
	if err := ofConnection(err); err != nil {
		return scaled, err
	}
	if !pod.scheduled {
		return scaled, nil
	}

	stranded, err := g.cluster.strandedPods(ctx, []deletion{pod.deletion})
	if err != nil {
		return false, err
	}

	if pod.waitsForOperator() {
		i.note("the pod " + pod.Name + " has the finalizer " + pod.finalizers() + ", which is removed without its cleanup")
		g.unblock(kubectl("patch", pod.Path, "--type=json", "-p", removalPatch(pod.live.GetFinalizers())))
	}
	running := pod.live.GetDeletionTimestamp() == nil
	if running && metav1.GetControllerOf(pod.live) == nil {
		i.note("no controller creates the pod " + pod.Name + " again")
	}

	switch {
	case len(stranded) > 0:
		return true, g.adviseForce(ctx, stranded)
	case running: // a StatefulSet does not scale down while several of its pods are not ready
		g.unblock(kubectl("delete", pod.Path, "--ignore-not-found", "--wait=false"))
		return true, g.probe(ctx, pod.deletion, "")
	}
	return scaled || pod.waitsForOperator(), nil
}

// controllerOf returns the workload that controls an object, or nil.
func (c *Cluster) controllerOf(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, kubeobject.Path, error) {
	owner := metav1.GetControllerOf(o)
	if owner == nil || owner.APIVersion != "apps/v1" {
		return nil, kubeobject.Path{}, nil
	}
	at := pathOf(strings.ToLower(owner.Kind)+"s.apps", o.GetNamespace(), owner.Name)
	workload, err := c.lookUp(ctx, at)
	return workload, at, err
}

// scaleDown scales the workload of a pod to zero, and reports whether that is needed: a StatefulSet creates a missing
// claim, and a pod whose template names a node uses the claim without waiting for the scheduler.
func (p *Plan) scaleDown(ctx context.Context, claim *Item, pod *unstructured.Unstructured) (bool, error) {
	workload, at, err := p.cluster.controllerOf(ctx, pod)
	if workload == nil {
		return false, err
	}

	stop := tree{"replicas": 0}
	start := tree{}
	why := "start another pod that uses it"
	if workload.GetKind() == "StatefulSet" {
		const policy = "persistentVolumeClaimRetentionPolicy"
		why = "create an empty PVC"
		if text(workload, "spec", policy, "whenScaled") == "Delete" { // it would delete its other claims
			stop[policy] = tree{"whenScaled": "Retain"}
			start[policy] = tree{"whenScaled": "Delete"}
		}
	} else if text(workload, "spec", "template", "spec", "nodeName") == "" {
		return false, nil
	} else if deployment, path, err := p.cluster.controllerOf(ctx, workload); err != nil {
		return false, err
	} else if deployment != nil {
		workload = deployment
		at = path
	}

	replicas, _, _ := unstructured.NestedInt64(workload.Object, "spec", "replicas")
	start["replicas"] = replicas
	if replicas == 0 || workload.GetDeletionTimestamp() != nil {
		return false, nil
	}

	note := "the " + workload.GetKind() + " " + at.Name + " would " + why + ", so it has to be scaled to zero"
	if owner := metav1.GetControllerOf(workload); owner != nil {
		note += ". Stop the controller of " + owner.Kind + " " + owner.Name + " before that, or it scales it up again"
	}
	claim.note(note)
	p.unblock(kubectl("patch", at, "-p", asJSON(tree{"spec": stop})))
	p.afterwards(kubectl("patch", at, "-p", asJSON(tree{"spec": start})))
	return true, nil
}

// checkEndingClaim fails a claim whose deletion waits for pods that nothing stops.
func (g *gatherer) checkEndingClaim(ctx context.Context, i *Item) error {
	names, used, err := g.stopUsers(ctx, i)
	if len(names) > 0 {
		i.block("its deletion is waiting for these pods to stop: " + shortList(names, 200))
	}
	if !used && i.active() && isOverdue(i.ending) && len(i.ending.GetFinalizers()) > 0 {
		return g.adviseOverdue(ctx, i, deletionOf(i.Resource, i.ending))
	}
	return err
}

// adviseSwap adds the commands that delete a claim which has another volume now. Both volumes have to be retained.
func (g *gatherer) adviseSwap(ctx context.Context, i *Item) error {
	for _, name := range []string{i.claim.volume, volumeOf(i.live)} {
		volume, err := g.cluster.get(ctx, volumeKind(), "", name)
		if err != nil {
			i.note("its volume " + name + " could not be checked: " + reason(err))
			return ofConnection(err)
		}
		if volume != nil && !isRetained(volume) {
			g.Doomed = append(g.Doomed, name)
		}
	}
	_, _, err := g.stopUsers(ctx, i)
	g.unblock(kubectl("delete", i.Path, "--timeout=5m"))
	return err
}
