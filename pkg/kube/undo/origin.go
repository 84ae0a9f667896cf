package undo

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// ErrOtherCluster is returned if the snapshot is from another cluster.
var ErrOtherCluster = undosource.ErrOtherCluster

// checkOrigin returns nil if the snapshot is from this cluster.
func (c *Cluster) checkOrigin(ctx context.Context, s Snapshot) error {
	if c.AllowOtherCluster {
		return nil
	}

	stored, storedErr := s.uidOf(namespaceOf(metav1.NamespaceSystem))
	if err := ofDatabase(storedErr); err != nil {
		return err
	}
	system, liveErr := c.lookUp(ctx, namespaceOf(metav1.NamespaceSystem))
	if err := ofConnection(liveErr); err != nil {
		return err
	}
	revision, err := c.revision(ctx)
	if err != nil {
		return err
	}

	o := undosource.Origin{
		Source:  undosource.Identity{UID: string(stored), Revision: min(s.Index.Revision, cmp.Or(s.Index.RaisedFrom, s.Index.Revision))},
		Cluster: undosource.Identity{Revision: revision},
	}
	if system != nil {
		o.Cluster.UID = string(system.GetUID())
	}

	switch {
	case storedErr != nil:
		o.Unidentified = "its namespace kube-system cannot be read: " + storedErr.Error()
	case liveErr != nil:
		o.Unidentified = reason(liveErr)
	case o.Source.UID == "" && o.Cluster.UID == "":
		return nil
	case o.Source.UID == "" || o.Cluster.UID == "":
		o.Unidentified = "only one of them has the namespace kube-system"
	default:
		return o.Check()
	}

	if o.Source.IDs, err = s.flowControlUIDs(); err != nil {
		return err
	}
	if o.Cluster.IDs, err = c.flowControlUIDs(ctx); err != nil {
		return err
	}
	return o.Check()
}

// revision returns the revision of the cluster's etcd, which is the version of a list. It returns 0 if the user may not list
// namespaces.
func (c *Cluster) revision(ctx context.Context) (int64, error) {
	namespaces := namespaceOf("").Resource.WithVersion("v1")
	list, err := c.dynamic.Resource(namespaces).List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return 0, ofConnection(err)
	}
	revision, _ := strconv.ParseInt(list.GetResourceVersion(), 10, 64) // other storage than etcd may have other versions
	return revision, nil
}

// uidOf returns the UID of an object, or "" if the snapshot does not contain it.
func (s Snapshot) uidOf(path kubeobject.Path) (types.UID, error) {
	e, found := s.find(path)
	if !found {
		return "", nil
	}
	m, err := s.Index.Metadata(e)
	if err != nil {
		return "", err
	}
	return m.UID, nil
}

// flowControlUIDs returns the UIDs of the FlowSchemas and the priority levels in the snapshot.
func (s Snapshot) flowControlUIDs() (uids []string, err error) {
	for _, resource := range []string{"flowschemas", "prioritylevelconfigurations"} {
		for e := range s.Index.Of(schema.GroupResource{Group: flowcontrolv1.GroupName, Resource: resource}) {
			m, err := s.Index.Metadata(e)
			if err := ofDatabase(err); err != nil {
				return nil, err
			}
			if err == nil && m.UID != "" {
				uids = append(uids, string(m.UID))
			}
		}
	}
	return uids, nil
}

// flowControlUIDs returns the UIDs of the FlowSchema and the priority level of this user's requests. The API server sends
// them with every answer, so this needs no permissions.
func (c *Cluster) flowControlUIDs(ctx context.Context) ([]string, error) {
	client, is := c.discovery.RESTClient().(*rest.RESTClient)
	if !is {
		return nil, nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, client.Get().AbsPath("/version").URL().String(), nil)
	if err != nil {
		return nil, err
	}
	answer, err := client.Client.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()

	return []string{
		answer.Header.Get(flowcontrolv1.ResponseHeaderMatchedFlowSchemaUID),
		answer.Header.Get(flowcontrolv1.ResponseHeaderMatchedPriorityLevelConfigurationUID),
	}, nil
}
