// Package cluster contains the commands for a whole control plane.
package cluster

import (
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/setrestore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
)

// Results returns the results of these commands, by kind.
func Results() map[string]any {
	return map[string]any{
		"Check":                results.CheckReport{},
		"Cleanup":              cleanupReport{},
		"ClusterPlan":          clusterrestore.Plan{},
		"ClusterRebuild":       clusterRebuild{},
		"ClusterRebuildPlan":   clusterRebuildPlan{},
		"ClusterRestore":       clusterResult{},
		"ClusterSnapshot":      clusterSavedReport{},
		"ControlPlaneStatus":   clusterStatus{},
		"FixPaths":             results.FixPathsReport{},
		"Hosts":                hostsReport{},
		"Prune":                results.PruneReport{},
		"Readiness":            readiness{},
		"Recovery":             recoveryReport{},
		"RestoreReport":        restoreReport{},
		setrestore.KindRestore: setrestore.Plan{},
		setrestore.KindRejoin:  setrestore.Rejoin{},
	}
}
