package restore_test

import (
	"context"
	"os"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// job is a restore that is run in a separate process, which is then killed.
type job struct {
	Snapshot       string
	InitialCluster string
	Targets        []restore.Target
	Parent         string
	Compact        bool
}

const (
	token = "etcd-restore-test"
	bump  = 1000
)

func TestMain(m *testing.M) {
	kit.Mortal(job.run)
	os.Exit(m.Run())
}

func (j job) run(boundary func(op, path string)) error {
	cfg, err := j.config()
	if err != nil {
		return err
	}
	cfg.FS = durable.FS{Boundary: boundary}
	_, err = restore.Run(context.Background(), cfg)
	return err
}

func (j job) config() (restore.Config, error) {
	cluster, err := membership.New(j.InitialCluster, token, nil)
	return restore.Config{
		Path:          j.Snapshot,
		Cluster:       cluster,
		Targets:       j.Targets,
		Parent:        j.Parent,
		Bump:          restore.Bump{Mode: restore.BumpBy, By: bump},
		MarkCompacted: true,
		Compact:       j.Compact,
	}, err
}
