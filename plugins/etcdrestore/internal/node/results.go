package node

import (
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
)

// Results returns the results of the commands for one node, by kind.
func Results() map[string]any {
	return map[string]any{
		"NodeCheck":    results.CheckReport{},
		"NodeFixPaths": results.FixPathsReport{},
		"NodePlan":     noderestore.Plan{},
		"NodePrune":    results.PruneReport{},
		"NodeRebuild":  rebuildReport{},
		"NodeRejoin":   results.RejoinReport{},
		"NodeRestore":  workReport{},
		"NodeRun":      results.RunReport{},
		"NodeRunList":  results.RunList{},
		"NodeSnapshot": results.SavedReport{},
		"NodeStatus":   nodeStatus{},
		"RebuildPlan":  noderebuild.Plan{},
		"RejoinPlan":   noderejoin.Plan{},
	}
}
