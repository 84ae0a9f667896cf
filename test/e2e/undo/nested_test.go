//go:build e2e

package undo

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// TestUndoNestedObject compares, reverts and restores an object whose paths are shortened. It has only 1,500 levels,
// because the API server itself can time out on a patch of 9,000.
func TestUndoNestedObject(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const topics = "/apis/lab.test/v1/namespaces/default/topics"
	nest := func(leaf string) string { return strings.Repeat(`{"a":`, 1500) + leaf + strings.Repeat("}", 1500) }
	patch := func(leaf string) {
		w.kubectl(t, "patch", "topic/deep", "--type=merge", "-p", `{"spec":`+nest(leaf)+`}`)
	}
	plugin := func(args ...string) string { return w.Must(t, "", w.plugin, args...) }
	requireLeaf := func(leaf string) {
		t.Helper()
		if !strings.Contains(w.kubectl(t, "get", "--raw", topics+"/deep"), nest(leaf)) {
			t.Fatalf("the deepest level is not %s", leaf)
		}
	}

	w.Must(t, `{"apiVersion":"lab.test/v1","kind":"Topic","metadata":{"name":"deep"},"spec":`+nest(`{"x":1,"y":1}`)+`}`,
		kubetest.Program(t, "kubectl"), "create", "--raw", topics, "-f", "-")
	before := w.Snapshot(t)
	patch(`{"x":2}`)
	change := w.kubectl(t, "get", "topic/deep", "-o", "jsonpath={.metadata.resourceVersion}")
	patch(`{"y":2}`)
	if out := plugin("diff", before, "--live", "topics.lab.test/default/deep", "--spec", "-o", "diff"); !strings.Contains(out, ".a.x: 2") {
		t.Error(out)
	}

	plugin("undo", w.Snapshot(t), "topic/deep", fmt.Sprint("--change=", change), "--yes")
	requireLeaf(`{"x":1,"y":2}`)
	plugin("undo", before, "topic/deep", "--force", "--yes")
	requireLeaf(`{"x":1,"y":1}`)
	w.kubectl(t, "delete", "topic/deep")
	plugin("undo", before, "topic/deep", "--yes")
	requireLeaf(`{"x":1,"y":1}`)
}
