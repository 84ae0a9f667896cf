package noderestore

import (
	"context"
	"errors"
	"path"
	"regexp"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// updateConfig sets the new data directory in kubeadm's configuration. An upgrade generates etcd's manifest
// from it, and would otherwise return to the old data. The configuration is from the snapshot, so it may
// contain the directory from before an earlier restore. updateConfig does not change a directory that this
// etcd has never used, unless the decision adopts the path of the manifests.
func (m *machine) updateConfig(ctx context.Context) error {
	if !m.runsEtcd() || m.Part.Service() != "" {
		return nil // kubeadm does not manage etcd here
	}
	return m.askBoth(ctx, func(ctx context.Context, client *apiserver.Client, etcd apiserver.Etcd) error {
		dir, err := client.DataDir(ctx)
		if errors.Is(err, apiserver.ErrNoConfig) || errors.Is(err, kubeadm.ErrExternal) { // an upgrade does not touch this etcd
			return nil
		}
		if errors.Is(err, kubeadm.ErrConfig) { // kubeadm cannot use it either; the check DataDir reports it
			return nil
		}
		if err != nil {
			return err
		}

		if !m.plan.Decision.AdoptsPath && !datadir.SameOrigin(dir, m.Part.OldData) {
			return nil
		}

		err = apiserver.SetStoredDataDir(ctx, etcd, m.Prefix, m.Part.DataDir())
		if errors.Is(err, apiserver.ErrStored) { // the object may be encrypted, so change it through the API server
			_, err = client.SetDataDir(ctx, m.Part.DataDir())
		}
		return err
	})
}

// cleanEndpoints waits until the service "kubernetes" contains only running API servers. The snapshot also
// contains the API servers that existed when it was taken.
func (m *machine) cleanEndpoints(ctx context.Context) error {
	if !expiresEndpoints(m.flagsOf(nodesetup.APIServerComponent)) {
		return nil
	}
	return m.askBoth(ctx, func(ctx context.Context, client *apiserver.Client, etcd apiserver.Etcd) error {
		if _, err := client.RemoveOrphans(ctx, etcd, m.Prefix); err != nil {
			return err
		}
		return client.WaitEndpoints(ctx)
	})
}

// expiresEndpoints reports whether an API server with these flags removes the addresses of stopped API servers. With
// another reconciler, they would stay however long a run waits.
func expiresEndpoints(flag func(name string) string) bool {
	reconciler := flag("endpoint-reconciler-type")
	return reconciler == "" || reconciler == "lease"
}

// askBoth is like AskAPI, but also passes a client for the node's etcd.
func (m *machine) askBoth(ctx context.Context, ask func(context.Context, *apiserver.Client, apiserver.Etcd) error) error {
	return m.AskAPI(ctx, func(client *apiserver.Client, ctx context.Context) error {
		etcd, endpoint, err := m.DialEtcd(ctx) // only now, because an etcd runs if its API server is ready
		if err != nil {
			return err
		}
		defer etcd.Close()
		raw, err := etcd.Raw(endpoint)
		if err != nil {
			return err
		}
		return ask(ctx, client, raw)
	})
}

func (m *machine) tidy(ctx context.Context) error {
	m.awaitRelease(ctx)
	m.dropReleased(ctx)
	return errors.Join(m.Tidy(ctx), m.keepArchive(inventory.Spool))
}

// helperName matches the names of the pods through which a workstation executes commands on a node.
var helperName = regexp.MustCompile(`^etcd-restore-[0-9a-f]{10}$`)

// helpersTimeout limits the time for copying helper pods, because the control plane is stopped or about to
// stop.
const helpersTimeout = time.Second

// noteHelpers reads the current helper pods from etcd, because they are not in the snapshot. Without them,
// the kubelets would end those pods. A workstation that is watching the run would have to create new ones,
// which a webhook from the snapshot may refuse.
func (m *machine) noteHelpers(ctx context.Context) {
	if !m.Part.Served.API {
		return // without an API server, no workstation uses helper pods
	}
	withEtcd(ctx, m.Etcd, func(ctx context.Context, etcd clientv3.KV) {
		m.helpers = readHelpers(ctx, etcd, m.Prefix)
	})
}

// keepHelpers writes these helper pods to the new etcd before an API server starts.
func (m *machine) keepHelpers(ctx context.Context) {
	if len(m.helpers) == 0 {
		return
	}
	withEtcd(ctx, m.loggedIn(m.endpoints()[0]), func(ctx context.Context, etcd clientv3.KV) {
		writeHelpers(ctx, etcd, m.helpers, m.plan.Decision.Revision)
	})
}

// withEtcd calls do with a client for the node's own etcd. It ignores errors, because a restore does not
// need the helper pods.
func withEtcd(ctx context.Context, cfg etcdclient.Config, do func(context.Context, clientv3.KV)) {
	ctx, cancel := context.WithTimeout(ctx, helpersTimeout)
	defer cancel()
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return
	}
	defer client.Close()
	if raw, err := client.Raw(cfg.Endpoints[0]); err == nil {
		do(ctx, raw)
	}
}

// readHelpers returns the values of the helper pods that may be in use, by key. The previous command may have deleted its
// pod a moment ago. If that pod counted as in use, its copy from the snapshot would stay, which nothing deletes.
func readHelpers(ctx context.Context, etcd clientv3.KV, prefix string) map[string]string {
	helpers := map[string]string{}
	found, err := etcd.Get(ctx, path.Join("/", prefix, "pods/kube-system/etcd-restore-"), clientv3.WithPrefix())
	if err != nil {
		return nil
	}
	for _, kv := range found.Kvs {
		if key := string(kv.Key); helperName.MatchString(path.Base(key)) && !isDeleted(key, kv.Value) {
			helpers[key] = string(kv.Value)
		}
	}
	return helpers
}

// isDeleted reports whether a stored object is being deleted. It returns false if the value is encrypted.
func isDeleted(key string, value []byte) bool {
	object, err := kubeobject.Decoder{}.Content(key, value, 0)
	return err == nil && object.GetDeletionTimestamp() != nil
}

// writeHelpers adds pods, and replaces their older versions from the snapshot. It keeps pods that were written after the
// revision restored, because another node has written them.
func writeHelpers(ctx context.Context, etcd clientv3.KV, helpers map[string]string, restored int64) {
	for key, value := range helpers {
		unwritten := clientv3.Compare(clientv3.ModRevision(key), "<", restored+1)
		_, _ = etcd.Txn(ctx).If(unwritten).Then(clientv3.OpPut(key, value)).Commit()
	}
}

// removeHelpers removes the helper pods and the mirror pods of jobs from the snapshot. There is a helper pod whenever a
// snapshot is taken through the API server. If a webhook refuses to remove a pod, the run continues anyway, because
// the pod ends by itself.
func (m *machine) removeHelpers(ctx context.Context) error {
	inUse := map[string]bool{}
	for key := range m.helpers {
		inUse[path.Base(key)] = true
	}
	_ = m.AskAPI(ctx, func(client *apiserver.Client, ctx context.Context) error {
		return client.RemoveHelpers(ctx, m.Run.State().Begun, inUse)
	})
	return ctx.Err()
}
