package clusterrestore_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestJoinedLater plans a restore of one node that has lost its data. The snapshot's member list has one
// member, as after a restore of one node. Two others have joined since, and are a quorum (I6).
func TestJoinedLater(t *testing.T) {
	t.Parallel()
	o := fixture.Options{Keys: 60, Bytes: 100_000, UID: "1"}
	for _, node := range []string{"cp2", "cp3"} {
		o.Also = append(o.Also, fixture.Value{Key: "/registry/pods/kube-system/etcd-" + node, Value: fmt.Appendf(nil,
			`{"apiVersion":"v1","kind":"Pod","metadata":{},"spec":{"nodeName":%q},"status":{"hostIP":%q}}`, node, strings.Replace(node, "cp", "10.0.0.", 1))})
	}
	file := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(file, o))
	r := reports()["cp1"]
	r.Data.Members = nil
	request := clusterrestore.Request{Source: openSource(t, file), Nodes: map[string]topology.Report{"cp1": r}, Now: time.Now()}
	_, err := clusterrestore.Make(t.Context(), request)
	if !errors.Is(err, preflight.ErrTwoQuorums) || !strings.Contains(err.Error(), "cp2, cp3") || strings.Contains(hint.Of(err), "--assert-destroyed") {
		t.Errorf("%v; %s", err, hint.Of(err))
	}
	request.Destroyed = []string{"m0", "cp2", "10.0.0.3"}
	_, err = clusterrestore.Make(t.Context(), request)
	kit.Must(t, err)
}

// openSource opens a snapshot until the end of the test.
func openSource(t testing.TB, path string) *clusterrestore.Source {
	t.Helper()
	source := clusterrestore.NewSource(snapshot.Input{Path: path}, nil)
	t.Cleanup(source.Close)
	kit.Must(t, source.Open(t.Context(), nil))
	return source
}
