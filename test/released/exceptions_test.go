package main

// exceptions returns what changes have removed, changed or added on purpose since the release: the
// reason, and what TestReleased reports for each.
func exceptions() map[string][]string {
	return map[string][]string{
		"Clients in Lua cannot use revisions with more than 14 digits.": {
			"pkg/evidence.Short: new", "pkg/restore.BumpByData: new", "pkg/restore.BumpShort: new", "pkg/revision.Short: new", "pkg/revision.ShortEnd: new",
		},
		"ready and archive drill check a backup without a new machine.": {
			"pkg/noderebuild.CheckBackup: new", "pkg/noderebuild.CheckKeys: new", "pkg/noderebuild.Needs: new",
		},
		"The commands for etcd in StatefulSets need them.":                  {"pkg/journal.Stored: new", "pkg/nodevolume: new"},
		"A restore releases the leases of controllers that it has stopped.": {"pkg/journal.Release: new"},
		"prune thins out an archive by a policy.":                           {"pkg/archive.Plan: new", "pkg/archive.Policy: new"},
		"The command archive copy needs them.":                              {"pkg/archive.Copied: new", "pkg/archive.CopyOptions: new", "pkg/archive.DestinationError: new", "pkg/archive.ErrOtherArchive: new"},
		"undo and get convert old API versions, and the commands for objects guess no prefix.": {
			"pkg/kubeobject.Upgrade: new", "pkg/kubeobject.ErrPrefixes: new", "pkg/undo.ErrOldVersion: new",
		},
		"archive install tries the store, and reports how the archive grows and whether it is on etcd's disk.": {
			"pkg/bucket.Probe: new",
		},
		"The command fix-paths needs them.":                             {"pkg/topology.DoFixPaths: new", "pkg/noderestore.FixPaths: new", "pkg/noderestore.PathFix: new"},
		"cleanup keeps the files of a workstation that is connected.":   {"pkg/transport/sweep.Check: new", "pkg/transport/sweep.Hold: new"},
		"Before a rejoin, the other nodes try the peer port of a node.": {"pkg/noderejoin.Listen: new", "pkg/noderejoin.Reach: new"},
	}
}
