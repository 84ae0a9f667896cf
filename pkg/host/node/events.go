package node

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Large clusters store events in an etcd cluster of their own, whose members often run on the hosts of the main one.
// It is never restored, and must not be mistaken for the main one, in particular while that is down or has lost its
// manifest. The flags of an API server distinguish them. Hosts without an API server need the keys in the data.

// isForEvents reports whether an etcd stores only events.
func (l *inspector) isForEvents(ctx context.Context, e *Etcd) bool {
	if !e.flagsKnown() {
		return false
	}

	servers, _ := l.facts.Manifests.EtcdServers()                          // empty without an API server
	overrides, _ := l.facts.Manifests.serverFlag("etcd-servers-overrides") // /events#https://10.0.0.1:2383;https://10.0.0.2:2383
	others := strings.FieldsFunc(overrides, func(r rune) bool { return strings.ContainsRune("#;,", r) })

	own := slices.Concat(e.ClientURLs, e.ListenClientURLs)
	for _, urls := range []func([]string) []string{slices.Clone[[]string], portsOf} { // a proxy or another name for the host can change the URL, but rarely the port
		switch {
		case overlap(urls(own), urls(servers)):
			return false
		case overlap(urls(own), urls(others)):
			return true
		}
	}

	return e.StorageErr == nil && l.storesEvents(ctx, e.Storage.Data.HostPath())
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return s != "" && slices.Contains(b, s) })
}

// enoughKeys is the number of records after which a database with only events is known to belong to an etcd for events.
// The main etcd can have a few events and nothing else, after its data was deleted and an API server has written to it
// again. With fewer records, the path decides.
const enoughKeys = 1000

// storesEvents reports whether a data directory belongs to an etcd that stores only events. If the directory has too few
// keys to know this, or if they cannot be read, its path decides.
func (l *inspector) storesEvents(ctx context.Context, dir string) bool {
	var events, all int
	err := snapshot.Peek(ctx, datadir.MemberDirOf(l.node.Path(dir)).DB(), func(f *snapshot.File) error {
		events = 0
		all = 0
		keys, err := f.Keyspace()
		if err != nil {
			return err
		}

		_, err = keys.Any(ctx, func(kv schema.KeyValue) bool {
			switch {
			case len(kv.Key) == 0, string(kv.Key) == compactKey: // in every etcd of an API server
				return false
			case bytes.Contains(kv.Key, []byte("/events/")):
				events++
			}
			all++
			return events < all || all == enoughKeys
		})
		return err
	})

	onlyEvents := events == all
	tooFewKeys := onlyEvents && all < enoughKeys
	if err != nil || tooFewKeys {
		return strings.Contains(dir, "events")
	}
	return onlyEvents
}

// staticEtcd returns the manifest of the main etcd.
func (l *inspector) staticEtcd(ctx context.Context) (staticpod.File, error) {
	m := l.facts.Manifests
	if m.Err == nil {
		folder := *m.Folder
		folder.Files = slices.DeleteFunc(slices.Clone(folder.Files), func(f staticpod.File) bool {
			if f.Manifest == nil {
				return false
			}
			_, err := f.Manifest.Etcd()
			if err != nil {
				return false
			}
			e := EtcdOf(f)
			return l.isForEvents(ctx, &e)
		})
		m.Folder = &folder
	}
	return m.component("etcd")
}
