package undo

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// The API server names the source of a refusal only in the text of its answer.
var (
	webhookDown    = regexp.MustCompile(`failed calling webhook "([^"]+)"`)
	webhookDenies  = regexp.MustCompile(`admission webhook "([^"]+)" denied`)
	policyDenies   = regexp.MustCompile(`ValidatingAdmissionPolicy '([^']+)'`)
	conversionDown = regexp.MustCompile(`conversion webhook for (\S+), Kind=(\w+)`)
	quotaExceeded  = regexp.MustCompile(`exceeded quota: (\S+), requested: (\S+),`)
	quotaRequires  = regexp.MustCompile(`failed quota: (\S+): must specify (.*)`)
)

// explain adds a warning and commands for the source of the API server's answer about an object. It reports whether
// it knows that source, and the source is still in force.
func (p *Plan) explain(ctx context.Context, answer string, at kubeobject.Path) (found bool, err error) {
	if m := webhookDown.FindStringSubmatch(answer); m != nil {
		found, err = p.adviseDeadWebhook(ctx, m[1])
	} else if m := webhookDenies.FindStringSubmatch(answer); m != nil {
		found, err = p.adviseDenial(ctx, m[1], at)
	} else if m := policyDenies.FindStringSubmatch(answer); m != nil {
		found = true
		p.exempt(pathOf("validatingadmissionpolicies."+admissionGroup, "", m[1]), at, func(f tree) tree { return tree{"spec": f} })
	} else if m := conversionDown.FindStringSubmatch(answer); m != nil {
		found, err = p.adviseConversion(ctx, schema.FromAPIVersionAndKind(m[1], m[2]))
	} else if m := append(quotaExceeded.FindStringSubmatch(answer), quotaRequires.FindStringSubmatch(answer)...); m != nil {
		found, err = p.adviseQuota(ctx, pathOf("resourcequotas", at.Namespace, m[1]), m[2])
	}

	if isAnswer(err) {
		p.warn("a webhook or a quota refuses objects, and its settings cannot be read: %s. Repeat this command as an administrator", reason(err))
		p.Stuck = true
		return true, nil
	}
	return found, err
}

// explainFailures adds advice for the items that the API server has refused since the last call.
func (p *Plan) explainFailures(ctx context.Context) error {
	defer p.withholdCommands()

	if slices.ContainsFunc(p.Items, func(i *Item) bool { return len(i.taken) > 0 }) {
		p.warn("to give a Service its old address or port back, free the address or port, delete the Service, and run undo again. "+
			"To find the Service that has it now: kubectl get services --all-namespaces%s", p.cluster.KubectlFlags)
	}

	for _, i := range only(p.Items, func(i *Item) bool { return i.Action == Fail && isAnswer(i.Cause) && !i.Explained }) {
		var err error
		i.Explained, err = p.explain(ctx, i.Cause.Error(), i.Path)
		switch {
		case err != nil || i.Explained:
		case errors.Is(i.Cause, errNotServed) || errors.Is(i.Cause, ErrOldVersion):
			err = p.adviseUnserved(ctx, i)
		case apierrors.IsInvalid(i.Cause) && i.patches:
			err = p.adviseImmutable(ctx, i)
			i.Explained = true
		}
		if err := ofConnection(err); err != nil {
			return err
		}
	}
	return nil
}

// adviseQuota lifts those limits of a quota that a text names. Raising them would not be enough, because a dry run
// checks each object alone.
func (p *Plan) adviseQuota(ctx context.Context, at kubeobject.Path, named string) (bool, error) {
	quota, err := p.cluster.lookUp(ctx, at)
	if quota == nil {
		return false, err
	}

	hard, _, _ := unstructured.NestedMap(quota.Object, "spec", "hard")
	lifted := tree{}
	was := tree{}
	for word := range strings.FieldsFuncSeq(named, func(r rune) bool { return strings.ContainsRune("=,; ", r) }) {
		if limit, found := hard[word]; found {
			lifted[word] = nil
			was[word] = limit
		}
	}
	if len(lifted) == 0 {
		return false, nil
	}

	p.warn("the quota %s/%s refuses objects. Delete other objects, or lift its limits with the commands below. "+
		"The namespace then exceeds its quota, so that later objects are refused", at.Namespace, at.Name)
	p.bypass(kubectl("patch", at, "-p", asJSON(tree{"spec": tree{"hard": lifted}})))
	p.bypass(kubectl("patch", at, "--subresource=status", "-p", asJSON(tree{"status": tree{"hard": lifted}}))) // admission reads this copy
	p.afterwards(kubectl("patch", at, "-p", asJSON(tree{"spec": tree{"hard": was}})))
	return true, nil
}

// adviseUnserved explains why the API server does not serve the kind of an item.
func (p *Plan) adviseUnserved(ctx context.Context, i *Item) error {
	if i.object == nil {
		return nil
	}

	kind := i.object.GroupVersionKind()
	if p.cluster.down[kind.Group] {
		p.warn("the aggregated API server of %s does not answer, and has to be repaired or restored first. To see why: %s",
			kind.Group, kubectl("describe", pathOf(apiServiceResource, "", kind.Version+"."+kind.Group))+p.cluster.KubectlFlags)
		return nil
	}

	crd, err := p.cluster.lookUp(ctx, i.crd)
	for n, v := range versionsOf(crd) {
		if v["name"] == kind.Version && v["served"] != true {
			const patch = `[{"op":"test","path":"/spec/versions/%[1]d/name","value":%[2]q},{"op":"add","path":"/spec/versions/%[1]d/served","value":%[3]t}]`
			p.warn("the CRD %s does not serve %s. The commands below enable this version, also for outdated clients", i.crd.Name, kind.Version)
			p.bypass(kubectl("patch", i.crd, "--type=json", "-p", fmt.Sprintf(patch, n, kind.Version, true)))
			p.afterwards(kubectl("patch", i.crd, "--type=json", "-p", fmt.Sprintf(patch, n, kind.Version, false)))
			i.Explained = true
		}
	}
	return err
}

// holdsObjectsOrData reports whether the objects of a resource contain other objects, as namespaces and CRDs do, or
// stand for stored data, as PVCs, volumes and volume snapshots do.
func holdsObjectsOrData(r schema.GroupResource) bool {
	switch r.String() {
	case "namespaces", crdResource, claimResource, volumeResource:
		return true
	}
	return r.Group == snapshotGroup
}

// isSafeToDelete reports whether the user can delete an item's live object, so that undo creates it again.
func (i *Item) isSafeToDelete() bool {
	switch {
	case holdsObjectsOrData(i.Resource), i.isA("nodes"): // other objects or stored data are deleted with it
		return false
	case i.crd.Name != "", len(i.live.GetFinalizers()) > 0: // its controller may delete the things that it manages
		return false
	}
	return i.change == nil // reverting a change creates no object
}

// adviseImmutable advises to delete an object that cannot be changed, if that destroys nothing else, and if the API
// server would accept the old object.
func (p *Plan) adviseImmutable(ctx context.Context, i *Item) error {
	byHand := ". Retrying will not help; to change the other fields: " + kubectl("edit", i.Path) + p.cluster.KubectlFlags
	if !i.isSafeToDelete() {
		i.Reason += ". Do not delete it, because that can destroy data" + byHand
		return nil
	}

	defer i.unpack()()
	client, err := p.cluster.of(i.object)
	if err == nil {
		_, err = p.cluster.create(ctx, i, client, []string{metav1.DryRunAll})
		i.forgetAddress()
	}
	if !apierrors.IsAlreadyExists(err) { // this answer comes after validation and admission
		if err != nil {
			i.Reason += ". It could not be created again either: " + reason(err) + byHand
		}
		return err
	}

	i.Reason += ". The field is immutable, so the object has to be deleted first. That loses its current content"
	switch {
	case i.isA("statefulsets.apps"):
		i.Reason += ", but keeps its pods and PVCs"
		p.unblock(kubectl("delete", i.Path, "--cascade=orphan"))
		return nil
	case stepOf(i.Resource, false) == workloads:
		i.Reason += ", and stops its pods"
	}

	if owner := metav1.GetControllerOf(i.live); owner != nil {
		i.Reason += ". Stop the controller of " + owner.Kind + " " + owner.Name + " before that, or it creates the object again"
	}
	p.unblock(kubectl("delete", i.Path))
	return nil
}
