package apiserver

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Cached returns the revision of the API server's cache for a resource, such as /api/v1/pods, and the resource versions of
// its first objects by NAMESPACE/NAME or NAME. An API server that cannot divide its cache into pages answers from etcd.
func (c *Client) Cached(ctx context.Context, resource string, limit int) (revision int64, versions map[string]string, err error) {
	// With the resource version 0, the API server would ignore the limit.
	return c.metadata(ctx, resource, map[string]string{
		"resourceVersion": "1", "resourceVersionMatch": string(metav1.ResourceVersionMatchNotOlderThan), "limit": strconv.Itoa(limit),
	})
}

// CacheRevision returns the revision of the API server's cache of Leases, which change every few seconds. Unlike Cached, it
// reads the cache in all versions of Kubernetes.
func (c *Client) CacheRevision(ctx context.Context) (int64, error) {
	revision, _, err := c.metadata(ctx, "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases",
		map[string]string{"resourceVersion": "0", "fieldSelector": "metadata.name=kube-scheduler"})
	return revision, err
}

// metadata lists objects without their content, and returns the same values as Cached.
func (c *Client) metadata(ctx context.Context, resource string, query map[string]string) (revision int64, versions map[string]string, err error) {
	limited, cancel := c.short(ctx)
	defer cancel()

	request := c.kube.Discovery().RESTClient().Get().AbsPath(resource).MaxRetries(0).
		SetHeader("Accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1")
	for name, value := range query {
		request.Param(name, value)
	}

	body, err := request.DoRaw(limited)
	if err != nil {
		return 0, nil, c.explain(ctx, "list "+resource, err)
	}

	var list metav1.PartialObjectMetadataList
	if err := json.Unmarshal(body, &list); err != nil {
		return 0, nil, fmt.Errorf("list %s: %s: %w", resource, c.server, err)
	}
	if revision, err = strconv.ParseInt(list.ResourceVersion, 10, 64); err != nil || revision <= 0 {
		return 0, nil, fmt.Errorf("list %s: %s: the API server answers with the revision %q", resource, c.server, list.ResourceVersion)
	}

	versions = map[string]string{}
	for _, o := range list.Items {
		versions[path.Join(o.Namespace, o.Name)] = o.ResourceVersion
	}
	return revision, versions, nil
}
