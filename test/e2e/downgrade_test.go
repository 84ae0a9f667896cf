//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The upgrade of these tests.
const olderRelease, newerRelease = "1.36", "1.37"

// A cluster with a workload is upgraded, and returns to its old version with the commands of the runbook: first after
// an upgrade of one node, then after an upgrade of all nodes. No container on a worker ends. Then the cluster is
// upgraded again.
func TestDowngrade(t *testing.T) {
	f := setUpFleet(t, lab.Options{Nodes: 3, Workers: 2, Release: olderRelease})
	all := slices.Concat(f.Nodes(), f.Workers())
	f.prepareUpgrade(t, all...)
	f.runOnWorkers(t, "first")
	running := f.containersOf(t, "first-")

	step(t, "stopped halfway", func(t *testing.T) {
		f.saveOver(t)
		f.upgrade(t, f.node)
		r := f.cluster(t, "plan", fromCP1)
		requireCode(t, refused, r)
		requireText(t, r.Stderr, "runs etcd 3.7", "--downgrade")
		f.requireVersionsDiffer(t, "on cp2 and cp3, v"+newerRelease)
		output := f.followRunbook(t, "", 99)
		requireText(t, output, "cp2 keeps its manifests", "from /etc/kubernetes/tmp/kubeadm-backup-manifests-", "No kubelet is newer")
		f.requireRestored(t)
		f.requireRelease(t, olderRelease, "3.6")
	})
	step(t, "all nodes", func(t *testing.T) {
		f.saveOver(t)
		f.upgrade(t, all...)
		for _, n := range all {
			n.RestartKubelet(t)
		}
		f.requireKubelets(t, newerRelease)
		f.Node(2).Shell(t, "rm -r /etc/kubernetes/tmp") // its manifests have to come from the snapshot
		r := f.cluster(t, "plan", fromCP1)
		requireCode(t, done, r)
		requireText(t, r.Stdout, "before the upgrade of this API server", "--downgrade # to restore only the data")
		output := f.followRunbook(t, strings.Join(f.work.SSH(), " "), 2)
		requireText(t, output, "from the pods in the snapshot", "kube-scheduler gets "+manualFlag, "w2 v"+newerRelease, "apt-get install", "/var/lib/kubelet/config.yaml")
		f.requireRestored(t)
		f.requireRelease(t, olderRelease, "3.6")
		f.requireVersionsDiffer(t, "are newer than an API server")
		requireEqual(t, "the containers on the workers", running, f.containersOf(t, "first-"))
	})
	step(t, "upgraded again", f.testUpgradedAgain)
}

// testUpgradedAgain downgrades the kubelets with the printed commands, and then upgrades all nodes.
func (f *fleet) testUpgradedAgain(t *testing.T) {
	all := slices.Concat(f.Nodes(), f.Workers())
	for _, n := range all {
		n.Must(t, "rm", "-f", "/opt/bin/kubeadm", "/opt/bin/kubelet") // instead of installing the old packages
		// The API server of a node may not answer after the restart of its kubelet.
		f.eventually(t, func(ctx context.Context) error {
			return nothing(ctx, n, "kubeadm upgrade node phase kubelet-config >/dev/null")
		})
		n.RestartKubelet(t)
	}
	f.requireKubelets(t, olderRelease)
	f.Install(t, newerRelease, all...)
	f.upgrade(t, all...)
	f.requireRelease(t, newerRelease, "3.7")
	f.requireAlive(t)
	requireCode(t, done, f.cluster(t, "check", "--wait", "2m"))
}

// A downgrade of one node is refused, interrupted, rolled back and undone, and gets its manifests and images from the
// last of all sources.
func TestDowngradeFails(t *testing.T) {
	f := setUpFleet(t, lab.Options{Release: olderRelease})
	f.prepareUpgrade(t, f.node)
	f.changeMirrorPods(t)
	archive := install(t, f.scene)
	var moment int64
	f.saveWith(t, func() {
		f.node.Snapshot(t, snapshot)
		moment = f.revision(t)
	})
	f.work.Copy(t, f.node, snapshot, fromCP1)
	old := f.node.Manifests(t)
	f.snapshotWithoutPods(t, "no-pods.db")
	requireCode(t, refused, f.cluster(t, "plan", fromCP1, "--downgrade")) // there is no upgrade to undo
	f.upgrade(t, f.node)
	f.keep(t)
	f.manifests = f.kept[f.node.Name]
	upgraded := f.manifests
	requireBack := func(t *testing.T, want map[string]string) {
		t.Helper()
		requireEqual(t, "the manifests but for the directory", withoutDirectory(t, want), withoutDirectory(t, f.node.Manifests(t)))
	}

	step(t, "rolled back while the old etcd runs", func(t *testing.T) {
		f.node.PowerOffAt(t, "done:start/etcd", node(restore("--downgrade")...)...)
		f.node.PowerOn(t)
		requireCode(t, done, f.cluster(t, f.overSSH("rollback")...))
		f.scene.requireOld(t)
		f.requireRelease(t, newerRelease, "3.7")
	})
	step(t, "from the archive, and undone", func(t *testing.T) {
		archive.await(t, f.revision(t))
		requireCode(t, refused, archive.try(t, plugin, "plan", archiveURL, "--downgrade")) // its newest state is upgraded
		for _, prefix := range []string{"/registry/apiregistration.k8s.io/apiservices/", "/registry/clusterroles/system:"} {
			r := archive.try(t, plugin, "plan", fmt.Sprintf("%s@rev:%d", archiveURL, f.firstCreated(t, prefix, moment)), "--downgrade")
			requireCode(t, refused, r)
			requireText(t, r.Stderr, "taken during an upgrade")
		}
		output := archive.must(t, plugin, "restore", fmt.Sprintf("%s@rev:%d", archiveURL, moment), "--downgrade", "--yes")
		f.scene.requireRestored(t)
		requireBack(t, old)
		requireCode(t, done, f.cluster(t, "rollback", runName.FindString(output), "--to-old-data", "--yes"))
		requireBack(t, upgraded)
		f.requireUpgraded(t)
	})
	step(t, "resumed and undone", func(t *testing.T) {
		f.node.PowerOffAt(t, "done:cutover/", node(restore("--downgrade", "--data-dir-mode=swap")...)...)
		f.node.PowerOn(t)
		r := f.cluster(t, f.overSSH("resume")...)
		requireCode(t, done, r)
		requireText(t, r.Stdout, "Kubernetes: v"+olderRelease, "dnf install")
		f.scene.requireRestored(t)
		requireBack(t, old)
		requireCode(t, done, f.run(t, "rollback", runName.FindString(r.Stdout), "--to-old-data", "--yes"))
		requireBack(t, upgraded)
		f.requireUpgraded(t)
	})
	step(t, "from mirror pods that admission has changed", func(t *testing.T) {
		f.node.Must(t, "mv", "/etc/kubernetes/tmp", "/root/copies")
		r := f.cluster(t, f.overSSH("restore", fromCP1, "--downgrade", "--yes")...)
		requireCode(t, done, r)
		requireText(t, r.Stderr, "from the pods in the snapshot", "imagePullPolicy=Always", "resources.limits.memory=256Mi", "kube-scheduler gets "+manualFlag)
		f.scene.requireRestored(t)
		requireBack(t, old)
		requireCode(t, done, f.cluster(t, f.overSSH("rollback", runName.FindString(r.Stdout), "--to-old-data", "--yes")...))
		f.node.Must(t, "mv", "-T", "/root/copies", "/etc/kubernetes/tmp")
		requireBack(t, upgraded)
		f.requireUpgraded(t)
	})
	step(t, "the old API server does not start", func(t *testing.T) {
		f.node.Shell(t, `cp -r /etc/kubernetes/tmp/kubeadm-backup-manifests-2* "$1"
			sed -i 's/- --allow-privileged=true/- --no-such-flag/' "$1"/kube-apiserver.yaml`, "/etc/kubernetes/tmp/kubeadm-backup-manifests-old")
		r := f.cluster(t, f.overSSH("restore", fromCP1, "--downgrade", "--yes", "--serve-timeout=40s")...)
		requireCode(t, needsPerson, r)
		requireCode(t, done, f.cluster(t, f.overSSH("rollback", runName.FindString(pasted(t, r.Stderr, "--to-old-data")), "--to-old-data", "--yes")...))
		requireBack(t, upgraded)
		f.requireUpgraded(t)
	})
	step(t, "without --downgrade", func(t *testing.T) {
		r := f.cluster(t, f.overSSH("restore", fromCP1, "--yes")...)
		requireCode(t, done, r)
		requireText(t, r.Stdout, "The snapshot is from another version of Kubernetes", "--downgrade")
		f.requireVersionsDiffer(t, "kubeadm-config has v"+olderRelease)
	})
	step(t, "written by kubeadm, with a pulled image", func(t *testing.T) {
		f.testWrittenByKubeadm(t, imageIn.FindStringSubmatch(old["kube-scheduler.yaml"])[1])
	})
}

// testWrittenByKubeadm restores a snapshot without pods on a node that has neither the old manifests nor the old image of
// its scheduler.
func (f *fleet) testWrittenByKubeadm(t *testing.T, image string) {
	f.node.Shell(t, `cd /etc/kubernetes/tmp; rm -rf kubeadm-backup-manifests-old kubeadm-backup-manifests-*/kube-*`)
	f.editManually(t, f.node)
	f.node.Must(t, "crictl", "rmi", image) // as the kubelet's garbage collection does
	r := f.cluster(t, "plan", "no-pods.db", "--downgrade")
	requireCode(t, refused, r)
	requireText(t, r.Stderr, image+" is not on this node, and cannot be pulled") // the helper pod has run kubeadm
	r = f.cluster(t, f.overSSH("plan", "no-pods.db", "--downgrade")...)
	requireCode(t, refused, r)
	requireText(t, r.Stderr, image+" is not on this node, and cannot be pulled")
	f.Registry(t, "start")
	r = f.cluster(t, f.overSSH("restore", "no-pods.db", "--downgrade", "--yes")...)
	requireCode(t, done, r)
	requireText(t, r.Stderr, "from kubeadm, with the configuration in the snapshot")
	requireText(t, f.node.Manifests(t)["kube-scheduler.yaml"], manualFlag)
	f.requireRelease(t, olderRelease, "3.6")
	f.requireAlive(t)
}

var (
	runName = regexp.MustCompile(`\b20[0-9]{6}T[0-9]{6}Z-[0-9a-f]{4}\b`)
	imageIn = regexp.MustCompile(`image: (\S+)`)
)

// requireText checks that an output contains texts, regardless of how its lines are wrapped.
func requireText(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(unwrapped(output), text) {
			t.Errorf("no %q in\n%s", text, output)
		}
	}
}

// unwrapped returns text with single spaces between its words, so that a search does not depend on where its lines break.
func unwrapped(text string) string { return strings.Join(strings.Fields(text), " ") }

func withoutDirectory(t *testing.T, manifests map[string]string) map[string]string {
	t.Helper()
	same := map[string]string{}
	for name, text := range manifests {
		same[name] = strings.Replace(text, "path: "+hostPath(t, manifests["etcd.yaml"])+"\n", "path: DIRECTORY\n", 1)
	}
	return same
}

// manualFlag is only in the scheduler's manifest, and not in kubeadm's configuration. So an upgrade removes it.
const manualFlag = "--kube-api-qps=77"

func (s *scene) editManually(t *testing.T, n *lab.Node) {
	t.Helper()
	const line, before = "    - " + manualFlag + "\n", "    - --leader-elect=true\n"
	n.EditManifest(t, "kube-scheduler.yaml", func(text string) string { return strings.Replace(text, before, line+before, 1) })
	s.eventually(t, func(ctx context.Context) error {
		return prints(ctx, s.node, manualFlag, "get", "pod", "-n", "kube-system", "kube-scheduler-"+n.Name, "-o", "jsonpath={.spec.containers[0].command}")
	})
}

// changeMirrorPods lets a LimitRange and the plugin AlwaysPullImages change the mirror pods of a single node. Then it removes
// both again, because the lab has no registry for other pods. That replaces the pod of the API server, which only keeps the
// limits.
func (f *fleet) changeMirrorPods(t *testing.T) {
	t.Helper()
	const usual, always = "--enable-admission-plugins=NodeRestriction", "--enable-admission-plugins=AlwaysPullImages,NodeRestriction"
	await := func(text, fields string) {
		t.Helper()
		f.eventually(t, func(ctx context.Context) error {
			return prints(ctx, f.node, text, "get", "pods", "-n", "kube-system", "-l", "tier=control-plane", "-o", "jsonpath={range .items[*]}"+fields+",{end}")
		})
	}
	const admitted = "{.spec.containers[0].imagePullPolicy} {.spec.containers[0].resources.limits.memory} {.status.containerStatuses[0].ready}"
	f.node.Shell(t, `echo "$1" | kubectl --kubeconfig /etc/kubernetes/admin.conf create -f -`,
		`{"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "defaults", "namespace": "kube-system"},
		"spec": {"limits": [{"type": "Container", "default": {"memory": "256Mi", "cpu": "500m"}}]}}`)
	f.node.EditManifest(t, "kube-apiserver.yaml", func(text string) string { return strings.Replace(text, usual, always, 1) })
	await(always, "{.spec.containers[0].command}")
	f.kubectl(t, "delete", "pods", "-n", "kube-system", "-l", "tier=control-plane", "--force") // the kubelet creates them again
	await(strings.Repeat("Always 256Mi true,", 4), admitted)
	f.node.EditManifest(t, "kube-apiserver.yaml", func(text string) string { return strings.Replace(text, always, usual, 1) })
	await("Always 256Mi true,IfNotPresent 256Mi true,Always 256Mi true,Always 256Mi true,", admitted)
	f.kubectl(t, "delete", "limitrange", "-n", "kube-system", "defaults")
}

// firstCreated returns the first revision after another one at which a key with a prefix was created.
func (f *fleet) firstCreated(t *testing.T, prefix string, after int64) int64 {
	t.Helper()
	var answer struct {
		Kvs []struct {
			Created int64 `json:"create_revision"`
		}
	}
	kit.Must(t, json.Unmarshal([]byte(f.node.Must(t, lab.Etcdctl("get", "--prefix", prefix, "--keys-only", "--sort-by=CREATE", "-w", "json")...)), &answer))
	for _, kv := range answer.Kvs {
		if kv.Created > after {
			return kv.Created
		}
	}
	t.Fatalf("no key below %s was created after revision %d", prefix, after)
	return 0
}

// requireVersionsDiffer checks that status and check report versions that contradict each other.
func (f *fleet) requireVersionsDiffer(t *testing.T, text string) {
	t.Helper()
	requireText(t, f.cluster(t, f.overSSH("status")...).Stdout, "DEGRADED", text)
	r := f.cluster(t, f.overSSH("check")...)
	requireCode(t, needsPerson, r)
	requireText(t, r.Stdout, text)
}

// syncOften shortens an upgrade by minutes: kubeadm waits for mirror pods, which a kubelet only retries once a minute.
const syncOften = "s/syncFrequency: 0s/syncFrequency: 5s/"

// prepareUpgrade lets kubeadm choose the version of etcd, as it does for users, and installs the newer programs.
func (s *scene) prepareUpgrade(t *testing.T, nodes ...*lab.Node) {
	t.Helper()
	s.node.Shell(t, `export KUBECONFIG=/etc/kubernetes/admin.conf
		kubectl -n kube-system get configmap kubeadm-config -o yaml | sed /imageTag:/d | kubectl replace -f -
		kubectl -n kube-system get configmap kubelet-config -o yaml | sed "$1" | kubectl replace -f -`, syncOften)
	for _, n := range s.Nodes() {
		s.editManually(t, n) // first, because a kubelet that is just starting can miss the change
		n.Must(t, "sed", "-i", syncOften, "/var/lib/kubelet/config.yaml")
		n.RestartKubelet(t)
	}
	s.Install(t, newerRelease, nodes...)
}

// upgrade runs kubeadm upgrade on nodes. It does not restart their kubelets.
func (f *fleet) upgrade(t *testing.T, nodes ...*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		command := "node"
		if n == f.node {
			command = `apply "$(kubeadm version -o short)" --yes`
		}
		n.Shell(t, "kubeadm upgrade "+command+" --skip-phases=addon --ignore-preflight-errors=all") // the lab has no CoreDNS
	}
	f.everyReady(t)
}

// followRunbook runs the commands of the runbook on the workstation, up to a step.
func (f *fleet) followRunbook(t *testing.T, connection string, last int) string {
	t.Helper()
	output := pasteSteps(t, shellOf(f.work), "bad-upgrade.md", 1, last, "SNAPSHOT="+fromCP1, "NODES='"+connection+"'")
	requireCode(t, done, f.cluster(t, "cleanup")) // removes the files of the runbook's commands
	return output
}

// snapshotWithoutPods saves a snapshot without mirror pods, as if the kubelet had been unable to create them.
func (f *fleet) snapshotWithoutPods(t *testing.T, name string) {
	t.Helper()
	f.node.Kubelet(t, "stop")
	f.kubectl(t, "delete", "pods", "-n", "kube-system", "-l", "tier=control-plane", "--force")
	f.node.Snapshot(t, "/root/"+name)
	f.node.Kubelet(t, "start")
	f.work.Copy(t, f.node, "/root/"+name, name)
	f.eventually(t, func(ctx context.Context) error {
		return prints(ctx, f.node, "true true true true", "get", "pods", "-n", "kube-system", "-l", "tier=control-plane", "-o", "jsonpath={.items[*].status.containerStatuses[0].ready}")
	})
}

// requireUpgraded checks that the cluster has the newer version, and the objects from after the snapshot.
func (f *fleet) requireUpgraded(t *testing.T) {
	t.Helper()
	f.requireRelease(t, newerRelease, "3.7")
	f.eventually(t, func(ctx context.Context) error { return f.informer.Check(ctx, after()) })
}

// requireRelease checks the minor versions that the API servers, kubeadm's configuration and the members report.
func (f *fleet) requireRelease(t *testing.T, kubernetes, etcd string) {
	t.Helper()
	f.everyReady(t)
	requireText(t, f.kubeadmConfig(t), "kubernetesVersion: v"+kubernetes+".")
	for _, n := range f.Nodes() {
		f.eventually(t, func(ctx context.Context) error {
			return prints(ctx, n, `"gitVersion": "v`+kubernetes+".", "get", "--raw", "/version", "--server", "https://"+n.Address(t)+":6443")
		})
		var status []struct{ Status struct{ Version string } }
		kit.Must(t, json.Unmarshal([]byte(n.Must(t, lab.Etcdctl("endpoint", "status", "-w", "json")...)), &status))
		requireText(t, status[0].Status.Version, etcd+".")
	}
}

// requireKubelets waits until all nodes are ready with a minor version.
func (f *fleet) requireKubelets(t *testing.T, release string) {
	t.Helper()
	for _, n := range slices.Concat(f.Nodes(), f.Workers()) {
		// A kubelet of another version replaces the static pods, so the whole control plane starts again.
		kit.Must(t, lab.Eventually(t.Context(), 6*time.Minute, func(ctx context.Context) error {
			return prints(ctx, f.node, "True v"+release+".", "get", "node", n.Name, "-o", `jsonpath={.status.conditions[?(@.type=="Ready")].status} {.status.nodeInfo.kubeletVersion}`)
		}))
	}
	f.everyReady(t)
}

// prints returns an error unless kubectl prints a text on a node.
func prints(ctx context.Context, n *lab.Node, text string, args ...string) error {
	r, err := n.Try(ctx, append([]string{"kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf"}, args...)...)
	if err == nil && !strings.Contains(r.Stdout, text) {
		err = fmt.Errorf("no %q in %s%s", text, r.Stdout, r.Stderr)
	}
	return err
}

// containersOf returns the IDs of the running containers on the workers whose names have a prefix.
func (f *fleet) containersOf(t *testing.T, prefix string) (ids []string) {
	t.Helper()
	for _, w := range f.Workers() {
		ids = append(ids, strings.Fields(w.Must(t, "crictl", "ps", "-q", "--name", "^"+prefix))...)
	}
	if len(ids) != len(f.Workers()) {
		t.Fatalf("the workers run %q", ids)
	}
	return ids
}
