package undo

import (
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

const rbacGroup = "rbac.authorization.k8s.io"

// reference is a field that contains the name of another object.
type reference struct {
	field    string // separated by dots; lists on the way are searched
	resource string
	global   bool // the resource has no namespaces
}

// podReferences returns the references in the spec of a pod.
func podReferences() []reference {
	all := []reference{
		{"serviceAccountName", "serviceaccounts", false},
		{"imagePullSecrets.name", "secrets", false},
		{"priorityClassName", "priorityclasses.scheduling.k8s.io", true},
		{"runtimeClassName", "runtimeclasses.node.k8s.io", true},
		{"resourceClaims.resourceClaimName", "resourceclaims.resource.k8s.io", false},
		{"resourceClaims.resourceClaimTemplateName", "resourceclaimtemplates.resource.k8s.io", false},
		{"volumes.persistentVolumeClaim.claimName", claimResource, false},
		{"volumes.configMap.name", "configmaps", false},
		{"volumes.secret.secretName", "secrets", false},
		{"volumes.csi.nodePublishSecretRef.name", "secrets", false},
		{"volumes.projected.sources.configMap.name", "configmaps", false},
		{"volumes.projected.sources.secret.name", "secrets", false},
	}
	for _, containers := range []string{"containers.", "initContainers."} {
		all = append(all,
			reference{containers + "env.valueFrom.configMapKeyRef.name", "configmaps", false},
			reference{containers + "env.valueFrom.secretKeyRef.name", "secrets", false},
			reference{containers + "envFrom.configMapRef.name", "configmaps", false},
			reference{containers + "envFrom.secretRef.name", "secrets", false})
	}
	return all
}

// referencesOf returns the references of a built-in object.
func referencesOf(o *unstructured.Unstructured) []reference {
	inPod := func(spec string) []reference {
		all := podReferences()
		for n := range all {
			all[n].field = spec + all[n].field
		}
		return all
	}

	switch groupKind(o) {
	case "Pod":
		return inPod("spec.")
	case "Deployment.apps", "ReplicaSet.apps", "DaemonSet.apps", "Job.batch", "ReplicationController":
		return inPod("spec.template.spec.")
	case "StatefulSet.apps":
		return append(inPod("spec.template.spec."), reference{"spec.serviceName", "services", false})
	case "CronJob.batch":
		return inPod("spec.jobTemplate.spec.template.spec.")
	case "PersistentVolumeClaim":
		return []reference{{"spec.volumeName", volumeResource, true}, {"spec.storageClassName", "storageclasses.storage.k8s.io", true}}
	case "ServiceAccount":
		return []reference{{"imagePullSecrets.name", "secrets", false}}
	case "Ingress.networking.k8s.io":
		return []reference{{"spec.tls.secretName", "secrets", false}}
	case "RoleBinding." + rbacGroup, "ClusterRoleBinding." + rbacGroup:
		if text(o, "roleRef", "kind") == "Role" {
			return []reference{{"roleRef.name", "roles." + rbacGroup, false}}
		}
		return []reference{{"roleRef.name", "clusterroles." + rbacGroup, true}}
	}
	return nil
}

// needs returns the objects without which an object does not work, except for its namespace and its CRD.
func (s Snapshot) needs(at kubeobject.Path, o *unstructured.Unstructured) (paths []kubeobject.Path) {
	for _, r := range referencesOf(o) {
		namespace := at.Namespace
		if r.global {
			namespace = ""
		}
		for _, name := range namesAt(o.Object, strings.Split(r.field, ".")) {
			paths = append(paths, pathOf(r.resource, namespace, name))
		}
	}

	switch groupKind(o) {
	case "StatefulSet.apps":
		paths = append(paths, s.claimsOf(at, o)...)
	case "Secret": // the token controller deletes a token without its account
		paths = append(paths, pathOf("serviceaccounts", at.Namespace, o.GetAnnotations()[corev1.ServiceAccountNameKey]))
	}
	return paths
}

// namesAt returns the strings in a field.
func namesAt(value any, field []string) (names []string) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			names = append(names, namesAt(element, field)...)
		}
	case map[string]any:
		if len(field) > 0 {
			return namesAt(value[field[0]], field[1:])
		}
	case string:
		if len(field) == 0 {
			return []string{value}
		}
	}
	return names
}

// claimsOf returns the claims that the pods of a StatefulSet use. Their names are TEMPLATE-SET-ORDINAL.
func (s Snapshot) claimsOf(at kubeobject.Path, set *unstructured.Unstructured) (paths []kubeobject.Path) {
	first, _, _ := unstructured.NestedInt64(set.Object, "spec", "ordinals", "start")
	replicas, found, _ := unstructured.NestedInt64(set.Object, "spec", "replicas")
	if !found {
		replicas = 1
	}
	replicas = min(replicas, int64(s.Index.Len())) // the snapshot cannot contain more claims

	for _, template := range namesAt(set.Object, []string{"spec", "volumeClaimTemplates", "metadata", "name"}) {
		// A set without pods is scaled up again later, so the claims after its last ordinal count as well.
		for n := int64(0); ; n++ {
			path := pathOf(claimResource, at.Namespace, template+"-"+at.Name+"-"+strconv.FormatInt(first+n, 10))
			if _, exists := s.find(path); exists {
				paths = append(paths, path)
			} else if n >= replicas {
				break
			}
		}
	}
	return paths
}
