package main

import (
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// startServer starts an etcd 3.7 with the data of the snapshot, for save, unless it is already running.
func (b *bench) startServer() {
	if b.server != "" {
		return
	}
	b.exec(b.ours, "restore", b.snapshot, "--all-members", "--output-dir", filepath.Join(b.dir, "server"),
		"--initial-cluster", initialCluster(1), "--bump-revision=0", "--mark-compacted=false")
	m := b.member(filepath.Join(b.dir, "server", "m1.etcd"))
	m.Start(b.t)
	m.Ready(b.t)
	b.server = m.ClientURL
}

// ctlSave saves a snapshot of the server with etcdctl.
func (b *bench) ctlSave(name string) sample {
	return b.exec(b.etcdctl, "snapshot", "save", b.out(name), "--endpoints", b.server)
}

// ourSave saves a snapshot of the server with this project's command.
func (b *bench) ourSave(name string) sample {
	return b.exec(b.ours, "save", b.out(name), "--endpoints", b.server)
}

// boot measures the time from the start of an etcd 3.7 with the restored directory until it answers a read.
func (b *bench) boot() sample {
	m := b.member(b.out("m1.etcd"))
	start := time.Now()
	m.Start(b.t)
	m.Ready(b.t)
	took := time.Since(start)
	m.Kill(b.t)
	return sample{took: took}
}

// member returns an etcd 3.7 that is not running yet, with a restored directory. It elects itself quickly, because the
// random delay before an election, by default up to a second, would distort the measurement.
func (b *bench) member(dataDir string) *etcdtest.Member {
	c := etcdtest.New(b.t, etcdtest.Config{Version: etcdtest.V37, Args: []string{
		"--quota-backend-bytes", "8589934592", "--heartbeat-interval", "10", "--election-timeout", "100",
	}})
	m := c.Members[0]
	m.DataDir = dataDir
	return m
}
