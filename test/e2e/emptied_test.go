//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestAdviceWhenEmptied moves the data of all members away. The first member then creates an empty cluster,
// which is healthy by itself. No command may suggest to use that cluster, and following the suggestions of
// status must restore all data.
func TestAdviceWhenEmptied(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3, Systemd: true})
	r := &reader{scene: s, work: s.Workstation(t, map[string]string{plugin: programs()[plugin], snapshotx: programs()[snapshotx]}), off: map[string]bool{}}
	kit.Must(t, s.objects.Set(t.Context(), "kept", "old"))
	var all sync.WaitGroup
	for _, n := range s.Nodes() {
		all.Go(func() {
			n.Shell(t, "mkdir /var/lib/etcd.old && mv /var/lib/etcd/member /var/lib/etcd.old/ && pkill -9 -x etcd")
		})
	}
	all.Wait()
	r.awaitLost(t)

	for _, refuses := range [][]string{{"rejoin", "cp2", "--yes"}, {"save", "nothing.db"}, {"check"}} {
		result := r.work.Run(t, append(append([]string{plugin}, refuses...), r.work.SSH()...)...)
		if result.Code == done || strings.Contains(result.Stdout+result.Stderr, "HEALTHY") {
			t.Errorf("%s of an empty cluster ends with %d:\n%s%s", refuses, result.Code, result.Stdout, result.Stderr)
		}
	}
	r.follow(t, 3)
	if kept := r.work.Shell(t, "kubectl get configmap kept -o jsonpath={.data.value} -n "+s.objects.Namespace).Stdout; kept != "old" {
		t.Errorf("the value is %q", kept)
	}
	kit.Must(t, s.objects.Set(t.Context(), "kept", "new"))
	r.requireAlive(t)
}

// TestAdviceWithArchive deletes etcd's data and reboots the machine. The new, empty cluster has no
// archivers. The suggestions of status lead to the last point in time in the archive.
func TestAdviceWithArchive(t *testing.T) {
	a := install(t, setUp(t, lab.Options{Systemd: true}))
	kit.Must(t, a.objects.Set(t.Context(), "kept", "old"))
	a.await(t, a.revision(t))
	a.node.Shell(t, "rm -r /var/lib/etcd/member")
	a.PowerOff(t, a.node)
	a.PowerOn(t, a.node)
	r := &reader{scene: a.scene, work: a.work, off: map[string]bool{}, keys: fmt.Sprintf(
		"export ETCDCTL_ARCHIVE_KEY=archive-read.key AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_REGION=us-east-1 AWS_ENDPOINT_URL_S3=%s\n",
		etcdtest.S3AccessKey, etcdtest.S3SecretKey, a.store.URL)}
	r.awaitLost(t)
	r.follow(t, 1)
	if kept := a.kubectl(t, "get", "configmap", "kept", "-o", "jsonpath={.data.value}", "-n", a.objects.Namespace); kept != "old" {
		t.Errorf("the value is %q", kept)
	}
	a.await(t, a.revision(t)) // the archivers continue
	r.requireAlive(t)
}

// awaitLost waits until the empty cluster is ready and status reports the loss. Before that, status must
// not suggest that a node joins the empty cluster.
func (r *reader) awaitLost(t *testing.T) {
	t.Helper()
	for began := time.Now(); time.Since(began) < waitBoot; time.Sleep(time.Second) {
		result := r.work.Must(t, append([]string{plugin, "status", "-o", "json"}, r.work.SSH()...)...)
		var status struct {
			Verdict struct{ State, Message string }
			Next    []string
		}
		kit.Must(t, json.Unmarshal([]byte(result.Stdout), &status))
		if status.Verdict.State == "lost" {
			return
		}
		if next := strings.Join(status.Next, "\n"); status.Verdict.State != "down" || strings.Contains(next, "rejoin") {
			t.Fatalf("%s: %s\n%s", status.Verdict.State, status.Verdict.Message, next)
		}
	}
	t.Fatal("no empty cluster")
}
