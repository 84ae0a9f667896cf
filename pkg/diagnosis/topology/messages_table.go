package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
)

// messages returns all known messages. The first one that matches counts. Their wording is that of the sources of etcd 3.5 to 3.7,
// Kubernetes 1.37 and containerd 2.3. A pattern must also match after a node has left out the middle of a long line.
func messages() []message {
	return slices.Concat(runtimeMessages(), kubeletMessages(), serverMessages(), etcdMessages())
}

func runtimeMessages() []message {
	of := []string{theRuntime}
	return []message{
		{
			of: of, pattern: `failed to recover state: failed to reserve (?:sandbox|container) name.* \W*([0-9a-f]{64})`,
			cause: "two of its records have the same name. One of them is %s", repair: logged.removeRecord,
		},
		{
			of: of, pattern: `failed to recover state: failed to get metadata for stored sandbox \W*([0-9a-f]{64})`,
			cause: "its record of the sandbox %s is incomplete", repair: logged.removeRecord,
		},
		{
			of: of, pattern: `panic: (?:invalid page type|invalid freelist page|freepages: failed to get all reachable pages)`,
			cause: "its database is damaged", confirm: logged.isContainerd,
			repair: func(logged) []step {
				const reset = "only if the node can pull or load all its images again: stop containerd, and move /var/lib/containerd aside"
				return fixThen("", reset, "reboot")
			},
		},
		{
			of: of, pattern: `failed to (?:load|unmarshal) TOML`, cause: "its configuration file is invalid", confirm: logged.isContainerd,
			repair: func(l logged) []step {
				return fixThen("containerd config dump", "correct what that reports in /etc/containerd/config.toml", l.restartRuntime()...)
			},
		},
	}
}

func (l logged) isContainerd() bool { return l.runtimeUnit() == "containerd" }

// removeRecord returns the steps that remove a sandbox or a container from containerd. Its CRI plugin has to be off for that.
func (l logged) removeRecord() []step {
	const config = "/run/containerd-without-cri.toml"
	const withoutCRI = `containerd config dump | sed '/^imports/d; s/^disabled_plugins.*/disabled_plugins = ["io.containerd.grpc.v1.cri"]/' >` + config
	remove := fmt.Sprintf("timeout 10 containerd -l fatal -c %s & sleep 3; ctr -n k8s.io containers rm %s; ctr -n k8s.io sandboxes rm %[2]s; wait", config, l.word)
	return fixThen("", "", slices.Concat([]string{"systemctl stop " + l.runtimeUnit(), withoutCRI, remove}, l.restartRuntime())...)
}

func kubeletMessages() []message {
	of := []string{theKubelet}
	return []message{
		{
			of: of, pattern: `unknown flag: (--[\w-]+)`, cause: "its version has no flag %s",
			repair: func(l logged) []step {
				const places = " " + nodesetup.KubeletFlags + " /etc/default/kubelet /etc/sysconfig/kubelet " + nodesetup.KubernetesDir + "/kubelet.env /etc/systemd/system"
				return fixThen("grep -rs -e "+l.word+places, "remove "+l.word+" there", reloadUnits, restartKubelet)
			},
		},
		{of: of, pattern: unknownGate, cause: "its version has no feature gate %s that can be set", repair: configuring("remove %s from featureGates")},
		{
			of: of, pattern: `failed to load [Kk]ubelet config file`, cause: "its configuration file is missing",
			confirm: func(l logged) bool { return slices.Contains(l.failure().Missing, l.Setup.OrDefault().Kubelet.Config) },
			action:  decision.RestoreKubeletConfig{}, repair: copyKubeletConfig,
		},
		{
			of: of, pattern: `failed to load [Kk]ubelet config file.* was empty`, cause: "its configuration file is empty",
			action: decision.RestoreKubeletConfig{}, repair: copyKubeletConfig,
		},
		{
			of: of, pattern: `failed to load [Kk]ubelet config file`, cause: "its configuration file is invalid",
			confirm: func(l logged) bool { return len(l.failure().Missing) == 0 },
			repair:  configuring("correct the file, or copy it from another node"),
		},
		{
			of: of, pattern: `delete [\w ]+ checkpoint file \W*?(/[\w./-]+)`, cause: "its checkpoint %s is damaged or outdated",
			repair: func(l logged) []step { return fixThen("", "", "mv -b "+l.word+" "+l.word+".old", restartKubelet) },
		},
		{
			of: of, pattern: `drain node and remove policy state file`, cause: "its checkpoints do not fit the machine's processors or memory",
			repair: func(logged) []step {
				return fixThen("ls "+nodesetup.DefaultKubeletDir+"/*_manager_state", "move these files aside", restartKubelet)
			},
		},
		{
			of: of, pattern: `configured to not run on a host using cgroup v1`, cause: "the machine has cgroup v1",
			repair: configuring("set failCgroupV1: false, until the machine boots with cgroup v2"),
		},
		{
			of: of, pattern: `different from docker cgroup driver: \W*(\w+)`, cause: "Docker has the cgroup driver %s",
			repair: configuring("set cgroupDriver: %s"),
		},
		{
			of: of, pattern: `expected cgroupsPath to be of format \W*slice:prefix:name`, cause: "the runtime has the cgroup driver systemd",
			repair: configuring("set cgroupDriver: systemd"),
		},
		kernelMessage(`[Ii]nvalid kernel flag: `, "protectKernelDefaults is set, and a kernel parameter has another value", decision.KernelDefaults),
		kernelMessage(`inotify_init1?: too many open files`, "root has no inotify instance left", decision.InotifyInstances),
		kernelMessage(`inotify_add_watch .*: no space left on device`, "root has no inotify watch left", decision.InotifyWatches),
	}
}

func copyKubeletConfig(l logged) []step {
	return fixThen("", "copy "+l.Setup.OrDefault().Kubelet.Config+" from another node, or from a backup", restartKubelet)
}

const unknownGate = `(?:unrecognized feature gate:|cannot set feature gate) (\w+)`

func serverMessages() []message {
	all := nodesetup.ClientComponents()
	of := []string{nodesetup.APIServerComponent}
	return []message{
		{of: all, pattern: `unknown flag: (--[\w-]+)`, cause: "its version has no flag %s", repair: editing("remove or correct %s")},
		{of: all, pattern: unknownGate, cause: "its version has no feature gate %s that can be set", repair: editing("remove %s from --feature-gates")},
		{
			of: of, pattern: `plugin \W*(\w+)\W* is unknown`, cause: "its version has no admission plugin %s",
			repair: editing("remove %s from the admission plugins"),
		},
		{
			of: of, pattern: `service-account-issuer (?:is a required flag|are required flags)`, cause: "it has no issuer for service accounts",
			repair: editing("add --service-account-issuer and --service-account-signing-key-file, as the other nodes have them"),
		},
		{
			of: of, pattern: `loading audit policy file`, cause: "its audit policy is invalid",
			repair: editing("correct the file in --audit-policy-file: it needs apiVersion audit.k8s.io/v1, and a rule"),
		},
		{
			of: of, pattern: `encryption provider configuration file`, cause: "its encryption configuration is invalid",
			repair: changingKeys("correct the file, or copy it from another node. A new key cannot read the stored data"),
		},
		{
			of: of, pattern: `no matching prefix found`, cause: "objects are stored without encryption, and its encryption configuration lacks the provider identity",
			confirm: func(l logged) bool { return l.failure().StoredWith == symptom.Unencrypted },
			repair:  changingKeys("add identity: {} as the last provider"),
		},
		{
			of:      of,
			pattern: `no matching prefix found|no matching key was found|identity transformer tried to read encrypted data|invalid padding on input`,
			cause:   "its encryption configuration cannot read stored objects",
			repair: func(l logged) []step {
				stored := cmp.Or(l.failure().StoredWith, "identity: {} if they are not encrypted")
				return changingKeys("add the provider with which they were written (" + stored + "), after the others")(l)
			},
		},
		{
			of: of, pattern: `healthz check for KMS Provider ([\w.-]+)`, cause: "its KMS plugin %s does not work",
			repair: func(logged) []step {
				return fixThen("", "start that plugin, and check its socket and its access to the KMS. Do not remove the provider")
			},
		},
	}
}

// changingKeys returns the repair that changes the encryption configuration. The API server only reads that at its start.
func changingKeys(change string) func(logged) []step {
	return func(l logged) []step {
		show := l.show()
		if file := l.APIServer.Safeguards.Encryption; file != "" {
			show = "vi " + hint.Path(file)
		}

		restart := cmp.Or(l.runner(l.name).Command(nodesetup.RestartNoWait), l.restartContainers(l.name))
		return fixThen(show, change, restart)
	}
}

func etcdMessages() []message {
	of := []string{nodesetup.EtcdComponent}
	return []message{
		{of: of, pattern: `flag provided but not defined: -+([\w-]+)`, cause: "its version has no flag --%s", repair: editing("remove or correct --%s")},
		{
			of: of, pattern: `conflicting environment variable`, cause: "one setting is both a flag and a variable",
			repair: editing("remove one of them; for the data directory, keep the one that has the data"),
		},
		{
			of: of, pattern: `but missing from --initial-|couldn't find local name`, cause: "--initial-cluster does not have its name and its peer URL",
			repair: editing("make --initial-cluster match --name and --initial-advertise-peer-urls"),
		},
		{
			of: of, pattern: `cannot access data directory: .*read-only file system`, cause: "the disk with its data is read-only",
			repair: func(l logged) []step {
				return fixThen("dmesg | tail -n 30", "copy "+l.Data.Path+" to another disk, repair the file system, and mount it again", l.retry()...)
			},
		},
		{
			of: of, pattern: `detected disallowed (?:custom content in v2store|v2 WAL)`, cause: "its data has keys of the v2 API",
			repair: editing("go back to etcd 3.5, and remove these keys before the next upgrade"),
		},
	}
}
