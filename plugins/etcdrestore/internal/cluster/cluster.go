// Package cluster contains the commands for a whole control plane.
package cluster

import (
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
)

// Results returns the results of these commands, by kind.
func Results() map[string]any {
	return map[string]any{
		"ArchiveDrill":       archiveDrill{},
		"ArchiveInstalled":   archiveInstalled{},
		"ArchiveKeys":        archiveKeys{},
		"ArchivePKI":         archivePKI{},
		"ArchivePKIKept":     archivePKIKept{},
		"ArchiveCopied":      archiveCopied{},
		"ArchivePruned":      archivePruned{},
		"ArchiveRepaired":    archiveRepaired{},
		"ArchiveRemoved":     archiveRemoved{},
		"ArchiveStatus":      archiveStatus{},
		"Check":              shared.CheckReport{},
		"Cleanup":            cleanupReport{},
		"ClusterPlan":        recovery.Plan{},
		"ClusterRebuild":     clusterRebuild{},
		"ClusterRebuildPlan": clusterRebuildPlan{},
		"ClusterRestore":     clusterResult{},
		"ClusterSnapshot":    clusterSavedReport{},
		"ControlPlaneStatus": clusterStatus{},
		"FixPaths":           shared.FixPathsReport{},
		"Hosts":              hostsReport{},
		"Prune":              shared.PruneReport{},
		"RestoreReport":      restoreReport{},
	}
}
