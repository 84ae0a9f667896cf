package e2e

// The places at which a user enters a command. A workstation gets the commands for a whole cluster and for
// objects, and a host gets the commands below "node".
const (
	stackedPods place = 1 << iota // kubeadm's stacked etcd, through helper pods
	stackedSSH                    // the same over ssh
	hostsPods                     // etcd on its own host, which the helper pods do not reach
	hostsMixed                    // the same, with ssh to the host of etcd
	hostsSSH                      // the same, with ssh to all hosts
	unitsPods                     // etcd in a systemd unit on the control-plane node, through helper pods
	unitsSSH                      // the same over ssh
	plainPods                     // an etcd without Kubernetes, and a user who gives neither a kubeconfig nor --ssh
	plainSSH                      // the same over ssh

	stackedHost // the control-plane node with stacked etcd
	etcdHost    // the host that only runs the cluster's etcd
	apiHost     // the control-plane node that runs no etcd
	unitsHost   // the control-plane node with etcd in a systemd unit
	plainHost   // the host without Kubernetes

	anyWorkstation = stackedHost - 1
	anyHost        = stackedHost | etcdHost | apiHost | unitsHost | plainHost

	plain     = plainPods | plainSSH
	inCluster = anyWorkstation &^ plain                  // workstations with a kubeconfig
	reaching  = anyWorkstation &^ hostsPods &^ plainPods // workstations that reach the host of etcd
	overSSH   = stackedSSH | hostsSSH | unitsSSH | plainSSH
	withEtcd  = anyHost &^ apiHost
	onlyEtcd  = etcdHost | plainHost
)

// Lines of the table can contain these variables:
//
//	snap.db   a snapshot from before the last changes
//	RUN       the last restore
//	ARCHIVE   the URL of an archive in an S3 store
//	MEMBER    the name of the host of etcd
//	ENDPOINT  etcd's client URL

// unreached contains the answers of a command that needs the host of etcd, at the places that do not reach it.
func unreached() []answer {
	return []answer{noWay(), ends(hostsPods, 6, "which helper pods cannot reach")}
}

func noWay() answer { return ends(plainPods, 1, "no API server is known") }

// onEtcd returns a row for a command that needs the host of etcd.
func onEtcd(line string, code int, has string) row {
	return enter(line, append(unreached(), answer{reaching, code, has})...)
}

const noObjects = "contains no Kubernetes objects"

// beforeRestore returns the rows for a cluster that has never been restored.
func beforeRestore() []row {
	rebuild := func(line string) row {
		return enter(line, ends(overSSH|hostsMixed, 6, "it already has"), ends(anyWorkstation, 2, "--ssh HOST is missing"))
	}
	healthy := func(line string) row {
		return enter(line, works(reaching, "Nothing to recover"), ends(anyWorkstation, 4, "manual action required"))
	}
	const alone = "none of the other nodes has a healthy etcd"
	return []row{
		enter("version", works(anyWorkstation, "kubectl etcd-restore ")),
		enter("help status", works(anyWorkstation, "Usage:")),
		enter("completion bash", works(anyWorkstation, "__complete")),
		enter("completion fish", works(anyWorkstation, "__complete")),
		enter("completion kubectl", works(anyWorkstation, "__complete")),
		enter("completion powershell", works(anyWorkstation, "__complete")),
		enter("completion zsh", works(anyWorkstation, "__complete")),
		enter("status", works(reaching, "HEALTHY: 1 of 1 members healthy"), works(hostsPods, "EXTERNAL: "), works(plainPods, "UNKNOWN: ")),
		enter("", works(inCluster, "HEALTHY: "), works(plain, "no API server is known")),
		onEtcd("check --wait 2m", 0, "checks passed"),
		healthy("recover --dry-run"),
		healthy("recover --yes"),
		onEtcd("report", 2, "no node knows of a restore"),
		onEtcd("resume", 2, "no such restore or rejoin"),
		onEtcd("rollback", 2, "no such restore or rejoin"),
		enter("save saved.db", noWay(), works(anyWorkstation, "Snapshot saved at saved.db")),
		enter("get saved.db cm/later -n shop", works(inCluster, "new"), ends(plainSSH, 1, noObjects)),
		enter("get snap.db cm/kept -n shop", works(inCluster, "old"), ends(plain, 1, noObjects)),
		enter("ls snap.db cm -n shop", works(inCluster, "deleted"), works(plain, noObjects)),
		enter("diff snap.db cm -n shop --live", works(inCluster, "deleted"), ends(plain, 1, "--live needs an API server")),
		enter("check-encryption snap.db", ends(anyWorkstation, 2, "this is not a control-plane node")),
		onEtcd("plan snap.db", 0, "Restore of "),
		onEtcd("plan MEMBER:/root/snap.db", 0, "Restore of MEMBER:/root/snap.db"),
		onEtcd("restore snap.db --dry-run=client", 0, "not run"),
		onEtcd("restore snap.db --dry-run", 0, "passed"),
		onEtcd("rejoin MEMBER --dry-run", 6, alone),
		onEtcd("rejoin MEMBER --yes", 6, alone),
		rebuild("rebuild snap.db --pki pki --dry-run"),
		rebuild("rebuild snap.db --pki pki --yes"),
		enter("hosts", works(overSSH|hostsMixed, "all commands use these flags"), works(anyWorkstation, "No flags are stored")),
		enter("hosts --forget", works(anyWorkstation, "Removed the stored flags")).withoutFlags(),

		enter("node status", works(anyHost, "HEALTHY: ")),
		enter("node check --wait 2m", works(anyHost, "checks passed")),
		enter("node runs", works(anyHost, "No restores")),
	}
}

// archiving returns the rows that archive the cluster, read the archive, and end the archiving.
func archiving() []row {
	var (
		noPods    = ends(plain, 1, "archivers are pods")
		onlyHosts = ends(plainSSH, 1, "only etcd hosts were asked")
	)
	return []row{
		enter("archive keygen", works(anyWorkstation, "archive-read.key")),
		enter("archive install ARCHIVE --dry-run", works(inCluster, "would be applied"), noPods),
		enter("archive install ARCHIVE --archive-key archive-write.key", works(inCluster, "archiving to "), noPods).that(archives),
		enter("archive keep-pki ARCHIVE --yes", works(inCluster, "ca.key"), noWay(), ends(plainSSH, 6, "it only runs etcd")),
		enter("archive status", works(inCluster, "active"), noWay(), onlyHosts),
		enter("archive get-pki ARCHIVE kept", works(inCluster, "kept"), ends(plain, 1, "are not stored in")),
		enter("archive drill ARCHIVE", works(anyWorkstation, "this revision can be restored")),
		enter("ready ARCHIVE --accept store,machines,upgrade", works(overSSH, "yes. Data loss:"), ends(anyWorkstation&^plainPods, 4, "no ssh connection is given"), ends(plainPods, 1, "UNKNOWN")),
		enter("log ARCHIVE", works(anyWorkstation, "the archive begins here")),
		enter("archive copy ARCHIVE second-copy", works(anyWorkstation, "The copy ends at revision")),
		enter("archive repair ARCHIVE", works(anyWorkstation, "Found no earlier version to bring back")),
		enter("archive prune ARCHIVE --keep 1h", works(anyWorkstation, "Nothing is outdated")),
		enter("archive remove --yes", works(inCluster, "daemonset"), noPods),
	}
}

// restoring returns the rows with which a workstation restores the cluster and returns to the old data.
func restoring() []row {
	return []row{
		enter("undo snap.db cm/deleted -n shop", works(inCluster, "--yes"), ends(plain, 1, noObjects)).that(followsChange),
		enter("undo live cm/deleted -n shop", works(inCluster, "--yes"), ends(plain, 1, "undo needs an API server")).that(followsChange),
		onEtcd("restore snap.db --yes", 0, "Restored: ").that(restores),
		enter("check RUN --wait 2m", works(reaching, "After restore")),
		enter("report", works(reaching, "| complete |")),
		onEtcd("fix-paths", 0, "nothing to fix"),
		enter("rollback RUN", ends(reaching, 6, "--to-old-data")),
		enter("rollback RUN --to-old-data --yes", works(reaching, "Restored: ")).that(returns),
		onEtcd("prune --yes", 0, "removed"),
		onEtcd("cleanup", 0, "MEMBER: "),
	}
}

// onHosts returns the rows for the hosts, after a workstation has restored them.
func onHosts() []row {
	var (
		noEtcd    = ends(apiHost, 6, "it runs no etcd")
		noAPI     = ends(onlyEtcd, 6, "it only runs etcd")
		asks      = ends(withEtcd, 2, "--yes")
		alone     = ends(onlyEtcd, 6, "no other member is known")
		serving   = ends(withEtcd, 6, "already a serving member")
		noKubeadm = ends(plainHost, 6, "no readable ClusterConfiguration")
		external  = ends(etcdHost|apiHost|unitsHost, 6, "has an external etcd")
		taken     = ends(anyHost, 6, "it already has")
	)
	return []row{
		enter("node request role", works(onlyEtcd, `{"etcd":true,"apiServer":false}`), works(apiHost, `{"etcd":false,"apiServer":true}`), works(anyHost, `{"etcd":true,"apiServer":true}`)),
		enter("node status", works(anyHost, "HEALTHY: ")),
		enter("node check --wait 2m", works(anyHost, "")),
		enter("node save saved.db", works(anyHost, "saved.db")),
		enter("node save stopped.db --source data-dir", noEtcd, ends(withEtcd, 6, "--source live")),
		enter("node save old.db --old-data-of RUN", works(withEtcd, "old.db"), ends(apiHost, 6, "has no old data")),
		enter("node plan snap.db", works(withEtcd, "On this node, member"), noEtcd),
		enter("node restore snap.db", asks, noEtcd),
		enter("node runs", works(anyHost, "complete")),
		enter("node runs RUN", works(anyHost, "complete")),
		enter("node follow RUN", works(anyHost, `{"state":`)),
		enter("node resume", ends(anyHost, 2, "node runs")),
		enter("node rollback", ends(anyHost, 2, "node runs")),
		enter("node rollback RUN", ends(anyHost, 6, "--to-old-data")),
		enter("node rollback RUN --to-old-data", asks, ends(apiHost, 6, "has no old data")),
		enter(`node request tell '{"Signal":"abort","Run":"RUN"}'`, ends(anyHost, 6, "it is too late")),
		enter("node rejoin --endpoints ENDPOINT --dry-run", noEtcd, alone, serving),
		enter("node rejoin --endpoints ENDPOINT --yes", noEtcd, alone, serving),
		enter("node rebuild snap.db --pki pki --dry-run", noKubeadm, external, taken),
		enter("node rebuild snap.db --pki pki --yes", noKubeadm, external, taken),
		enter("node join", taken),
		enter("node request invite", noAPI, works(anyHost, `"--token"`)),
		enter("node request pki", noAPI, works(anyHost, `"files"`)),
		enter(`node request reclaim '{"Step":"disarm","ClusterID":"1"}'`, ends(anyHost, 6, "does not serve cluster")),
		enter(`node request fix '{"Apply":true}'`, ends(anyHost, 2, "needs one task")),
		enter("node request stop-etcd", ends(anyHost, 6, "etcd serves")),
		enter("node fix-paths", works(anyHost, "nothing to fix")),
		enter("node prune RUN", works(withEtcd, "removable data"), works(apiHost, "No old data")),
		enter(`node request install-archiver '{"Needs":"/etc/hosts"}'`, works(anyHost, "etcdctl-snapshot-x")),
		enter("node request remove-archiver", works(anyHost, "0")),
		enter("node request encryption-config", works(anyHost, "{")),
		enter("node directory --serve /var/lib", works(anyHost, "")),
		enter("node save --lend one", works(anyHost, "one.db")),
		enter("node send /var/lib/etcd-restore/uploads/*one.db", works(anyHost, "")),
		enter(`node request drop '{"Name":"one"}'`, works(anyHost, "")),
		enter("node request nothing", ends(anyHost, 2, "is not the name of a request")),
		enter("node idle", ends(anyHost, 6, "not a work pod")),
		enter("node request volume", ends(anyHost, 6, "not a work pod")),
		enter("node receive --size 0 --sha256 e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855", works(anyHost, "")),
		enter("node request sweep-agents", works(anyHost, "")),
		enter(`node request reach-peer '["ENDPOINT"]'`, works(anyHost, "")),
		enter("node peer-port </dev/null", works(anyHost, "")),
		enter("node hold </dev/null", works(anyHost, "")),
		enter("node request check-sweep", works(anyHost, "")),
		enter("node request sweep", works(anyHost, "")),
		enter("node leave --name version -- version", works(anyHost, "version")),
		enter("node restore snap.db --yes", works(withEtcd&^etcdHost, "Restored")).that(restores), // TestEtcdHosts restores only the host of etcd
	}
}

// whileStopped returns the rows for a user whose etcd is stopped. Helper pods cannot start then.
func whileStopped() []row {
	return []row{
		enter("save salvaged.db", works(overSSH, "SALVAGE")),
		enter("check", ends(overSSH, 4, "failed")),
		enter("status", works(overSSH, "DOWN: ")),

		enter("node save salvaged.db", works(withEtcd, "SALVAGE"), ends(apiHost, 6, "save salvaged.db --ssh root@")),
		enter("node check", ends(anyHost, 4, "failed")),
		enter("node status", works(withEtcd, "DOWN: "), works(apiHost, "on the etcd hosts")),
	}
}

// inPods returns the commands that only run in the pods of this program. The row that restores through helper pods
// runs them.
func inPods() []string { return []string{"node install", "node agent-pod leave", "node agent-pod run"} }
