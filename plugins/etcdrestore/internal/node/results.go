package node

import (
	"github.com/etcd-restore/etcd-restore/pkg/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
)

// Results returns the results of the commands for one node, by kind.
func Results() map[string]any {
	return map[string]any{
		"NodeCheck":    shared.CheckReport{},
		"NodeFixPaths": shared.FixPathsReport{},
		"NodePlan":     noderestore.Plan{},
		"NodePrune":    shared.PruneReport{},
		"NodeRebuild":  rebuildReport{},
		"NodeRejoin":   shared.RejoinReport{},
		"NodeRestore":  workReport{},
		"NodeRun":      shared.RunReport{},
		"NodeRunList":  shared.RunList{},
		"NodeSnapshot": shared.SavedReport{},
		"NodeStatus":   nodeStatus{},
		"RebuildPlan":  noderebuild.Plan{},
		"RejoinPlan":   noderejoin.Plan{},
	}
}
