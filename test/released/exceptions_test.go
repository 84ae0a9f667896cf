package main

// exceptions returns what changes have removed, changed or added on purpose since the release: the
// reason, and what TestReleased reports for each.
func exceptions() map[string][]string {
	return map[string][]string{
		"Both programs accept the same spellings of an endpoint.":                        {"pkg/etcdclient.ErrEndpoint: new", "pkg/etcdclient.ParseEndpoints: new"},
		"rebuild asks about machines that joined after the moment in the snapshot, too.": {"pkg/noderebuild.CheckDestroyed: new"},
		"Older versions left keys on nodes, and archivers their spools.":                 {"pkg/nodeprune.Keys: new", "pkg/nodeprune.RemoveSpool: new"},
		"Exit code 5 says that the examined data is damaged, and nothing else.": {
			"exit code of etcdctl-snapshot-x after etcdclient.ErrBroken: was \"Integrity\", is \"Failed\"",
			"exit code of etcdctl-snapshot-x after snapshot.ErrChanged: was \"Integrity\", is \"Failed\"",
			"exit code of kubectl etcd-restore after etcdclient.ErrBroken: was \"Integrity\", is \"Failed\"",
			"exit code of kubectl etcd-restore after snapshot.ErrChanged: was \"Integrity\", is \"Failed\"",
			"exit code of kubectl etcd-restore after transport.ErrDigest: was \"Integrity\", is \"Failed\"",
			"pkg/snapshot.ErrWrongFile: new",
		},
		"What was not found is not taken for gone: a report distinguishes it.": {
			"pkg/topology.NodeNotMounted: new", "pkg/topology.NotMounted: new", "pkg/topology.Unmounted: new", "pkg/topology.Unread: new",
		},
		"A member may have forgotten what it had acknowledged.":                     {"pkg/datadir.Forgotten: new", "pkg/topology.MembersForgot: new"},
		"An archiver recognizes a cluster that has compacted all that is archived.": {"pkg/archive.Remains: new"},
		"A node that could not be asked may run, which differs from one at whose address nothing answers.": {
			"pkg/topology.DoLogin: new", "pkg/topology.ErrSilent: new", "pkg/topology.NoReport: new", "pkg/topology.NodeNoReport: new",
			"pkg/transport.ErrSilent: new",
		},
		"An etcd that could not be asked may serve, which differs from one that does not answer.": {"pkg/topology.NoAnswer: new"},
		"pflag prints the default of an empty list as []. --endpoints has another type now, with the same meaning.": {
			"kubectl etcd-restore diff --endpoints: was \"stringSlice []\", is \"stringSlice\"",
			"kubectl etcd-restore node rejoin --endpoints: was \"stringSlice []\", is \"stringSlice\"",
		},
		"The catalogue of conditions decides what prevents a restore or a rejoin.":          {"pkg/topology.NoManifest: new", "pkg/topology.Obstacle: new"},
		"One rule says whether an upgrade of kubeadm would look for the data elsewhere.":    {"pkg/datadir.Strays: new"},
		"save raises the revision in a snapshot, so that other programs restore it safely.": {"pkg/restore.Raise: new"},
		"The commands know no store: each one says what other machines need to use it.": {
			"pkg/bucket.IdentityFor: new", "pkg/bucket.SecretFiles: new", "pkg/bucket.SecretVariables: new", "pkg/bucket.SettingsFor: new",
		},
		"An archive is readable after its objects were overwritten or deleted in a store that keeps versions.": {
			"pkg/bucket.ErrNoVersions: new", "pkg/bucket.Version: new", "pkg/bucket.Versioned: new",
		},
		"A misspelled URL of a store is not reported as a missing file.": {"pkg/bucket.IsMisspelled: new"},
		"A restore can take the control plane back to the version of its snapshot.": {
			"pkg/noderestore.ErrDowngrade: new", "pkg/recovery.Kubelet: new", "pkg/recovery.Kubelets: new",
		},
		"A restore notices that Kubernetes was upgraded after the snapshot.": {"pkg/kubeadm.ImageVersion: new", "pkg/kubeadm.Version: new"},
		"Archivers and status warn about settings of the store with which the archive can be lost.": {
			"pkg/bucket.Examine: new", "pkg/bucket.Risk: new", "pkg/bucket.RiskExpiry: new",
		},
		"Commands that connect to hosts of etcd ask for their role first, which must be quick.": {"pkg/node.LookRole: new"},
		"Restores leave out nodes in one way, and bring them back in one order.":                {"pkg/topology.BringBack: new", "pkg/topology.DoLeaveOut: new"},
		"Hosts without etcd have no old data, and refuse to restore it.":                        {"pkg/noderestore.ErrNoOldData: new"},
		"Commands that would replace the etcd of a distribution refuse, with its own way.":      {"pkg/node.ErrManaged: new"},
	}
}
