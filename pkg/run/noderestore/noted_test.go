package noderestore

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const id = "20261126T120000Z-4f2a"

// The last version of kubeadm-config in the snapshot determines the data directory.
func TestNotedDataDir(t *testing.T) {
	t.Parallel()
	config := func(dir string) fixture.Value {
		return fixture.Value{Key: "/elsewhere/configmaps/kube-system/kubeadm-config", Value: fmt.Appendf(nil,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"kubeadm-config"},"data":{"ClusterConfiguration":"kind: ClusterConfiguration\netcd: {local: {dataDir: %s}}\n"}}`, dir)}
	}
	for want, also := range map[string][]fixture.Value{
		"":          nil,
		"/srv/etcd": {config("/var/lib/etcd"), config("/srv/etcd")},
	} {
		file := filepath.Join(t.TempDir(), "snapshot.db")
		kit.Must(t, fixture.Write(file, fixture.Options{Keys: 60, Bytes: 100_000, Also: also}))
		f, err := snapshot.OpenContext(t.Context(), file)
		kit.Must(t, err)
		defer f.Close()
		s, err := identify(t.Context(), f, file, false)
		kit.Must(t, err)
		if s.DataDir != want {
			t.Errorf("got %q, want %q", s.DataDir, want)
		}
	}
}

// A Lease in the snapshot dates it. The time of the file only counts without one.
func TestTakenAt(t *testing.T) {
	t.Parallel()
	renewed := time.Date(2026, 11, 26, 12, 0, 0, 0, time.UTC)
	archived := renewed.Add(time.Minute)
	copied := renewed.Add(time.Hour)
	for _, c := range []struct {
		name string
		last []fixture.Value
		want time.Time
	}{
		{"s.db", []fixture.Value{fixture.Lease(renewed)}, renewed},
		{archive.StateFileName(0, archived), nil, archived},
		{"s.db", nil, copied},
	} {
		path := filepath.Join(t.TempDir(), c.name)
		kit.Must(t, fixture.Write(path, fixture.Options{Keys: 10, Bytes: 1 << 16, Last: c.last}))
		kit.Must(t, os.Chtimes(path, copied, copied))
		info, err := os.Stat(path)
		kit.Must(t, err)
		file, err := snapshot.OpenContext(t.Context(), path)
		kit.Must(t, err)
		got, _ := contents.TimeOf(file, info)
		file.Close()
		if !got.Equal(c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
