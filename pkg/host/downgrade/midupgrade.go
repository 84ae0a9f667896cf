package downgrade

import (
	"bytes"
	"fmt"
	"path"
	"slices"

	"github.com/coreos/go-semver/semver"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// An upgrade reaches the data in this order: the new API server creates its built-in objects, the kubelet writes the new
// image into the status of the old mirror pod, the kubelet replaces that pod, and kubeadm changes its configuration. From
// the first of these steps on, the older version may be unable to read the data.

// checkNotUpgrading checks that no component had a newer minor version than the cluster.
func (p *Past) checkNotUpgrading(cluster *semver.Version) error {
	for _, pod := range p.Pods {
		for _, was := range []*semver.Version{versionOf(pod.Image), versionOf(pod.running)} {
			if pod.Component != nodesetup.EtcdComponent && was != nil && cluster.LessThan(*was) && notation.MinorVersion(was) != notation.MinorVersion(cluster) {
				return duringUpgrade(cluster, pod, was)
			}
		}
	}
	if s := p.starts; s.hasPods && s.created > s.reported {
		return hint.New(fmt.Errorf("%w: the snapshot may have been taken during an upgrade: the cluster had Kubernetes v%s, and an API server of an unknown version had just created %s at revision %d",
			ErrRefused, cluster, s.object, s.created), earlier)
	}
	return nil
}

func duringUpgrade(cluster *semver.Version, pod Pod, was *semver.Version) error {
	name := pod.Component
	if name == nodesetup.APIServerComponent {
		name = "the API server"
	}
	return hint.New(fmt.Errorf("%w: the snapshot was taken during an upgrade: the cluster had Kubernetes v%s, and %s of %s had v%s",
		ErrRefused, cluster, name, pod.Node, was), earlier)
}

// starts shows whether an API server has started whose version is not in the snapshot yet. An API server only creates
// built-in objects at its start, if it has another version or other flags than before. Its kubelet then reports it as
// ready.
type starts struct {
	object   string // the newest built-in object, such as apiservices/v1.apps
	created  int64  // revision at which that object was created; 0 if there is none
	reported int64  // revision of the last change of an API server's mirror pod or of kubeadm's configuration
	hasPods  bool   // the kubelets create mirror pods in this cluster
}

// addObject notes an object if an API server has created it at its start.
func (s *starts) addObject(c keyspace.Change) {
	if c.Create <= s.created {
		return
	}
	for _, resource := range []string{"apiservices", "clusterroles", "clusterrolebindings", "roles", "rolebindings"} {
		if !bytes.Contains(c.Key, []byte("/"+resource+"/")) {
			continue
		}
		if object, ok := decode[metav1.PartialObjectMetadata](c); ok && isBuiltIn(&object.ObjectMeta) {
			s.object = path.Join(resource, object.Name)
			s.created = c.Create
		}
	}
}

// isBuiltIn reports whether an API server has created an object at its start. Add-ons also use the label of its roles.
func isBuiltIn(object *metav1.ObjectMeta) bool {
	if object.Labels["kube-aggregator.kubernetes.io/automanaged"] == "onstart" {
		return true
	}
	if object.Labels["kubernetes.io/bootstrapping"] != "rbac-defaults" {
		return false
	}
	return slices.ContainsFunc(object.ManagedFields, func(f metav1.ManagedFieldsEntry) bool { return f.Manager == nodesetup.APIServerComponent })
}
