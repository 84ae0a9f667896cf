package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
)

// peersOf returns the settings of the API servers on all nodes but one, the ready ones first. During an outage none is ready, so
// a manifest counts unless its API server fails since an edit.
func (r *Remedy) peersOf(name string) []nodefix.Peer {
	var ready, others []nodefix.Peer
	for _, n := range r.Plane.Nodes {
		if n.Name == name || n.Report == nil || slices.Contains(n.Report.Repairs.Edited, nodesetup.APIServerComponent) {
			continue
		}

		server := n.Report.APIServer
		peer := nodefix.Peer{Node: n.Name, Safeguards: server.Safeguards}
		switch {
		case peer.Encryption == "" && len(peer.Flags) == 0: // the node may have no manifest
		case server.Ready != nil && *server.Ready:
			ready = append(ready, peer)
		default:
			others = append(others, peer)
		}
	}
	return append(ready, others...)
}
