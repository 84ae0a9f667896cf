package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
)

// cacheSample is the number of objects of each resource that are compared with etcd.
const cacheSample = 50

// staleCache returns how the cache of the API server at a URL differs from etcd, or "". They differ if etcd got older data
// while the API server kept running.
func (l *inspector) staleCache(ctx context.Context, server string) (difference string, err error) {
	f := l.facts
	file, err := f.Manifests.component(apiServer)
	if err != nil {
		return "", err
	}

	overrides, err := file.Manifest.FlagValue(apiServer, "etcd-servers-overrides")
	if err != nil {
		return "", err
	}
	prefix, known := f.Manifests.etcdPrefix()
	if !known || !f.servesAPIServer() {
		return "", nil
	}

	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()

	cfg, err := f.EtcdClient(l.node)
	if err != nil {
		return "", err
	}
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return "", err
	}
	defer client.Close()
	etcd, err := client.Raw(f.Live.Endpoint)
	if err != nil {
		return "", err
	}

	err = apiserver.Access{Server: server, Kubeconfigs: l.node.AdminConfigs()}.Ask(ctx, func(api *apiserver.Client, ctx context.Context) (err error) {
		difference, err = cacheComparison{api, etcd, prefix, overrides}.difference(ctx)
		return err
	})
	return difference, err
}

// servesAPIServer reports whether the etcd in Live serves the cluster's data to the API server of this node.
func (f *Facts) servesAPIServer() bool {
	servers, _ := f.Manifests.EtcdServers() // empty after an error
	urls := slices.Concat(f.Etcd.ListenClientURLs, f.Etcd.ClientURLs, []string{f.Live.Endpoint})
	serves := f.Live.Err == nil && !f.Live.Emptied && !f.Live.Status.Learner
	return serves && slices.ContainsFunc(servers, func(url string) bool { return slices.Contains(urls, url) })
}

// cacheComparison compares the cache of an API server with its etcd. It reads the cache first, and then etcd at the revision of
// the cache, with a quorum. So neither new writes nor a member that lags behind cause a difference.
type cacheComparison struct {
	api       *apiserver.Client
	etcd      clientv3.KV
	prefix    string // value of --etcd-prefix
	overrides string // value of --etcd-servers-overrides
}

// difference describes the first difference, or returns "".
func (c cacheComparison) difference(ctx context.Context) (string, error) {
	elsewhere := func(resource string) bool { return strings.Contains(c.overrides, "/"+path.Base(resource)+"#") }
	if !elsewhere("leases") {
		text, err := c.ahead(ctx)
		if err != nil {
			return "", err
		}
		if text != "" {
			return text, nil
		}
	}

	// When etcd has reached the revision of the cache again, only the objects show the difference.
	resources := []string{"/api/v1/namespaces", "/api/v1/configmaps", "/api/v1/pods", "/apis/apps/v1/deployments"}
	for _, resource := range slices.DeleteFunc(resources, elsewhere) {
		text, err := c.sample(ctx, resource)
		if err != nil {
			return "", err
		}
		if text != "" {
			return text, nil
		}
	}
	return "", nil
}

// ahead describes a cache with a revision that etcd has not reached, or returns "".
func (c cacheComparison) ahead(ctx context.Context) (string, error) {
	cached, err := c.api.CacheRevision(ctx)
	if err != nil {
		return "", err
	}
	now, err := c.etcd.Get(ctx, c.prefix, clientv3.WithCountOnly())
	if err != nil {
		return "", err
	}
	if cached <= now.Header.Revision {
		return "", nil
	}
	return fmt.Sprintf("its cache is at revision %d, but etcd only at %d", cached, now.Header.Revision), nil
}

// sample describes a cached object of a resource that etcd does not have in that version, or returns "".
func (c cacheComparison) sample(ctx context.Context, resource string) (string, error) {
	revision, versions, err := c.api.Cached(ctx, resource, cacheSample)
	if err != nil {
		return "", err
	}
	if len(versions) == 0 {
		return "", nil
	}

	kind := path.Base(resource)
	names := slices.Sorted(maps.Keys(versions))
	var reads []clientv3.Op
	for _, name := range names[:min(len(names), cacheSample)] {
		reads = append(reads, clientv3.OpGet(path.Join("/", c.prefix, kind, name), clientv3.WithRev(revision), clientv3.WithKeysOnly()))
	}

	stored, err := c.etcd.Txn(ctx).Then(reads...).Commit()
	switch {
	case errors.Is(err, rpctypes.ErrFutureRev):
		return fmt.Sprintf("its cache of %s is at revision %d, which etcd has not reached", kind, revision), nil
	case errors.Is(err, rpctypes.ErrCompacted): // normal for a resource that has not changed for minutes
		return "", nil
	case err != nil:
		return "", err
	}

	for i, r := range stored.Responses {
		if kvs := r.GetResponseRange().GetKvs(); len(kvs) == 0 || strconv.FormatInt(kvs[0].ModRevision, 10) != versions[names[i]] {
			return fmt.Sprintf("its cache has a version of %s/%s that etcd does not have", kind, names[i]), nil
		}
	}
	return "", nil
}
