package main

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

const (
	interval = 3 * time.Second
	// tick is the time between two segments, because an archiver leaves half a second of each interval for the upload.
	tick = interval - 500*time.Millisecond
	// intervals is the number of intervals that are measured. An archiver inspects the archive once in that time.
	intervals = 6
)

// archiveArgs starts an etcd with the newest state of the archive, and returns the arguments of an archiver for it.
func (r *trial) archiveArgs(flags ...string) []string {
	c := etcdtest.New(r.t, etcdtest.Config{Version: etcdtest.V37})
	m, file := c.Members[0], filepath.Join(r.dir, "newest.db")
	r.must(r.archive.WriteSnapshot(file, r.archive.Days()))
	restore := exec.CommandContext(r.t.Context(), filepath.Join(r.bin, snapshotX), "restore", file, "--data-dir", m.DataDir, "--name", m.Name,
		"--initial-cluster", c.InitialCluster(), "--bump-revision=0", "--mark-compacted=false")
	if output, err := restore.CombinedOutput(); err != nil {
		r.t.Fatalf("%v: %s", err, output)
	}
	c.Start(r.t)
	r.etcd = c
	return append([]string{
		"archive", r.url, "--endpoints", m.ClientURL, "--archive-key", r.keyFile("write.key", r.archive.Key.WritingText()), "--spool", filepath.Join(r.dir, "spool"), "-w", "json",
	}, flags...)
}

// events receives the log of an archiver, and signals the events that end its phases.
type events map[string]chan struct{}

func (e events) Write(lines []byte) (int, error) {
	for name, happened := range e {
		if bytes.Contains(lines, []byte(`"event":"`+name+`"`)) {
			select {
			case happened <- struct{}{}:
			default:
			}
		}
	}
	return len(lines), nil
}

// archiver starts an archiver. It stands by, because another one has written the last segment. Then it takes over,
// because no more segments follow.
func (r *trial) archiver() []sample {
	log := events{"standby": make(chan struct{}, 1), "follow": make(chan struct{}, 1)}
	p, stop := r.start(log, snapshotX, r.archiveArgs("--interval", interval.String(), "--base-every", "100h")...)
	defer stop()
	start := r.await(p, log["standby"])
	if start.phase = "start"; start.problem != "" {
		return []sample{start}
	}
	rest := r.await(p, after(tick)) // it examines the store in the background
	start.Requests, start.Bytes, start.cpu, start.memory = start.Requests+rest.Requests, start.Bytes+rest.Bytes, start.cpu+rest.cpu, rest.memory

	takeover := r.await(p, log["follow"])
	if takeover.took = 0; !takeover.First.IsZero() { // without the time in which it waits for the other archiver
		takeover.took = time.Since(takeover.First)
	}
	if takeover.phase = "takeover"; takeover.problem != "" {
		return []sample{start, takeover}
	}
	r.await(p, after(tick*3/2)) // the first write also tests the store
	each := r.await(p, after(intervals*tick))
	each.phase, each.repeated, each.took = "an interval", intervals, 0
	return []sample{start, takeover, each}
}

// after returns an event that happens after a time.
func after(d time.Duration) <-chan struct{} {
	event := make(chan struct{})
	time.AfterFunc(d, func() { close(event) })
	return event
}
