package undo

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

const admissionGroup = "admissionregistration.k8s.io"

// webhook is an admission webhook in the cluster.
type webhook struct {
	configuration kubeobject.Path
	name          string
	server        server
	ignored       bool // its failures are ignored
}

// server is where a webhook runs: behind a Service, or on a host.
type server struct {
	service kubeobject.Path
	host    string
}

// serverOf returns the server in the clientConfig of a webhook.
func serverOf(hook map[string]any) server {
	o := &unstructured.Unstructured{Object: hook}
	if at, err := url.Parse(text(o, "clientConfig", "url")); err == nil && at.Host != "" {
		return server{host: at.Host}
	}
	return server{service: pathOf("services", text(o, "clientConfig", "service", "namespace"), text(o, "clientConfig", "service", "name"))}
}

// webhooks returns all admission webhooks, because they cannot be selected by their names.
func (c *Cluster) webhooks(ctx context.Context) ([]webhook, error) {
	return once(c, admissionGroup, func() (all []webhook, _ error) {
		for _, resource := range []string{"mutatingwebhookconfigurations", "validatingwebhookconfigurations"} {
			r := schema.GroupResource{Group: admissionGroup, Resource: resource}
			for o, err := range pages(ctx, c.dynamic.Resource(r.WithVersion("v1")), metav1.ListOptions{}) {
				if err != nil {
					return nil, err
				}

				hooks, _ := o.Object["webhooks"].([]any)
				for _, h := range hooks {
					hook, _ := h.(map[string]any)
					name, _ := hook["name"].(string)
					all = append(all, webhook{kubeobject.Path{Resource: r, Name: o.GetName()}, name, serverOf(hook), hook["failurePolicy"] == "Ignore"})
				}
			}
		}
		return all, nil
	})
}

// describe returns what is known about a server that does not answer, and how to get it back.
func (p *Plan) describe(ctx context.Context, s server) string {
	name := "its Service " + s.service.Namespace + "/" + s.service.Name
	live, err := p.cluster.lookUp(ctx, s.service)
	switch {
	case s.host != "":
		return "its server " + s.host + " does not answer. Repair it if you can"
	case p.creates(s.service):
		return name + " is restored by this command. Repeat the command when the pods of that Service are ready"
	case live == nil && err == nil:
		return name + " does not exist. Restore it with its pods if you can"
	}
	return name + " does not answer. Repair its pods if you can"
}

// creates reports whether the plan creates an object, or has done so.
func (p *Plan) creates(path kubeobject.Path) bool {
	return p.byPath[path] != nil && p.byPath[path].Action == Create && !p.byPath[path].Ending
}

// adviseDeadWebhook lets the API server ignore a webhook that does not answer. The other webhooks of the same server
// are included, because they would fail next.
func (p *Plan) adviseDeadWebhook(ctx context.Context, name string) (found bool, err error) {
	all, err := p.cluster.webhooks(ctx)
	for _, dead := range all {
		if dead.name != name || dead.ignored {
			continue
		}

		found = true
		p.warn("the webhook %s in %s blocks the undo: %s. Otherwise the commands below let the API server ignore it. "+
			"Until you revert that, the webhook neither validates nor mutates any user's objects", name, dead.configuration.Name, p.describe(ctx, dead.server))

		ignore := map[kubeobject.Path][]tree{}
		fail := map[kubeobject.Path][]tree{}
		affected := slices.DeleteFunc(slices.Clone(all), func(h webhook) bool { return h.server != dead.server || h.ignored })
		for _, h := range affected {
			ignore[h.configuration] = append(ignore[h.configuration], tree{"name": h.name, "failurePolicy": "Ignore"})
			fail[h.configuration] = append(fail[h.configuration], tree{"name": h.name, "failurePolicy": "Fail"})
		}

		for _, h := range affected {
			p.bypass(kubectl("patch", h.configuration, "-p", asJSON(tree{"webhooks": ignore[h.configuration]})))
			p.afterwards(kubectl("patch", h.configuration, "-p", asJSON(tree{"webhooks": fail[h.configuration]})))
		}
	}
	return found, err
}

// adviseDenial exempts an object from a webhook that denies it.
func (p *Plan) adviseDenial(ctx context.Context, name string, at kubeobject.Path) (found bool, err error) {
	all, err := p.cluster.webhooks(ctx)
	for _, h := range all {
		if h.name == name {
			found = true
			p.exempt(h.configuration, at, func(f tree) tree {
				f["name"] = name
				return tree{"webhooks": []tree{f}}
			})
		}
	}
	return found, err
}

// exempt excludes the namespace of an object from a webhook or a policy, or its resource if it has no namespace. place
// returns the patch that sets the fields of that webhook or policy.
func (p *Plan) exempt(guard, at kubeobject.Path, place func(tree) tree) {
	name := at.Namespace
	scope := "the whole namespace"
	expression := fmt.Sprintf("!has(request.namespace) || request.namespace != %q", name)
	if name == "" {
		name = at.Resource.Resource
		scope = "all " + at.Resource.Resource
		expression = fmt.Sprintf("request.resource.resource != %q", name)
	}
	name = "etcd-restore/" + name
	p.warn("%s/%s denies objects, and will do so again. Correct them, or ask its administrator for the exception in the commands below. "+
		"Until you revert it, the exception applies to %s and to all users", guard.Resource.Resource, guard.Name, scope)
	p.bypass(kubectl("patch", guard, "-p", asJSON(place(tree{"matchConditions": []tree{{"name": name, "expression": expression}}}))))
	p.afterwards(kubectl("patch", guard, "-p", asJSON(place(tree{"matchConditions": []tree{{"name": name, "$patch": "delete"}}}))))
}

// adviseConversion disables a conversion webhook that does not answer, unless the plan restores its Service.
func (p *Plan) adviseConversion(ctx context.Context, kind schema.GroupVersionKind) (bool, error) {
	at := p.cluster.definitionOf(kind)
	crd, err := p.cluster.lookUp(ctx, at)
	if text(crd, "spec", "conversion", "strategy") != "Webhook" {
		return false, err
	}

	conversion, _, _ := unstructured.NestedMap(crd.Object, "spec", "conversion")
	hook, _ := conversion["webhook"].(map[string]any)
	warning := "the conversion webhook of " + at.Name + " blocks the undo: " + p.describe(ctx, serverOf(hook))
	if p.creates(serverOf(hook).service) {
		p.Stuck = true
		p.warn("%s", warning)
		return true, nil
	}

	p.warn("%s. Otherwise the commands below disable the conversion. Until you revert that, each object that is written "+
		"loses the fields in which the versions differ: stop its controller first, and keep the snapshot", warning)
	p.bypass(kubectl("patch", at, "--type=merge", "-p", `{"spec":{"conversion":{"strategy":"None","webhook":null}}}`))
	if crd.GetDeletionTimestamp() == nil {
		p.afterwards(kubectl("patch", at, "--type=merge", "-p", asJSON(tree{"spec": tree{"conversion": conversion}})))
	}
	return true, nil
}

// probe explains what would refuse a printed command for an object. It sends the JSON patch as a dry run, or the
// deletion if patch is "", once for each resource and namespace.
func (p *Plan) probe(ctx context.Context, d deletion, patch string) error {
	if !p.isNew(fmt.Sprint(scope{d.Resource, d.Namespace}, patch == "")) {
		return nil
	}

	dry := []string{metav1.DryRunAll}
	client, err := p.cluster.of(d.live)
	if err == nil && patch == "" {
		err = client.Delete(ctx, d.Name, metav1.DeleteOptions{DryRun: dry})
	} else if err == nil {
		_, err = client.Patch(ctx, d.Name, types.JSONPatchType, []byte(patch), metav1.PatchOptions{DryRun: dry})
	}

	if isAnswer(err) {
		_, err = p.explain(ctx, err.Error(), d.Path)
	}
	return err
}
