package noderestore

import (
	"context"
	"path"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
)

// leasesTimeout limits dropLeases.
const leasesTimeout = 10 * time.Second

// released reports whether the run has received journal.Release. It returns false if that is not known.
func (m *machine) released() bool {
	received, err := m.Run.Told(journal.Release)
	return err == nil && received
}

// dropReleased removes the leases of the controllers if journal.Release has arrived since the last call. In a quick restore,
// it arrives after the controllers have started. It must only be called after the commit point.
func (m *machine) dropReleased(ctx context.Context) {
	if m.leasesDropped || !m.released() {
		return
	}
	m.leasesDropped = true
	m.dropLeases(ctx, true)
}

// releaseDelay is how long after the start of a run a workstation sends journal.Release if no member had data: the
// duration of a lease, and time for the delivery.
const releaseDelay = nodesetup.DefaultLeaseDuration + 2*time.Second

// awaitRelease waits for journal.Release while a workstation may still send it. A quick restore would end before that, and
// its controllers would wait for a whole lease from their own start.
func (m *machine) awaitRelease(ctx context.Context) {
	byWorkstation := m.plan.HoldSeconds > 0
	if !byWorkstation || len(m.plan.Decision.Old) > 0 || len(m.elections()) == 0 {
		return
	}

	ctx, cancel := context.WithDeadline(ctx, m.firstBegun(StepGo).Add(releaseDelay))
	defer cancel()
	for ctx.Err() == nil && !m.released() {
		task.Wait(ctx, signalInterval)
	}
}

// dropLeases removes entries of the snapshot whose expiry the new control plane would wait for. It must only be called
// after the commit point. It ignores errors, because the entries also expire. controllers selects the leases of the
// controllers, too.
func (m *machine) dropLeases(ctx context.Context, controllers bool) {
	if m.Server == "" { // only an API server's flags contain the prefix of the keys
		return
	}

	var elections []nodesetup.Election
	if controllers {
		elections = m.elections()
	}

	ctx, cancel := context.WithTimeout(ctx, leasesTimeout)
	defer cancel()
	client, endpoint, err := m.DialEtcd(ctx)
	if err != nil {
		return
	}
	defer client.Close()

	if etcd, err := client.Raw(endpoint); err == nil {
		dropLeases(ctx, etcd, m.Prefix, m.plan.Decision.Revision, elections)
	}
}

// elections returns the elections of the node's controllers.
func (m *machine) elections() (all []nodesetup.Election) {
	for _, name := range nodesetup.Controllers() {
		if m.Part.Runs(name) {
			all = append(all, nodesetup.ElectionOf(name, m.flagsOf(name)))
		}
	}
	return all
}

// flagsOf returns a function that returns the value of a flag with which the run has found a component. The value is ""
// if the flag is not set or not known.
func (m *machine) flagsOf(component string) func(name string) string {
	file, err := m.Part.Manifest(m.Run, component)
	return func(name string) string {
		if err != nil {
			return ""
		}
		value, _ := file.Manifest.FlagValue(component, name)
		return value
	}
}

// dropLeases removes the addresses of the API servers, because each running one adds its own again. It also
// removes the leases of the elections. It keeps each key that was written after
// the revision restored, so that it never removes the lease of a running program, and needs no clock.
func dropLeases(ctx context.Context, etcd clientv3.KV, prefix string, restored int64, elections []nodesetup.Election) {
	var keys []string
	for _, e := range elections {
		if !e.Disabled {
			keys = append(keys, path.Join("/", prefix, "leases", e.Namespace, e.Lease))
		}
	}
	if servers, err := etcd.Get(ctx, path.Join("/", prefix, "masterleases")+"/", clientv3.WithPrefix(), clientv3.WithKeysOnly()); err == nil {
		for _, kv := range servers.Kvs {
			keys = append(keys, string(kv.Key))
		}
	}

	for _, key := range keys {
		_, _ = etcd.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "<", restored+1)).Then(clientv3.OpDelete(key)).Commit()
	}
}
