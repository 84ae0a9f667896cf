//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/e2e/probe"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// fleet is a scene with three nodes that are restored from a workstation. It has an informer for every API
// server, and clients that read from and write to each of them continuously.
type fleet struct {
	*scene
	work    *lab.Workstation
	servers []*server
	history *probe.History
	kept    map[string]map[string]string // manifests at the time of the last snapshot, by node
	clean   map[string]string            // files at paths where the plugin could leave some, before the first run, by node
}

// server is one API server. Its clients use an address that no network fault affects.
type server struct {
	node     *lab.Node
	config   *rest.Config
	ready    *probe.Readiness
	informer *probe.Informer
}

func setUpFleet(t *testing.T, o lab.Options) *fleet {
	t.Helper()
	f := &fleet{scene: setUp(t, o), clean: map[string]string{}}
	f.work = f.Workstation(t, map[string]string{plugin: programs()[plugin]})
	observer := f.Observer(t)
	configs := map[string]*rest.Config{}
	for _, n := range f.Nodes() {
		config, err := probe.Config(f.Kubeconfig(), n.Address(t))
		kit.Must(t, err)
		sv := &server{node: n, config: probe.From(config, observer)}
		sv.ready, err = probe.Watch(t.Context(), sv.config)
		kit.Must(t, err)
		t.Cleanup(sv.ready.Close)
		f.servers = append(f.servers, sv)
		configs[n.Name] = sv.config
	}
	f.everyReady(t)
	for _, sv := range f.servers {
		var err error
		sv.informer, err = probe.Inform(t.Context(), sv.config, "shop")
		kit.Must(t, err)
		t.Cleanup(sv.informer.Close)
		f.clean[sv.node.Name] = f.files(t, sv.node)
	}
	var err error
	f.history, err = probe.Record(t.Context(), configs, "ledger")
	kit.Must(t, err)
	t.Cleanup(f.history.Close)
	return f
}

// fromCP1 is the name of the snapshot on the workstation.
const fromCP1 = "snapshot.db"

// save is like scene.save, but also copies the snapshot to the workstation.
func (f *fleet) save(t *testing.T) {
	t.Helper()
	f.scene.save(t)
	f.work.Copy(t, f.node, snapshot, fromCP1)
	f.keep(t)
}

// saveOver is like save, but the plugin takes the snapshot from the workstation.
func (f *fleet) saveOver(t *testing.T, connection ...string) {
	t.Helper()
	f.saveWith(t, func() {
		kit.Must(t, os.RemoveAll(f.work.Path(fromCP1)))
		requireCode(t, done, f.cluster(t, append([]string{"save", f.work.Path(fromCP1)}, connection...)...))
	})
	f.keep(t)
}

// keep stores the current manifests, which a rollback must restore.
func (f *fleet) keep(t *testing.T) {
	t.Helper()
	f.kept = map[string]map[string]string{}
	for _, n := range f.Nodes() {
		f.kept[n.Name] = n.Manifests(t)
	}
}

// restore restores the snapshot from the workstation. That must succeed.
func (f *fleet) restore(t *testing.T, connection ...string) {
	t.Helper()
	began := time.Now()
	clusters := f.history.Clusters()
	hooks, fired := f.hooks()
	r := f.cluster(t, slices.Concat([]string{"restore", f.work.Path(fromCP1), "--yes"}, hooks, connection)...)
	requireCode(t, done, r)
	for _, loss := range []string{"  Restores: ", "1 configmap", "  removes "} {
		if len(connection) == 0 && !strings.Contains(r.Stderr, loss) { // the preview is only printed if an API server is used anyway
			t.Errorf("no %q in the preview:\n%s", loss, r.Stderr)
		}
	}
	f.requireRestored(t)
	requireEqual(t, "the hooks that were run", fired, f.work.Shell(t, "cat hooks; rm hooks").Stdout)
	if now := f.history.Clusters(); now != clusters+1 {
		t.Errorf("%d clusters have served clients; there were %d before", now, clusters)
	}
	longest, from := f.history.Gap(began)
	t.Logf("no writes for %.1f s from %v on", longest.Seconds(), from.Format(time.TimeOnly))
}

// hooks returns flags with a command before and after each phase. Each command appends the phase and the
// names of the members to a file. fired is the expected content of that file.
func (f *fleet) hooks() (flags []string, fired string) {
	var nodes []string
	for _, n := range f.Nodes() {
		name := n.Name
		if f.Units() { // only kubeadm gives a member the name of its node
			name = strings.Replace(name, "cp", "etcd", 1)
		}
		nodes = append(nodes, name)
	}
	for _, phase := range []string{"stage", "stop", "cutover", "start", "verify", "post-restore"} {
		for _, when := range []string{"before-" + phase, "after-" + phase} {
			flags = append(flags, "--hook", when+`=echo "$ETCD_RESTORE_PHASE $ETCD_RESTORE_NODES" >>hooks`)
			fired += when + " " + strings.Join(nodes, ",") + "\n"
		}
	}
	return flags, fired
}

// cluster runs the plugin on the workstation: kubectl etcd-restore COMMAND ARG...
func (f *fleet) cluster(t *testing.T, args ...string) lab.Result {
	t.Helper()
	r := f.work.Run(t, append([]string{plugin}, args...)...)
	t.Logf("%v ended with %d after %.1f s", args, r.Code, r.Took.Seconds())
	return r
}

// start starts the plugin on the workstation.
func (f *fleet) start(t *testing.T, args ...string) *lab.Process {
	t.Helper()
	return f.work.Start(t, append([]string{plugin}, args...)...)
}

// overSSH returns the arguments for a command that connects to all nodes through ssh.
func (f *fleet) overSSH(command string, args ...string) []string {
	return append(append([]string{command}, args...), f.work.SSH()...)
}

// everyReady waits until every API server has been ready for a second.
func (f *fleet) everyReady(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	for _, sv := range f.servers {
		if err := sv.ready.WaitReady(ctx, time.Second); err != nil {
			t.Fatalf("%s: %v", sv.node.Name, err)
		}
	}
}

// requireRestored checks that every API server has the objects that existed when save took the snapshot,
// that all nodes belong to one working cluster, and that clients got no contradictory responses.
func (f *fleet) requireRestored(t *testing.T) {
	t.Helper()
	f.everyReady(t)
	f.scene.requireRestored(t)
	f.requireEverywhere(t, before())
	f.requireMovedEverywhere(t)
	for _, n := range f.Nodes() {
		f.eventually(t, func(ctx context.Context) error { return f.left(ctx, n) })
	}
}

// requireOld checks that the cluster is in the state after save, and that the manifests of all nodes are
// byte-identical. The program and the snapshot may still be on the nodes, for the next attempt.
func (f *fleet) requireOld(t *testing.T) {
	t.Helper()
	f.requireManifests(t)
	f.everyReady(t)
	f.scene.requireOld(t)
	f.requireEverywhere(t, after())
}

// requireEverywhere checks that all API servers and informers have these objects, that all members belong
// to one cluster, that no responses contradict each other, and that the plugin has left no files or
// processes.
func (f *fleet) requireEverywhere(t *testing.T, want map[string]string) {
	t.Helper()
	for _, sv := range f.servers {
		f.eventually(t, func(ctx context.Context) error { return sv.informer.Check(ctx, want) })
	}
	f.requireOneCluster(t)
	f.eventually(t, func(context.Context) error { return f.history.Verdict() })
	for _, sv := range f.servers {
		f.eventually(t, func(ctx context.Context) error { return f.history.Kept(ctx, sv.node.Name) })
	}
	f.requireClean(t)
}

func (f *fleet) requireManifests(t *testing.T) {
	t.Helper()
	for _, n := range f.Nodes() {
		requireEqual(t, "the manifests of "+n.Name, f.kept[n.Name], n.Manifests(t))
	}
}

// requireMovedEverywhere checks requireMoved for all nodes. The data directories must have the same name on
// all nodes, because kubeadm's configuration contains only one.
func (f *fleet) requireMovedEverywhere(t *testing.T) {
	t.Helper()
	if f.Units() { // the restore has exchanged the content of the directories
		f.requireManifests(t)
		for _, n := range f.Nodes() {
			n.Shell(t, `ls "$1"-re*/member/snap/db && [[ ! -e /etc/systemd/system/etcd.service.d ]]`, f.DataDir())
		}
		return
	}
	dirs := map[string]bool{}
	for _, n := range f.Nodes() {
		one := &scene{Lab: f.Lab, node: n, manifests: f.kept[n.Name]}
		dirs[one.requireMoved(t)] = true
	}
	if len(dirs) != 1 {
		t.Errorf("the data is in %v", slices.Collect(maps.Keys(dirs)))
	}
}

// requireClean checks that no process of the plugin is running, and that it has left no files outside its
// directory.
func (f *fleet) requireClean(t *testing.T) {
	t.Helper()
	for _, n := range f.Nodes() {
		f.eventually(t, func(ctx context.Context) error { return nothing(ctx, n, `pgrep -af '[k]ubectl-etcd_restore' || true`) })
		requireEqual(t, "files of "+n.Name, f.clean[n.Name], f.files(t, n))
	}
	for _, sv := range f.servers {
		f.eventually(t, func(ctx context.Context) error { return probe.NoPods(ctx, sv.config, "etcd-restore") })
	}
}

// left returns an error with the files in the plugin's directory that do not belong to a run, apart from the program.
func (f *fleet) left(ctx context.Context, n *lab.Node) error {
	return nothing(ctx, n, `[[ ! -d $1 ]] || find "$1" -mindepth 1 -maxdepth 1 ! -name '20*Z-*' ! -name lock -exec find {} ! -type d ! -path "$1/bin/*/kubectl-etcd_restore" \;`)
}

// nothing returns an error if a script prints anything on a node.
func nothing(ctx context.Context, n *lab.Node, script string) error {
	r, err := n.Try(ctx, "bash", "-euc", script, "bash", lab.RunsDir)
	if err == nil && r.Code != 0 {
		err = errors.New(r.Stderr)
	}
	if err == nil && r.Stdout != "" {
		err = fmt.Errorf("left on %s:\n%s", n.Name, r.Stdout)
	}
	return err
}

// files returns the files at paths where the plugin could leave some.
func (f *fleet) files(t *testing.T, n *lab.Node) string {
	t.Helper()
	return n.Shell(t, `{
		find /etc/kubernetes -maxdepth 1 ! -name away ! -name tmp
		find /etc /opt /root /run /tmp -xdev -name '*etcd[-_]restore*'
	} | sort`)
}
