package node

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// userKeys returns the prefixes of keys that exist only if a user has set up the cluster. kubeadm writes
// the first ones. API servers, controllers and kubelets never create the other objects by themselves.
func userKeys() []string {
	return []string{
		"/configmaps/kube-system/kubeadm-config", "/configmaps/kube-system/kubelet-config", "/configmaps/kube-public/cluster-info", "/clusterroles/kubeadm:",
		"/deployments/", "/daemonsets/", "/statefulsets/", "/cronjobs/", "/persistentvolumes/", "/apiextensions.k8s.io/customresourcedefinitions/",
	}
}

// serverKeys returns the prefixes of keys that every API server creates again within seconds if they are
// missing. An API server that kept running while etcd lost its data writes events first.
func serverKeys() []string { return []string{"/namespaces/", "/masterleases/", "/leases/", "/events/"} }

// compactKey is the only key of an API server that does not begin with its prefix.
const compactKey = "compact_rev_key"

// ownObjects is the maximum number of revisions that an API server needs to create its own objects in an
// empty etcd. If they were created at a later revision, the keys were deleted, and not the data directory.
const ownObjects = 200

// Emptied reports whether a running etcd has lost its cluster, so that it contains only keys that API
// servers write by themselves. anew reports whether etcd has also started with an empty data directory.
// This happens if the data of the first member of a kubeadm cluster is deleted: it creates a new cluster,
// which looks healthy to all clients.
func (m *Manifests) Emptied(ctx context.Context, client *etcdclient.Client, endpoint string) (emptied, anew bool, err error) {
	prefix, known := m.etcdPrefix()
	if !known {
		return false, false, nil
	}
	return emptiedBelow(ctx, client, endpoint, prefix)
}

// emptied is like [Manifests.Emptied], but also works on a host of etcd, which has no manifest of an API server.
// That etcd may belong to another program, so it only counts as emptied if an API server has written to it.
func (l *inspector) emptied(ctx context.Context, client *etcdclient.Client, endpoint string) (emptied, anew bool, err error) {
	if l.hasServer() || l.facts.Layout.Name != "" {
		return l.facts.Manifests.Emptied(ctx, client, endpoint)
	}
	for _, below := range []string{"/namespaces/", "/masterleases/"} { // an etcd for events has neither
		has, err := client.Has(ctx, endpoint, standardPrefix+below)
		if err != nil {
			return false, false, err
		}
		if has {
			return emptiedBelow(ctx, client, endpoint, standardPrefix)
		}
	}
	return false, false, nil
}

// emptiedBelow returns the results of [Manifests.Emptied] for API servers whose keys have this prefix.
func emptiedBelow(ctx context.Context, client *etcdclient.Client, endpoint, prefix string) (emptied, anew bool, err error) {
	for _, below := range userKeys() {
		has, err := client.Has(ctx, endpoint, prefix+below)
		if err != nil {
			return false, false, err
		}
		if has {
			return false, false, nil
		}
	}

	for _, below := range serverKeys() {
		k, err := client.Oldest(ctx, endpoint, prefix+below)
		if err != nil {
			return false, false, err
		}
		if k != nil {
			return true, k.Create <= ownObjects, nil
		}
	}

	k, err := client.Oldest(ctx, endpoint, "")
	switch {
	case err != nil:
		return false, false, err
	case k == nil:
		return true, true, nil
	}

	emptied = string(k.Key) == compactKey
	return emptied, emptied && k.Create <= ownObjects, nil
}

// standardPrefix is the prefix of the keys of an API server without --etcd-prefix.
const standardPrefix = "/registry"

// etcdPrefix returns the prefix of the API server's keys. If the manifests cannot be read, it returns the
// default. That is safe, because an etcd with any other keys does not count as emptied.
func (m *Manifests) etcdPrefix() (prefix string, known bool) {
	if m.Folder == nil {
		return standardPrefix, m.Err != nil && !errors.Is(m.Err, fs.ErrNotExist)
	}
	file, err := m.Folder.Component("kube-apiserver")
	if err != nil {
		return "", false
	}
	prefix, err = file.Manifest.FlagValue("kube-apiserver", "etcd-prefix")
	return cmp.Or(prefix, standardPrefix), err == nil
}

// began returns when the content of a data directory was created. etcd changes the modification time of member at each
// start, so that time only counts if it is earlier, as in a copy, or if the file system has no other.
func began(dir string) time.Time {
	member := string(datadir.MemberDirOf(dir))
	info, err := os.Stat(member)
	if err != nil {
		return time.Time{}
	}
	if born, known := birthTime(member); known && born.Before(info.ModTime()) {
		return born
	}
	return info.ModTime()
}

// created returns the value of Data.Created. Unlike began, it uses no time that a copy can keep.
func created(dir string) time.Time {
	member, memberKnown := birthTime(string(datadir.MemberDirOf(dir)))
	database, databaseKnown := birthTime(datadir.DBPath(dir))
	if !memberKnown || !databaseKnown {
		return time.Time{}
	}
	if member.After(database) {
		return member
	}
	return database
}
