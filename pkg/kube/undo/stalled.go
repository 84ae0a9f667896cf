package undo

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

const (
	apiServiceResource = "apiservices.apiregistration.k8s.io"

	// overdueAfter is how long the control plane may take to remove one object after its grace period. After that, the
	// deletion counts as stuck.
	overdueAfter = 2 * time.Minute

	noFinalizers = `{"metadata":{"finalizers":null}}`
)

func isOverdue(o *unstructured.Unstructured) bool {
	return o.GetDeletionTimestamp() != nil && time.Since(o.GetDeletionTimestamp().Time) > overdueAfter
}

// kubeletOf returns the node whose kubelet has to confirm the deletion of a pod. It returns "" if there is none, or if
// the object is not a pod.
func kubeletOf(o *unstructured.Unstructured) string {
	grace, found, _ := unstructured.NestedInt64(o.Object, "spec", "terminationGracePeriodSeconds")
	if given := o.GetDeletionGracePeriodSeconds(); given != nil {
		grace = *given
		found = true
	}
	immediate := found && grace == 0
	if groupKind(o) != "Pod" || finishedJob(o) || immediate {
		return ""
	}
	return text(o, "spec", "nodeName")
}

// strandedPods returns the deletions of pods that no kubelet will confirm.
func (c *Cluster) strandedPods(ctx context.Context, all []deletion) (stranded []deletion, err error) {
	all = slices.DeleteFunc(slices.Clone(all), func(d deletion) bool { return d.node == "" })
	err = each(ctx, all, nil, func(ctx context.Context, d deletion) error { // fills the cache
		_, err := c.node(ctx, d.node)
		return ofConnection(err)
	})
	if err != nil {
		return nil, err
	}

	for _, d := range all {
		node, err := c.node(ctx, d.node)
		nodeDown := err == nil && !node.ready
		if nodeDown || isOverdue(d.live) {
			stranded = append(stranded, d)
		}
	}
	return stranded, nil
}

// adviseForce adds the commands that remove pods without their kubelets.
func (p *Plan) adviseForce(ctx context.Context, pods []deletion) error {
	for _, d := range pods {
		p.warn("the commands below remove pods whose kubelets do not confirm that they have stopped. " +
			"Make sure that their nodes are off, or else an old and a new pod write to the same volume")
		p.unblock(kubectl("delete", d.Path, "--force", "--grace-period=0", "--wait=false", "--ignore-not-found"))
		if err := p.probe(ctx, d, ""); err != nil {
			return err
		}
	}
	return nil
}

// checkStalled fails an item if a kubelet or the control plane does not complete its deletion, and adds the commands
// that end the deletion to the plan. awaited are the deletions that have to end before the item can be created again.
func (p *Plan) checkStalled(ctx context.Context, i *Item, awaited []deletion) error {
	stranded, err := p.cluster.strandedPods(ctx, awaited)
	if err != nil {
		return err
	}

	if len(stranded) > 0 {
		i.block(fmt.Sprintf("its deletion is waiting for the kubelet of %s to stop %s", stranded[0].node, stranded[0]))
		return p.adviseForce(ctx, stranded)
	}

	if slices.ContainsFunc(awaited, deletion.waitsForOperator) {
		return nil // the operator's finalizer explains the delay, and the caller reports it
	}

	for _, d := range awaited {
		if holdsObjectsOrData(d.Resource) {
			continue // its finalizers protect or clean up that content, so do not advise removing them
		}
		if isOverdue(d.live) && len(d.live.GetFinalizers()) > 0 {
			if err := p.adviseOverdue(ctx, i, d); err != nil {
				return err
			}
		}
	}
	return nil
}

// adviseOverdue fails an item, and adds the command that removes the finalizers which the control plane should have
// removed long ago.
func (p *Plan) adviseOverdue(ctx context.Context, i *Item, d deletion) error {
	if i.active() {
		i.fail(fmt.Sprintf("it is being deleted, and the control plane has not removed the finalizer %s of %s for minutes", strings.Join(d.live.GetFinalizers(), ", "), d))
	}
	p.warn("check that kube-controller-manager is running. The commands below remove its finalizers without their cleanup, " +
		"and the garbage collector then deletes the objects that were to be orphaned")
	p.unblock(kubectl("patch", d.Path, "--type=merge", "-p", noFinalizers))
	return p.probe(ctx, d, `[{"op":"remove","path":"/metadata/finalizers"}]`)
}

// checkEndingHome fails a namespace or a CRD whose controller cannot delete the content.
func (p *Plan) checkEndingHome(ctx context.Context, i *Item) error {
	content := pathOf(i.Name, "", "")
	if i.isA("namespaces") {
		content = kubeobject.Path{Namespace: i.Name}
		if err := p.checkAPIServices(ctx, i); err != nil {
			return err
		}
		p.checkSpecFinalizers(i)
	}

	for _, message := range namesAt(i.ending.Object, []string{"status", "conditions", "message"}) {
		if found, err := p.explain(ctx, message, content); err != nil {
			return err
		} else if found {
			i.block("it is being deleted, and its content cannot be removed: " + cut(message, 300))
		}
	}

	if i.active() && isOverdue(i.ending) {
		i.note("its deletion began minutes ago, and no obstacle was found. Check that kube-controller-manager is running, and read its conditions: " +
			kubectl("describe", i.Path) + p.cluster.KubectlFlags)
	}
	return nil
}

// checkAPIServices fails a namespace while an aggregated API server is down, because its controller has to ask all of
// them for their objects.
func (p *Plan) checkAPIServices(ctx context.Context, i *Item) error {
	client := p.cluster.dynamic.Resource(schema.ParseGroupResource(apiServiceResource).WithVersion("v1"))
	for o, err := range pages(ctx, client, metav1.ListOptions{LabelSelector: "!kube-aggregator.kubernetes.io/automanaged"}) {
		if err != nil {
			if hasCondition(i.ending, string(corev1.NamespaceDeletionDiscoveryFailure)) {
				p.Stuck = true
				i.block("its deletion cannot finish while an aggregated API server is down, and it is unknown which one: " + reason(err))
			}
			return ofConnection(err)
		}

		if condition(o, "Available") == "False" || text(o, "spec", "service", "namespace") == i.Name {
			i.block("its deletion cannot finish while the APIService " + o.GetName() + " is not available")
			p.warn("repair the server of the APIService %s if you can. Otherwise the commands below delete the APIService. "+
				"Its API is then missing until you restore it by running undo for apiservices/%[1]s", o.GetName())
			p.unblock(kubectl("delete", pathOf(apiServiceResource, "", o.GetName())))
		}
	}
	return nil
}

// checkSpecFinalizers fails a namespace that has the finalizer of an operator in its spec. Only a subresource that
// kubectl cannot patch changes these.
func (p *Plan) checkSpecFinalizers(i *Item) {
	const own = string(corev1.FinalizerKubernetes)
	others := slices.DeleteFunc(namesAt(i.ending.Object, []string{"spec", "finalizers"}), func(f string) bool { return f == own })
	if len(others) == 0 {
		return
	}
	i.block("its deletion is waiting for the finalizer " + strings.Join(others, ", ") + " in its spec")
	p.warn("removing the finalizer of the namespace %s completes its deletion, but skips the controller's cleanup", i.Name)
	body := asJSON(tree{
		"apiVersion": "v1", "kind": "Namespace", "spec": tree{"finalizers": []string{own}},
		"metadata": tree{"name": i.Name, "uid": i.ending.GetUID(), "labels": i.ending.GetLabels()},
	})
	p.unblock("echo " + notation.ShellWord(body) + " | kubectl replace --raw " + notation.ShellWord("/api/v1/namespaces/"+i.Name+"/finalize") + " -f -")
}
