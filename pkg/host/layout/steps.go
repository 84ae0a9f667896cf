package layout

import "github.com/etcd-restore/etcd-restore/pkg/base/hint"

// These functions return the steps that restore a distribution's data. Each step is one line, and its command comes last,
// after a colon. They follow the documentation and the source code of the distributions, and no test runs these programs.

// raiseStep returns the first step for distributions that restore a snapshot file of etcd, and do not raise its revision.
func raiseStep() string {
	return "raise the revision, so that clients notice the restore: " + hint.SnapshotX("save", "safe.db").Flag("from", "SNAPSHOT").Flag("bump-revision=", "auto").WithSource()
}

// rancher returns the steps for k3s and RKE2. stop is the step that ends etcd on a server.
//
// The reset fails on a server with the setting "server". A server without that setting starts an empty cluster if it has
// no data. So the snapshot is restored on that server, and only the other ones lose their data.
func rancher(program, service, stop string) []string {
	dir := "/var/lib/rancher/" + program + "/server"
	variable := map[string]string{"k3s": "K3S", "rke2": "RKE2"}[program]
	return []string{
		raiseStep(),
		"on each server, read its settings in /etc/rancher/" + program + ", and the arguments and variables of its unit; if data-dir is set, change the paths below: systemctl cat " + service,
		"copy safe.db to the first server, which is the one without server, --server or " + variable + "_URL; if all have that setting, remove it on one of them until the restore is done",
		"give all other servers that setting, with the first server's address, and the token, because a server without it would start a new, empty cluster",
		"on the first server, keep the token and the keys, because the restore overwrites them: cp -a " + dir + "/token " + dir + "/tls " + dir + `/cred "$(mktemp -d ` + dir + `/keys.XXXXXX)"`,
		"if the snapshot is from other machines or from before a rotation of the token, set the token of that time on all servers",
		stop,
		"on the first server, export the variables of its unit, and restore with the arguments that the unit has after \"server\": " +
			program + " server --cluster-reset --cluster-reset-restore-path=$PWD/safe.db --etcd-s3=false ARGUMENTS",
		"only if that reports that the membership has been reset, start the first server: systemctl start " + service,
		"on the other servers only, move the data and the keys away: mv " + dir + "/db/etcd " + dir + "/tls " + dir + `/cred "$(mktemp -d ` + dir + `/old.XXXXXX)"`,
		"start the other servers, one at a time: systemctl start " + service,
	}
}

func k3s() []string { return rancher("k3s", "k3s", "stop all servers: systemctl stop k3s") }

// rke2 does not only stop the service, because the containers of etcd and the API server would keep running.
func rke2() []string {
	return rancher("rke2", "rke2-server", "stop all servers with their containers, including etcd and the workloads there: rke2-killall.sh")
}

func k0s() []string {
	return []string{
		"choose a file of k0s backup, because k0s does not restore a snapshot of etcd alone",
		"stop all controllers: k0s stop",
		"on one controller, or on a new machine, restore into an empty data directory; move an existing /var/lib/k0s away first: k0s restore k0s_backup_TIME.tar.gz",
		"start that controller, with --config and the configuration file that the restore has written",
		"there, create a token for each other controller: k0s token create --role=controller",
		"on each other controller, move /var/lib/k0s away, and join it with its new token, because without one it would start a new, empty cluster",
	}
}

func microK8s() []string {
	return []string{
		"choose a file of microk8s dbctl backup, because that program only works with dqlite, and not with a snapshot of etcd",
		"restore it on one node, while MicroK8s runs: microk8s dbctl restore FILE",
	}
}

func canonical() []string {
	const data = "/var/snap/k8s/common/var/lib/etcd/data"
	return []string{
		raiseStep(),
		"copy safe.db to all control-plane nodes, and stop all nodes: snap stop k8s",
		"if most control-plane nodes are lost, recover the separate database of k8sd, as the documentation describes",
		"on each control-plane node, find its name and its peer URL: grep -e ^--name= -e ^--initial-advertise-peer-urls= /var/snap/k8s/common/args/etcd",
		"on each one, move the data away: mv " + data + ` "$(mktemp -d ` + data + `.old.XXXXXX)"`,
		"on each one, restore with the same MEMBERS, as NAME=URL for each of these nodes, separated by commas: " +
			"etcdutl snapshot restore safe.db --name NAME --initial-advertise-peer-urls URL --initial-cluster MEMBERS --data-dir " + data +
			` --initial-cluster-token "$(sha256sum <safe.db | cut -c-32)"`, // members from different copies must not connect
		"only after the restore has succeeded on all of them, start all nodes: snap start k8s",
	}
}

func talos() []string {
	return []string{
		raiseStep(),
		"check that no node has the type init, and change such a node to controlplane: talosctl -n ADDRESSES get machinetype",
		"copy all data that you need from the control-plane nodes, because the next step erases their /var, with etcd's data and local volumes",
		"erase each control-plane node: talosctl -n ADDRESS reset --graceful=false --reboot --system-labels-to-wipe=EPHEMERAL",
		"wait until etcd is in the state Preparing on all of them: talosctl -n ADDRESSES service etcd",
		"restore on one of them, which the other nodes then join: talosctl -n ADDRESS bootstrap --recover-from=safe.db",
	}
}

func openShift() []string {
	const override = `oc patch etcd/cluster --type=merge -p '{"spec":{"unsupportedConfigOverrides":`
	return []string{
		"choose a directory of cluster-backup.sh from the same patch release, and copy it to /home/core/assets/backup on one control-plane node",
		"log in to all control-plane nodes with ssh, because the API servers will stop",
		"stop etcd on each one; releases without this script need other steps, from their documentation: sudo -E /usr/local/bin/disable-etcd.sh",
		"restore on the node with the backup: sudo -E /usr/local/bin/cluster-restore.sh /home/core/assets/backup",
		"when an API server answers, turn off the quorum guard, except in a cluster of two nodes with fencing: " + override + `{"useUnsupportedUnsafeNonHANonProductionUnstableEtcd":true}}}'`,
		"wait for the control plane: oc adm wait-for-stable-cluster",
		"if you have turned off the quorum guard, turn it on again: " + override + `null}}'`,
	}
}

func kOps() []string {
	const store = "etcd-manager-ctl --backup-store=s3://BUCKET/CLUSTER/backups/etcd/"
	return []string{
		"choose one of its own backups of the main etcd: " + store + "main list-backups",
		"choose one of the etcd for events, whose backups have other names: " + store + "events list-backups",
		"request the restore of the main etcd, which cannot be undone: " + store + "main restore-backup BACKUP",
		"request the other restore: " + store + "events restore-backup BACKUP",
		"restart the containers of etcd-manager on all control-plane nodes, which starts the restores",
		"if this lists addresses of former control-plane nodes, delete their keys below /registry/masterleases in etcd: kubectl get endpoints kubernetes",
	}
}
