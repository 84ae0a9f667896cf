package kubeobject

import (
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Upgrade converts an object from an API version that Kubernetes has removed to v1, if its fields have other names,
// defaults or meanings there (https://kubernetes.io/docs/reference/using-api/deprecation-guide/). The object keeps its
// meaning. Upgrade reports whether it has converted the object.
func Upgrade(o *unstructured.Unstructured) bool {
	gvk := o.GroupVersionKind()
	spec, _ := o.Object["spec"].(map[string]any)
	if gvk.GroupKind().String() == crdKind+"."+crdResource().Group {
		return upgradeCRD(o, spec)
	}

	if !strings.HasPrefix(gvk.Version, "v1beta") {
		return false
	}

	switch gvk.GroupKind().String() {
	case "PodDisruptionBudget.policy":
		upgradeBudget(spec)
	case "Ingress.extensions", "Ingress.networking.k8s.io":
		upgradeIngress(spec)
		gvk.Group = "networking.k8s.io"
	case "PriorityLevelConfiguration.flowcontrol.apiserver.k8s.io":
		upgradePriorityLevel(o, spec)
	case "MutatingWebhookConfiguration.admissionregistration.k8s.io", "ValidatingWebhookConfiguration.admissionregistration.k8s.io":
		upgradeWebhooks(o)
	case "APIService.apiregistration.k8s.io": // it has the same fields
	default:
		return false
	}

	gvk.Version = "v1"
	o.SetGroupVersionKind(gvk)
	return true
}

// mapsIn returns the maps in a list, without copying them.
func mapsIn(list any) (all []map[string]any) {
	elements, _ := list.([]any)
	for _, e := range elements {
		if m, ok := e.(map[string]any); ok {
			all = append(all, m)
		}
	}
	return all
}

// upgradeBudget converts the selector as the API server does. An empty one matched no pod, and now matches all. The
// API server represents the other meaning by a label that no pod has.
func upgradeBudget(spec map[string]any) {
	const label = "pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match"
	selector, found := spec["selector"].(map[string]any)
	labels, _ := selector["matchLabels"].(map[string]any)
	expressions := mapsIn(selector["matchExpressions"])
	switch {
	case !found || len(labels) > 0:
	case len(expressions) == 0:
		spec["selector"] = map[string]any{"matchExpressions": []any{map[string]any{"key": label, "operator": "Exists"}}}
	case len(expressions) == 1 && expressions[0]["key"] == label && expressions[0]["operator"] == "DoesNotExist":
		spec["selector"] = map[string]any{}
	}
}

func upgradeIngress(spec map[string]any) {
	if backend, found := spec["backend"]; found {
		spec["defaultBackend"] = upgradeBackend(backend)
		delete(spec, "backend")
	}
	for _, rule := range mapsIn(spec["rules"]) {
		http, _ := rule["http"].(map[string]any)
		for _, path := range mapsIn(http["paths"]) {
			path["backend"] = upgradeBackend(path["backend"])
			setDefault(path, "pathType", "ImplementationSpecific")
		}
	}
}

func upgradeBackend(old any) any {
	backend, _ := old.(map[string]any)
	name := backend["serviceName"]
	port := map[string]any{"number": backend["servicePort"]}
	if _, named := backend["servicePort"].(string); named {
		port = map[string]any{"name": backend["servicePort"]}
	}
	delete(backend, "serviceName")
	delete(backend, "servicePort")
	if name != nil {
		backend["service"] = map[string]any{"name": name, "port": port}
	}
	return old
}

// upgradePriorityLevel converts the shares. They had another name, and 0 meant the default unless an annotation was set.
func upgradePriorityLevel(o *unstructured.Unstructured, spec map[string]any) {
	const shares, oldShares, keepZero = "nominalConcurrencyShares", "assuredConcurrencyShares", "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares"
	limited, _ := spec["limited"].(map[string]any)
	if n, found := limited[oldShares]; found {
		limited[shares] = n
		delete(limited, oldShares)
	}
	if _, keeps := o.GetAnnotations()[keepZero]; !keeps && limited[shares] == int64(0) {
		delete(limited, shares)
	}
	dropAnnotations(o, keepZero)
}

// upgradeWebhooks sets the defaults of v1beta1, which an object lacks if it is older than their fields.
func upgradeWebhooks(o *unstructured.Unstructured) {
	for _, hook := range mapsIn(o.Object["webhooks"]) {
		setDefault(hook, "failurePolicy", "Ignore")
		setDefault(hook, "matchPolicy", "Exact")
		setDefault(hook, "timeoutSeconds", int64(30))
		setDefault(hook, "admissionReviewVersions", []any{"v1beta1"})
	}
}

func setDefault(m map[string]any, field string, value any) {
	if m[field] == nil {
		m[field] = value
	}
}

// upgradeCRD converts a CRD that keeps unknown fields. In v1, each object in its schemas needs a setting for that.
func upgradeCRD(o *unstructured.Unstructured, spec map[string]any) bool {
	if spec["preserveUnknownFields"] != true {
		return false
	}

	delete(spec, "preserveUnknownFields")
	for _, version := range mapsIn(spec["versions"]) {
		validation, _ := version["schema"].(map[string]any)
		root, found := validation["openAPIV3Schema"].(map[string]any)
		if !found {
			root = map[string]any{}
		}
		setDefault(root, "type", "object")
		keepUnknown(root)
		properties, _ := root["properties"].(map[string]any)
		delete(properties, "metadata") // the API server validates it, and allows no such setting there
		version["schema"] = map[string]any{"openAPIV3Schema": root}
	}

	const approval = "api-approved.kubernetes.io" // v1 requires it in the groups of Kubernetes
	group, _ := spec["group"].(string)
	if (strings.HasSuffix(group, ".k8s.io") || strings.HasSuffix(group, ".kubernetes.io")) && o.GetAnnotations()[approval] == "" {
		_ = unstructured.SetNestedField(o.Object, "unapproved, created with v1beta1", "metadata", "annotations", approval) // or the API server refuses it
	}
	return true
}

// keepUnknown makes a schema keep unknown fields at all levels.
func keepUnknown(value any) {
	schema, ok := value.(map[string]any)
	if !ok {
		return
	}

	properties, _ := schema["properties"].(map[string]any)
	if properties != nil {
		setDefault(schema, "type", "object")
	}
	if schema["items"] != nil {
		setDefault(schema, "type", "array")
	}

	anyType := schema["type"] == nil && schema["x-kubernetes-int-or-string"] == nil
	if schema["type"] == "object" || anyType {
		schema["x-kubernetes-preserve-unknown-fields"] = true
	}

	for _, property := range properties {
		keepUnknown(property)
	}
	keepUnknown(schema["items"])
	keepUnknown(schema["additionalProperties"])
}
