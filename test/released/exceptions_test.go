package main

// exceptions returns what changes have removed, changed or added on purpose since the release: the
// reason, and what TestReleased reports for each.
func exceptions() map[string][]string {
	return map[string][]string{
		"recover frees the space of a cluster that has reached its quota": {
			"pkg/etcdclient.Client.Compact: new",
			"pkg/etcdclient.Client.Defragment: new",
			"pkg/etcdclient.Client.DisarmNoSpace: new",
		},
		"the checks find a forgotten --force-new-cluster": {
			"pkg/staticpod.Flags.IsTrue: new",
			"pkg/node.Etcd.ForceNewCluster: new",
			"pkg/topology.ControlPlane.CheckNotForced: new",
		},
		"both plugins print known losses separately from unproven ones": {
			"pkg/schema.Loss.Sentences: new",
		},
		"undoing a prune reports what the store could not bring back": {
			"pkg/archive.Archive.StillPruned: new",
		},
		"the diagnosis knows which members the cluster has removed": {
			"pkg/snapshot.Facts.Removed: new",
			"pkg/evidence.Source.Removed: new",
		},
		"the diagnosis finds a member whose data is ahead of its cluster": {
			"pkg/node.Data.EmptyTerm: new",
			"pkg/topology.Input.Committed: new",
		},
		"the diagnosis uses the user's backup as evidence that data is missing": {
			"pkg/topology.Input.Backup: new",
			"pkg/topology.Snapshot.Listed: new",
		},
		"the plugin compares the certificates of nodes without the modes of their files": {
			"pkg/node.Facts.PKIContent: new",
		},
		"the diagnosis, save and recover choose among members, directories and snapshots by the same facts": {
			"pkg/node.Data.Guessed: new",
			"pkg/node.Found.Began: new",
			"pkg/node.Found.Replaced: new",
			"pkg/node.Found.Unstarted: new",
			"pkg/topology.ControlPlane.BestSnapshot: new",
			"pkg/topology.Found.Copy: new",
			"pkg/topology.Node.Copy: new",
			"pkg/topology.Report.Directories: new",
			"pkg/topology.Snapshot.Copy: new",
			"pkg/topology.Snapshot.Modified: new",
		},
		"plans and checks do not trust the member list of a node that is behind or has started empty": {
			"pkg/topology.Report.MayLackMembers: new",
			"pkg/topology.Report.OldMembers: new",
			"pkg/topology.Report.StartedEmpty: new",
		},
		"a restore without some members needs the user's assertion that they are destroyed": {
			"pkg/topology.Choice.Destroyed: new",
			"pkg/topology.ControlPlane.MayContinue: new",
		},
		"recover asks the diagnosis whether to wait, what a step does, and which runbook applies": {
			"pkg/topology.ControlPlane.Booting: new",
			"pkg/topology.ControlPlane.EffectOf: new",
			"pkg/topology.ControlPlane.Runbook: new",
		},
		"status distinguishes an unfinished rejoin from a restore": {
			"pkg/topology.Run.Rejoin: new",
		},
		"run repeats its final checks more often while it expects them to pass": {
			"plugins/etcdrestore.WaitOptions.Soon: new",
		},
		"the new flags save --force and undo --all-namespaces": {
			"plugins/etcdrestore.SaveOptions.Force: new",
			"plugins/etcdrestore.UndoOptions.AllNamespaces: new",
		},
	}
}
