//go:build e2e

package undo

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// disaster is a mistake in the namespace of a round, and what the user then selects.
type disaster struct {
	name     string
	commands []string // of kubectl or helm; NS is the namespace, and "!" precedes one that fails
	selects  string
	changes  bool // it changes objects or replaces them, so that only a snapshot from before has their old state
	code     int

	neighbors []neighbor
	stuck     bool     // a deletion does not end by itself
	differs   []string // texts in the differences that remain in the end
}

func disasters() []disaster {
	all := []disaster{
		{name: "namespace", commands: []string{"kubectl delete namespace NS"}, selects: "namespaces/NS"},
		{name: "namespace, one workload is selected", commands: []string{"kubectl delete namespace NS"}, selects: "statefulset/db -n NS"},
		{name: "claim", commands: []string{"kubectl delete pvc/files -n NS"}, selects: "pvc/files -n NS"},
		{name: "claim and volume", commands: []string{"kubectl delete pvc/files -n NS", "kubectl delete pv/VOLUME"}, selects: "pvc/files -n NS"},
		{name: "CRD", commands: []string{"kubectl delete crd/notices.lab.test"}, selects: "crd/notices.lab.test"},
		{name: "CRD, one object is selected", commands: []string{"kubectl delete crd/notices.lab.test"}, selects: "notices.lab.test/sale -n NS"},
		{name: "release", commands: []string{"helm uninstall records -n NS"}, selects: "-l app.kubernetes.io/managed-by=Helm -n NS"},
		{name: "release with history", commands: []string{"helm uninstall records -n NS --keep-history"}, selects: "-l app.kubernetes.io/managed-by=Helm -n NS"},
		{name: "release, one workload is selected", commands: []string{"helm uninstall records -n NS"}, selects: "statefulset/records -n NS"},
		{name: "owner, its Secret is selected", commands: []string{"kubectl delete notice/sale -n NS"}, selects: "secret/notice-sale -n NS"},
		{
			name: "large numbers", selects: "topics/orders -n NS --force", changes: true,
			commands: []string{`kubectl patch topic/orders -n NS --type=merge -p {"spec":{"keep":60,"readers":[{"id":9007199254740993,"share":2}]}}`},
		},
		{
			name: "fewer replicas", selects: "statefulset/db -n NS --force", changes: true,
			commands: []string{`kubectl patch statefulset/db -n NS -p {"spec":{"replicas":1,"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Delete"}}}`},
		},
		{
			name: "image and settings", selects: "namespaces/NS --force", changes: true,
			commands: []string{"kubectl set image deployment/web web=lab.test/web:2 -n NS", "kubectl delete configmap/settings -n NS"},
		},
		{
			name: "workload applied again", selects: "statefulset/db -n NS", changes: true, code: incomplete, differs: []string{"is new"}, // the empty volumes are retained
			commands: []string{"kubectl delete statefulset/db -n NS", "kubectl apply -f testdata/shop.yaml -n NS"},
		},
	}
	for _, policy := range []string{"background", "foreground", "orphan"} {
		for _, object := range []string{"statefulset/db", "deployment/web", "notices.lab.test/sale"} {
			all = append(all, disaster{name: object + ", " + policy, commands: []string{"kubectl delete -n NS --cascade=" + policy + " " + object}, selects: object + " -n NS"})
		}
		for _, label := range []string{"part=db", "part=web"} {
			const kinds = "statefulsets,deployments,services,secrets,configmaps,serviceaccounts,pvc,roles,rolebindings,pdb,notices"
			all = append(all, disaster{name: label + ", " + policy, commands: []string{"kubectl delete -n NS --cascade=" + policy + " -l " + label + " " + kinds}, selects: "-n NS -l " + label})
		}
	}
	return all
}

// TestUndoAnything deletes or changes objects, waits for the controllers, and runs undo with a latency of 50 ms. The
// source is a snapshot from before or after that, and half of the first attempts are cut off. The test then compares the
// whole cluster with its earlier state. The output must name each difference, and its commands must remove them.
// The rounds with neighbors use undo live, and do nothing but what its output advises.
func TestUndoAnything(t *testing.T) {
	w := newWorld(t)
	chosen, crowded := disasters(), neighborDisasters()
	if os.Getenv("E2E_FULL") != "1" {
		chosen = append(chosen[:1:1], sample.Of(t, 10, chosen[1:])...)
		crowded = append(crowded[:alwaysPlayed:alwaysPlayed], sample.Of(t, 7, crowded[alwaysPlayed:])...)
	}
	for n, d := range slices.Concat(chosen, crowded) {
		t.Run(strings.ReplaceAll(d.name, "/", " "), func(t *testing.T) {
			r := &round{world: w, disaster: d, namespace: fmt.Sprint("shop-", n), random: sample.Rand(t)}
			if n < len(chosen) {
				r.play(t)
			} else {
				r.playWithNeighbors(t)
			}
		})
	}
}

// round is one disaster in a new namespace.
type round struct {
	*world
	disaster
	namespace string
	random    *rand.Rand
	before    state
}

func (r *round) words(line string) []string {
	volume := field(r.before[key("persistentvolumeclaims", r.namespace, "files")], "spec", "volumeName")
	return strings.Fields(strings.NewReplacer("NS", r.namespace, "VOLUME", volume).Replace(line))
}

func (r *round) do(t *testing.T, line string) {
	t.Helper()
	words := r.words(line)
	if words[0] != "!" {
		r.Must(t, "", words[0], words[1:]...)
	} else if result := r.Run(t, "", words[1], words[2:]...); result.Code == 0 {
		t.Fatalf("%s: %s", line, result)
	}
}

func (r *round) install(t *testing.T) {
	r.do(t, "kubectl apply -f testdata/definitions.yaml") // an earlier round may have failed
	r.do(t, "helm install records "+chart+" --create-namespace -n NS")
	r.do(t, "kubectl apply -f testdata/shop.yaml -n NS")
}

func (r *round) play(t *testing.T) {
	r.install(t)
	r.before = r.settled(t)
	source := r.Snapshot(t)
	for _, command := range r.commands {
		r.do(t, command)
		r.settled(t)
	}
	if !r.changes && r.random.IntN(2) == 0 {
		t.Log("the source is the history")
		source = r.Snapshot(t)
	}
	args := append([]string{source}, r.words(r.selects)...)

	planned := r.undo(t, args...)
	r.interrupt(t, args)
	result := r.undo(t, append(args, "--yes")...)
	if planned.Code != r.code || result.Code != r.code {
		t.Errorf("want the exit code %d; the dry run has %d, and undo %s", r.code, planned.Code, result)
	}
	for _, d := range differences(r.before, r.settled(t)) {
		if !result.names(d) && !isHistory(d) && !isExplained(d, r.before, result) {
			t.Errorf("the output does not name %v", d)
		}
	}
	if t.Failed() {
		t.Fatal(result)
	}

	if result.OmittedCommand != "" {
		if again := r.paste(t, ".", result.OmittedCommand+" --yes"); again.Code != done {
			t.Fatalf("%s: %s", result.OmittedCommand, again)
		}
	}
	if result.Code == incomplete {
		r.followAdvice(t, t.TempDir(), r.text(t, args...))
	}
	r.requireWhole(t)
}

// interrupt may run undo with a connection that is cut off after some of its changes.
func (r *round) interrupt(t *testing.T, args []string) {
	if r.random.IntN(2) == 0 {
		return
	}
	var left atomic.Int64
	left.Store(1 + r.random.Int64N(int64(2)<<r.random.IntN(5)))
	t.Logf("the first attempt is cut off after %d changes", left.Load())
	cut := r.Proxy(t, 50*time.Millisecond, func(*http.Request) bool { return left.Add(-1) >= 0 })
	r.text(t, append(args, "--yes", "--kubeconfig", cut)...)
	r.settled(t)
}

// requireWhole checks that the application has its data and its passwords, and that Helm can upgrade it.
func (r *round) requireWhole(t *testing.T) {
	for _, d := range differences(r.before, r.settled(t)) {
		if !isHistory(d) && !slices.ContainsFunc(r.differs, func(text string) bool { return strings.Contains(fmt.Sprint(d), text) }) {
			t.Errorf("in the end: %v", d)
		}
	}
	r.do(t, "helm upgrade records "+chart+" -n NS --set notice=upgraded")
}

// isHistory reports whether a difference is in how a controller numbers the versions of a reverted workload.
func isHistory(d difference) bool {
	return strings.HasPrefix(d.object, "controllerrevisions.") && d.path == "/revision"
}

// isExplained reports whether a difference is in an object whose owner the report lists as missing.
func isExplained(d difference, before state, r report) bool {
	o := before[d.object]
	if o == nil {
		return false
	}
	for _, owner := range o.GetOwnerReferences() {
		for name, other := range before {
			if other.GetUID() == owner.UID && (slices.Contains(r.Omitted, name) || isExplained(difference{object: name}, before, r)) {
				return true
			}
		}
	}
	return false
}
