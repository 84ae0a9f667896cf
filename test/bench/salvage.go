package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// entries is the number of entries in the log that are not in the database.
const entries = 200_000

// crashSmall creates the data directory of a crashed member whose database is empty, so that only its log contains data.
func (b *bench) crashSmall() { b.crash(filepath.Join(b.dir, "crashed")) }

// crashLarge creates the data directory of a crashed member whose database is the snapshot of the other groups.
func (b *bench) crashLarge() {
	dir := filepath.Join(b.dir, "crashed large")
	b.exec(b.ours, "restore", b.snapshot, "--all-members", "--output-dir", dir,
		"--initial-cluster", initialCluster(1), "--bump-revision=0", "--mark-compacted=false")
	b.crash(filepath.Join(dir, "m1.etcd"))
}

// crash runs an etcd with dataDir that never writes to its database, and kills it after the entries were written.
func (b *bench) crash(dataDir string) {
	m := b.member(dataDir)
	m.Args = []string{
		"--backend-batch-interval", "24h", "--backend-batch-limit", "1000000000",
		"--snapshot-count", "1000000000", "--unsafe-no-fsync",
	}
	m.Start(b.t)
	m.Ready(b.t)
	client := m.Client(b.t)
	var g errgroup.Group
	const writers = 100
	for w := range writers {
		g.Go(func() error {
			for i := w; i < entries; i += writers {
				if _, err := client.Put(b.t.Context(), fmt.Sprintf("/registry/pods/namespace-%d/object-%d", i%97, i%20_000), value(i)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		b.t.Fatalf("%v", err)
	}
	b.requireEntries(client, m)
	m.Kill(b.t)
}

func value(i int) string { return fmt.Sprintf("%0*d", 100+i%10*100, i) }

func (b *bench) requireEntries(client *clientv3.Client, m *etcdtest.Member) {
	status, err := client.Status(b.t.Context(), m.ClientURL)
	if err != nil {
		b.t.Fatalf("%v", err)
	}
	if status.RaftAppliedIndex < entries {
		b.t.Fatalf("the log has %d entries", status.RaftAppliedIndex)
	}
}

// copyCrashed copies a crashed member's directory for each contestant, because etcd changes it.
func copyCrashed(name string) func(*bench) {
	return func(b *bench) { b.exec("cp", "-a", filepath.Join(b.dir, name), b.out("crashed")) }
}

// forceNewCluster measures the time from etcd's start with the copy until it answers.
func (b *bench) forceNewCluster() sample {
	m := b.member(b.out("crashed"))
	m.Args = []string{"--force-new-cluster"}
	start := time.Now()
	m.Start(b.t)
	m.Ready(b.t)
	defer m.Kill(b.t)
	return sample{took: time.Since(start), rss: peak(b, m.PID())}
}

// startAndSave measures the time until etcd and etcdctl have made a snapshot of the copy, as salvage does.
func (b *bench) startAndSave() sample {
	m := b.member(b.out("crashed/m1.etcd"))
	m.Args = []string{"--force-new-cluster"}
	start := time.Now()
	m.Start(b.t)
	m.Ready(b.t)
	defer m.Kill(b.t)
	b.exec(b.etcdctl, "snapshot", "save", b.out("snap"), "--endpoints", m.ClientURL)
	return sample{took: time.Since(start), rss: peak(b, m.PID())}
}

func (b *bench) salvage(name string) sample {
	return b.exec(b.ours, "salvage", b.out(filepath.Join("crashed", name)), "-o", b.out("salvaged.db"), "--tail=committed")
}

// peak returns the largest resident set of a running process in bytes.
func peak(b *bench, pid int) int64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		b.t.Fatalf("%v", err)
	}
	for line := range bytes.Lines(status) {
		if f := bytes.Fields(line); len(f) == 3 && string(f[0]) == "VmHWM:" {
			kib, _ := strconv.ParseInt(string(f[1]), 10, 64)
			return kib << 10
		}
	}
	return 0
}

// copyDamaged is like copyCrashed, and destroys both meta pages of the database, so that all of it must be rebuilt.
func copyDamaged(b *bench) {
	copyCrashed("crashed large")(b)
	b.exec("dd", "if=/dev/zero", "of="+b.out("crashed/m1.etcd/member/snap/db"), fmt.Sprint("bs=", os.Getpagesize()), "count=2", "conv=notrunc")
}
