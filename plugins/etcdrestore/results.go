package etcdrestore

import (
	"maps"

	archivecommands "github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/archive"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cluster"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/node"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/object"
)

// Results returns an empty result for each kind that is printed as JSON, for the generator of the
// schemas. It does not include the messages between nodes and workstations, and the Kubernetes objects
// that get prints.
func Results() map[string]any {
	all := map[string]any{"Place": place{}, "Version": versionReport{}}
	for _, some := range []map[string]any{archivecommands.Results(), cluster.Results(), node.Results(), object.Results()} {
		maps.Copy(all, some)
	}
	return all
}
