package etcdtest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// KubernetesOptions configures the amount of data of LoadKubernetes. The zero value is a small cluster that loads in a
// second or two.
type KubernetesOptions struct {
	Nodes   int    // number of nodes, each with a lease that is renewed every round; 0 means 5
	Pods    int    // number of pods, each updated once per round; 0 means 50
	Rounds  int    // rounds of updates after the creation; 0 means 3
	Compact bool   // compact before the last round
	Seed    uint64 // of the random values
}

// Kubernetes simulates a control plane that writes into etcd. It remembers the mod revision of each key, as a watch
// cache does.
type Kubernetes struct {
	Revision  int64 // after the last write
	Compacted int64 // revision of the last compaction; 0 if there was none
	Writes    int
	Deleted   int
	Leases    []clientv3.LeaseID

	client   *clientv3.Client
	opts     KubernetesOptions
	random   *rand.Rand
	versions map[string]int64
	round    int
	err      error // the first error, after which nothing else is written
}

// LoadKubernetes writes the same kinds of data as API servers: objects of several sizes below /registry, which are
// created and updated by transactions that compare the mod revision. Some are deleted. Events and API server endpoints
// have leases.
func LoadKubernetes(ctx context.Context, client *clientv3.Client, opts KubernetesOptions) (*Kubernetes, error) {
	opts.Nodes = cmp.Or(opts.Nodes, 5)
	opts.Pods = cmp.Or(opts.Pods, 50)
	opts.Rounds = cmp.Or(opts.Rounds, 3)
	k := &Kubernetes{
		client:   client,
		opts:     opts,
		random:   rand.New(rand.NewPCG(opts.Seed, 1)),
		versions: make(map[string]int64),
	}
	k.create(ctx)
	for round := range opts.Rounds {
		if opts.Compact && round == opts.Rounds-1 {
			k.compact(ctx)
		}
		k.update(ctx)
	}
	return k, k.err
}

// Churn writes more rounds of updates.
func (k *Kubernetes) Churn(ctx context.Context, rounds int) error {
	for range rounds {
		k.update(ctx)
	}
	return k.err
}

func (k *Kubernetes) create(ctx context.Context) {
	for _, name := range []string{"default", "kube-system", "kube-node-lease", "shop"} {
		k.put(ctx, "/registry/namespaces/"+name, 300, 0)
	}
	for i := range k.opts.Nodes {
		k.put(ctx, fmt.Sprintf("/registry/minions/node-%d", i), 6<<10, 0)
	}
	k.put(ctx, "/registry/configmaps/shop/catalogue", 96<<10, 0)
	k.put(ctx, "/registry/secrets/shop/tls", 4<<10, 0)
	k.put(ctx, "/registry/services/specs/shop/web", 900, 0)
	k.put(ctx, "/registry/masterleases/10.0.0.1", 60, k.grant(ctx, 600))
	for i := range k.opts.Pods {
		k.put(ctx, pod(i), 2<<10, 0)
	}
}

// update writes one round of updates: kubelets renew their leases, pods change, and one pod in ten is replaced, with an
// event.
func (k *Kubernetes) update(ctx context.Context) {
	for i := range k.opts.Nodes {
		k.put(ctx, fmt.Sprintf("/registry/leases/kube-node-lease/node-%d", i), 400, 0)
	}
	events := k.grant(ctx, 3600)
	for i := range k.opts.Pods {
		if i%10 == k.round%10 {
			k.delete(ctx, pod(i))
			k.put(ctx, fmt.Sprintf("/registry/events/shop/web-%d.%d", i, k.round), 700, events)
		}
		k.put(ctx, pod(i), 2<<10+k.random.IntN(1<<10), 0)
	}
	k.round++
}

func pod(i int) string { return fmt.Sprintf("/registry/pods/shop/web-%d", i) }

// put creates or updates a key. It fails if another client has changed the key.
func (k *Kubernetes) put(ctx context.Context, key string, size int, lease clientv3.LeaseID) {
	k.commit(ctx, key, clientv3.OpPut(key, k.value(size), clientv3.WithLease(lease)))
	k.versions[key] = k.Revision
}

func (k *Kubernetes) delete(ctx context.Context, key string) {
	k.commit(ctx, key, clientv3.OpDelete(key))
	delete(k.versions, key)
	k.Deleted++
}

func (k *Kubernetes) commit(ctx context.Context, key string, op clientv3.Op) {
	if k.err != nil {
		return
	}
	unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", k.versions[key])
	resp, err := k.client.Txn(ctx).If(unchanged).Then(op).Commit()
	switch {
	case err != nil:
		k.err = fmt.Errorf("write %s: %w", key, err)
	case !resp.Succeeded:
		k.err = fmt.Errorf("write %s: another client has changed it", key)
	default:
		k.Revision = resp.Header.Revision
		k.Writes++
	}
}

func (k *Kubernetes) grant(ctx context.Context, seconds int64) clientv3.LeaseID {
	if k.err != nil {
		return 0
	}
	resp, err := k.client.Grant(ctx, seconds)
	if err != nil {
		k.err = fmt.Errorf("grant a lease: %w", err)
		return 0
	}
	k.Leases = append(k.Leases, resp.ID)
	return resp.ID
}

func (k *Kubernetes) compact(ctx context.Context) {
	if k.err != nil {
		return
	}
	k.Compacted = k.Revision
	if _, err := k.client.Compact(ctx, k.Revision, clientv3.WithCompactPhysical()); err != nil {
		k.err = fmt.Errorf("compact at revision %d: %w", k.Revision, err)
	}
}

// value returns a random value that begins like an object of the API server. It compresses to half of its size, as text
// does.
func (k *Kubernetes) value(size int) string {
	noise := make([]byte, size/2)
	for i := range noise {
		noise[i] = byte(k.random.Uint32())
	}
	return "k8s\x00" + hex.EncodeToString(noise)
}

// Diff returns a description of the first key whose value, revisions or lease differ between two states of a cluster, or
// "" if they are equal.
func Diff(want, got []*mvccpb.KeyValue) string {
	for i, w := range want {
		if i >= len(got) || !bytes.Equal(w.Key, got[i].Key) {
			return fmt.Sprintf("%s is missing, or another key was added before it", w.Key)
		}
		if g := got[i]; !bytes.Equal(w.Value, g.Value) || w.ModRevision != g.ModRevision ||
			w.CreateRevision != g.CreateRevision || w.Version != g.Version || w.Lease != g.Lease {
			return fmt.Sprintf("%s changed: mod revision %d, was %d", w.Key, g.ModRevision, w.ModRevision)
		}
	}
	if len(got) > len(want) {
		return fmt.Sprintf("%s is new", got[len(want)].Key)
	}
	return ""
}
