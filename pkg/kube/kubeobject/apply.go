package kubeobject

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// ForApply prepares an object so that it can be created again. It removes the fields that the API server
// sets, and those that the API server refuses in a new object. It also removes the owner references,
// because the garbage collector deletes an object whose owner is gone or has a new UID.
func ForApply(o *unstructured.Unstructured) {
	uid := o.GetUID()
	byHand := isPlaced(o)

	for _, field := range []string{
		"uid", "resourceVersion", "creationTimestamp", "generation", "managedFields", "selfLink",
		"deletionTimestamp", "deletionGracePeriodSeconds", "ownerReferences",
	} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	delete(o.Object, "status")
	// kubectl apply compares with this annotation, and writes it again.
	dropAnnotations(o, corev1.LastAppliedConfigAnnotation)

	switch (schema.GroupKind{Group: o.GroupVersionKind().Group, Kind: o.GetKind()}) {
	case schema.GroupKind{Kind: "Pod"}:
		podForApply(o, byHand)
	case schema.GroupKind{Group: "batch", Kind: "Job"}:
		jobForApply(o, uid)
	case schema.GroupKind{Kind: "Secret"}:
		// The token controller deletes a token whose UID differs from the account's current one.
		dropAnnotations(o, corev1.ServiceAccountUIDKey)
		if o.Object["type"] == string(corev1.SecretTypeServiceAccountToken) {
			dropToken(o)
		}
	case schema.GroupKind{Kind: "PersistentVolumeClaim"}:
		// The controller binds a claim without these annotations to its volume when it can. But if a claim
		// is marked as bound and its volume is not, the controller marks the claim as lost, permanently.
		// With selected-node, a new volume would be created for the pod's old node. This would keep the pod
		// on that node, which may no longer exist.
		dropAnnotations(o, "pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller", "volume.kubernetes.io/selected-node")
	case schema.GroupKind{Kind: "PersistentVolume"}:
		// The volume stays reserved for the claim of this name, whose new UID is not known yet.
		unstructured.RemoveNestedField(o.Object, "spec", "claimRef", "uid")
		unstructured.RemoveNestedField(o.Object, "spec", "claimRef", "resourceVersion")
	}
}

func dropAnnotations(o *unstructured.Unstructured, names ...string) {
	annotations := o.GetAnnotations()
	before := len(annotations)
	for _, name := range names {
		delete(annotations, name)
	}
	switch {
	case len(annotations) == before:
	case len(annotations) == 0:
		unstructured.RemoveNestedField(o.Object, "metadata", "annotations")
	default:
		o.SetAnnotations(annotations)
	}
}

// dropToken removes the token from a Secret, and keeps data that users have added to it. The token
// controller creates a new token only if there is none. It does not replace an invalid one.
func dropToken(o *unstructured.Unstructured) {
	data, _ := o.Object["data"].(map[string]any)
	for _, key := range []string{corev1.ServiceAccountTokenKey, corev1.ServiceAccountRootCAKey, corev1.ServiceAccountNamespaceKey} {
		delete(data, key)
	}
	if len(data) == 0 {
		delete(o.Object, "data")
	}
}

// isPlaced reports whether a user has set the node of a pod. The scheduler's choice does not appear in the
// managed fields.
func isPlaced(o *unstructured.Unstructured) bool {
	return o.GetKind() == "Pod" && slices.ContainsFunc(o.GetManagedFields(), func(m metav1.ManagedFieldsEntry) bool {
		return m.FieldsV1 != nil && strings.Contains(string(m.FieldsV1.GetRawBytes()), `"f:nodeName":`)
	})
}

// podForApply lets the scheduler choose a node again, because the old one may be gone or full. A node that a
// user has set stays.
func podForApply(o *unstructured.Unstructured, placed bool) {
	if !placed {
		unstructured.RemoveNestedField(o.Object, "spec", "nodeName")
	}
	dropMatches(o.Object["spec"])
	for _, field := range []string{
		"priority", "preemptionPolicy", // the API server fills them in from priorityClassName
		"ephemeralContainers", // refused in a new pod
	} {
		unstructured.RemoveNestedField(o.Object, "spec", field)
	}
}

// dropMatches removes the expressions that the API server generated from matchLabelKeys and
// mismatchLabelKeys. It searches the whole spec of a pod for them. The API server generates them again, and
// refuses an object that already has them.
func dropMatches(v any) {
	switch v := v.(type) {
	case []any:
		for _, each := range v {
			dropMatches(each)
		}
	case map[string]any:
		for _, each := range v {
			dropMatches(each)
		}

		match, _, _ := unstructured.NestedStringSlice(v, "matchLabelKeys")
		mismatch, _, _ := unstructured.NestedStringSlice(v, "mismatchLabelKeys")
		selector, _ := v["labelSelector"].(map[string]any)
		expressions, _ := selector["matchExpressions"].([]any)
		written := slices.DeleteFunc(expressions, func(e any) bool {
			expression, _ := e.(map[string]any)
			key, _ := expression["key"].(string)
			return slices.Contains(match, key) || slices.Contains(mismatch, key)
		})

		if len(written) > 0 {
			selector["matchExpressions"] = written
		} else {
			delete(selector, "matchExpressions")
		}
	}
}

// jobForApply removes the selector and the labels that the API server generated from the UID of a job. The
// API server generates new ones, and refuses an object that already has them.
func jobForApply(o *unstructured.Unstructured, uid types.UID) {
	if manual, _, _ := unstructured.NestedBool(o.Object, "spec", "manualSelector"); manual {
		return
	}

	unstructured.RemoveNestedField(o.Object, "spec", "selector")
	for _, at := range [][]string{{"metadata", "labels"}, {"spec", "template", "metadata", "labels"}} {
		labels, found, err := unstructured.NestedStringMap(o.Object, at...)
		if err != nil || !found {
			continue
		}

		maps.DeleteFunc(labels, func(name, value string) bool {
			return (name == "controller-uid" || name == "batch.kubernetes.io/controller-uid") && value == string(uid)
		})
		if len(labels) == 0 {
			unstructured.RemoveNestedField(o.Object, at...)
			continue
		}
		// SetNestedStringMap cannot fail: NestedStringMap has read the labels through the same maps.
		_ = unstructured.SetNestedStringMap(o.Object, labels, at...)
	}
}

// Written returns a copy of an object with only the fields that users write: without the status, and without
// the fields that the API server or a controller has set.
func Written(o *unstructured.Unstructured) *unstructured.Unstructured {
	o = o.DeepCopy()
	ForApply(o)
	dropAnnotations(o, controllerAnnotations()...)
	if annotations, found, _ := unstructured.NestedMap(o.Object, "metadata", "annotations"); found && len(annotations) == 0 {
		unstructured.RemoveNestedField(o.Object, "metadata", "annotations")
	}

	for _, field := range map[string][]string{
		"Namespace":             {"finalizers"},
		"Node":                  {"podCIDR", "podCIDRs", "providerID"},
		"PersistentVolume":      {"claimRef"},
		"Pod":                   {"nodeName"},
		"PersistentVolumeClaim": {"volumeName"},
		"Service":               {"clusterIP", "clusterIPs", "healthCheckNodePort"},
	}[o.GetKind()] {
		unstructured.RemoveNestedField(o.Object, "spec", field)
	}

	if o.GroupVersionKind().GroupKind().String() == "Node" {
		dropConditionTaints(o)
	}
	return o
}

// dropConditionTaints removes the taints with which controllers mark the condition of a node.
func dropConditionTaints(o *unstructured.Unstructured) {
	taints, _, _ := unstructured.NestedSlice(o.Object, "spec", "taints")
	written := slices.DeleteFunc(taints, func(t any) bool {
		taint, _ := t.(map[string]any)
		key, _ := taint["key"].(string)
		return strings.HasPrefix(key, "node.kubernetes.io/") || strings.HasPrefix(key, "node.cloudprovider.kubernetes.io/")
	})
	if len(written) == 0 {
		unstructured.RemoveNestedField(o.Object, "spec", "taints")
		return
	}
	_ = unstructured.SetNestedSlice(o.Object, written, "spec", "taints") // cannot fail: NestedSlice has read this field
}

// controllerAnnotations returns the annotations in which controllers store their own data.
func controllerAnnotations() []string {
	return []string{
		"deployment.kubernetes.io/revision",
		"deprecated.daemonset.template.generation",
		"volume.kubernetes.io/storage-provisioner",
		"volume.beta.kubernetes.io/storage-provisioner",
		"autoscaling.alpha.kubernetes.io/conditions",
		"autoscaling.alpha.kubernetes.io/current-metrics",
		"control-plane.alpha.kubernetes.io/leader",
		corev1.EndpointsLastChangeTriggerTime,
	}
}

// MadeBy returns which component recreates an object without a user's request, as text for the user. It
// returns "" if the user has to recreate it.
func MadeBy(o *unstructured.Unstructured) string {
	switch o.GroupVersionKind().GroupKind().String() {
	case "Event", "Event.events.k8s.io":
		return "an event only records the past"
	case "Lease.coordination.k8s.io":
		return "its holder recreates it"
	case "CSINode.storage.k8s.io":
		return "the kubelet of its node recreates it"
	case "VolumeAttachment.storage.k8s.io":
		return "the volume is attached again when a pod needs it"
	case "ResourceSlice.resource.k8s.io":
		if slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.Kind == "Node" }) {
			return "the driver of its node recreates it"
		}
	case "CSIStorageCapacity.storage.k8s.io":
		if o.GetLabels()["csi.storage.k8s.io/managed-by"] != "" {
			return "its provisioner recreates it"
		}
	case "CertificateSigningRequest.certificates.k8s.io", "PodCertificateRequest.certificates.k8s.io":
		return "its requester creates a new one when needed"
	case "Endpoints":
		if byController(o, "endpoints.kubernetes.io/managed-by") || o.GetAnnotations()[corev1.EndpointsLastChangeTriggerTime] != "" {
			return "a controller creates it from its Service"
		}
	case "EndpointSlice.discovery.k8s.io":
		if byController(o, "endpointslice.kubernetes.io/managed-by") {
			return "a controller creates it from its Service"
		}
	case "IPAddress.networking.k8s.io":
		if o.GetLabels()["ipaddress.kubernetes.io/managed-by"] != "" {
			return "the API server creates it from its Service"
		}
	case "ConfigMap":
		if o.GetName() == "kube-root-ca.crt" {
			return "a controller creates it in every namespace"
		}
	case "APIService.apiregistration.k8s.io":
		if o.GetLabels()["kube-aggregator.kubernetes.io/automanaged"] != "" {
			return "the API server creates it"
		}
	case "Pod":
		if o.GetAnnotations()[corev1.MirrorPodAnnotationKey] != "" {
			return "the kubelet creates it from its manifest"
		}
		if labels := o.GetLabels(); labels["app.kubernetes.io/name"] == "etcd-restore" && labels["app.kubernetes.io/component"] == "helper" {
			return "etcd-restore creates its helper pods when it needs them"
		}
	}
	return ""
}

func byController(o *unstructured.Unstructured, label string) bool {
	return strings.Contains(o.GetLabels()[label], "-controller")
}

// IsWritten reports whether a user has written an object, rather than a controller or the cluster itself.
func IsWritten(o *unstructured.Unstructured) bool {
	if o.GetKind() == "ServiceAccount" && o.GetName() == "default" { // created in every namespace; a user may have added fields
		written := Written(o).Object
		metadata, _ := written["metadata"].(map[string]any)
		return len(written) > 3 || len(metadata) > 2
	}
	return !IsMade(o)
}

// IsMade reports whether a controller or the cluster itself has created an object. It needs only the kind
// and the metadata.
func IsMade(o *unstructured.Unstructured) bool {
	return MadeBy(o) != "" || slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.Controller != nil && *r.Controller })
}

// API servers store CustomResourceDefinitions as v1beta1, which they have not served since Kubernetes 1.22,
// and serve them as v1. All other objects are stored in a version that is served.
const (
	crdStored = "apiextensions.k8s.io/v1beta1"
	crdServed = "apiextensions.k8s.io/v1"
	crdKind   = "CustomResourceDefinition"
)

// serveCRD converts a CRD from the stored version to the served one, as
// k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1, conversion.go, does. In the stored version, the
// fields that are the same for all versions of the resource are outside of "versions".
func serveCRD(o *unstructured.Unstructured) {
	spec, ok := o.Object["spec"].(map[string]any)
	if o.GetAPIVersion() != crdStored || o.GetKind() != crdKind || !ok {
		return
	}

	o.SetAPIVersion(crdServed)
	versions, _ := spec["versions"].([]any)
	if name, ok := spec["version"].(string); ok && len(versions) == 0 {
		versions = []any{map[string]any{"name": name, "served": true, "storage": true}}
		spec["versions"] = versions
	}

	for of, field := range map[string]string{
		"validation": "schema", "subresources": "subresources",
		"additionalPrinterColumns": "additionalPrinterColumns", "selectableFields": "selectableFields",
	} {
		common, found := spec[of]
		delete(spec, of)
		for _, v := range versions {
			if version, ok := v.(map[string]any); ok && found && version[field] == nil {
				version[field] = runtime.DeepCopyJSONValue(common)
			}
		}
	}

	for _, v := range versions {
		if version, ok := v.(map[string]any); ok {
			renameColumns(version["additionalPrinterColumns"])
		}
	}

	delete(spec, "version")
	if keep, _ := spec["preserveUnknownFields"].(bool); !keep {
		delete(spec, "preserveUnknownFields")
	}
	serveConversion(spec)
}

func renameColumns(columns any) {
	list, _ := columns.([]any)
	for _, c := range list {
		column, ok := c.(map[string]any)
		if path, found := column["JSONPath"]; ok && found {
			column["jsonPath"] = path
			delete(column, "JSONPath")
		}
	}
}

// serveConversion moves the fields of a conversion webhook to where v1 has them.
func serveConversion(spec map[string]any) {
	conversion, ok := spec["conversion"].(map[string]any)
	if !ok {
		return
	}

	webhook := map[string]any{}
	for of, field := range map[string]string{"webhookClientConfig": "clientConfig", "conversionReviewVersions": "conversionReviewVersions"} {
		if v, found := conversion[of]; found {
			webhook[field] = v
		}
		delete(conversion, of)
	}

	if conversion["strategy"] == "Webhook" {
		conversion["webhook"] = webhook
	}
}
