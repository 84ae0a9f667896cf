package noderestore

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Without a version in the image, the node's data decides, and then the snapshot.
func TestTargetWithoutVersion(t *testing.T) {
	t.Parallel()
	for data, want := range map[string]string{"3.6": "3.6", "": "3.7"} {
		w := newWorld(t, "kubeadm-1.37.yaml", single)
		w.facts.Etcd.Version, w.facts.Etcd.VersionErr, w.facts.Etcd.DataVersion = nil, kubeadm.ErrVersion, data
		if got := w.plan(t, "").Decision.TargetVersion; got != want {
			t.Errorf("with data of %q: got %q, want %q", data, got, want)
		}
	}

	d := Decision{Snapshot: Snapshot{Etcd: "3.8"}}
	if err := d.chooseTarget("3.7"); !errors.Is(err, safety.ErrVersion) {
		t.Errorf("a snapshot of etcd 3.8: %v", err)
	}
}

// A kubeadm-config without a data directory keeps the path by default, whether the snapshot or the old cluster has it.
func TestOmittedDataDir(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", single)
	old := w.plan(t, "").Decision
	old.DataDirOmitted = true
	part, err := old.newPart(t.Context(), w.facts, "")
	if err != nil || part.Mode != noderun.ModeSwap || !strings.Contains(part.Why, "Cluster API") {
		t.Errorf("by default: %s, because %q: %v", part.Mode, part.Why, err)
	}
	if part, err = old.newPart(t.Context(), w.facts, noderun.ModeManifest); err != nil || part.Mode != noderun.ModeManifest {
		t.Errorf("with an explicit mode: %s, %v", part.Mode, err)
	}

	config := fixture.Value{Key: "/registry/configmaps/kube-system/kubeadm-config", Value: []byte(
		`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"kubeadm-config"},"data":{"ClusterConfiguration":"kind: ClusterConfiguration\netcd: {}\n"}}`)}
	kit.Must(t, os.Remove(w.snapshot), fixture.Write(w.snapshot, fixture.Options{Keys: 60, Bytes: 100_000, Also: []fixture.Value{config}}))
	if s := w.plan(t, "").Decision.Snapshot; s.DataDir != "/var/lib/etcd" || !s.DataDirOmitted {
		t.Errorf("in the snapshot: %+v", s)
	}
}

func TestWithoutScheduler(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", single)
	folder := w.facts.Manifests.Folder
	folder.Files = slices.DeleteFunc(folder.Files, func(f staticpod.File) bool { return strings.Contains(f.Name, "scheduler") })
	if part := w.plan(t, "").Node; part.Runs("kube-scheduler") || !part.Runs("kube-controller-manager") {
		t.Errorf("the plan has %+v", part.Manifests)
	}
}

func TestExpiresEndpoints(t *testing.T) {
	t.Parallel()
	for reconciler, want := range map[string]bool{"": true, "lease": true, "none": false, "master-count": false} {
		flags := map[string]string{"endpoint-reconciler-type": reconciler}
		if got := expiresEndpoints(func(name string) string { return flags[name] }); got != want {
			t.Errorf("%q: got %v", reconciler, got)
		}
	}
}
