package main

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/age/internal/virtual"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

const (
	snapshotX = "etcdctl-snapshot-x"
	plugin    = "kubectl-etcd_restore"
)

// row is a measurement.
type row struct {
	name    string
	state   virtual.State
	measure func(*trial) []sample // most return one sample
}

// oldDay returns the day that the rows use for an old point in time.
func oldDay(a *virtual.Archive) int { return a.Days() / 2 }

// at returns the URL of a point in time of the old day.
func (r *trial) at(offset time.Duration) string {
	return r.url + "@" + r.archive.Begin(oldDay(r.archive)).Add(offset).Format(time.RFC3339)
}

func (r *trial) restore(url string) []sample {
	return r.command(snapshotX, "restore", url, "--data-dir", filepath.Join(r.dir, "restored"), "--bump-revision=auto")
}

// status checks that status finds no damage, because it would then read other objects, and succeed anyway.
func (r *trial) status() []sample {
	var output bytes.Buffer
	r.output = io.MultiWriter(r.output, &output)
	s := r.command(snapshotX, "status", r.url, "-w", "json")
	if s[0].problem == "" && bytes.Contains(output.Bytes(), []byte(`"damaged":`)) {
		s[0].problem = "reports damage"
	}
	return s
}

// ageRows returns the rows that compare an old archive with one of a day. The rows that write come last, because all
// rows use the same directory.
func ageRows() (all []row) {
	for state, suffix := range []string{virtual.Intact: "", virtual.Deleted: ", all deleted", virtual.Repaired: ", repaired", virtual.Pruned: ", pruned timelines"} {
		all = append(all,
			row{"restore, newest" + suffix, virtual.State(state), func(r *trial) []sample { return r.restore(r.url) }},
			row{"restore, middle of a day" + suffix, virtual.State(state), func(r *trial) []sample { return r.restore(r.at(12 * time.Hour)) }},
			row{"status" + suffix, virtual.State(state), (*trial).status},
		)
	}
	return append(all,
		row{name: "restore, 10 minutes into a day", measure: func(r *trial) []sample { return r.restore(r.at(10 * time.Minute)) }},
		row{name: "log, an hour", measure: func(r *trial) []sample { return r.command(plugin, "log", r.at(12*time.Hour), "--since", "1h") }},
		row{name: "drill, middle of a day", measure: func(r *trial) []sample {
			return r.command(plugin, "archive", "drill", r.at(12*time.Hour), "--etcd", etcdtest.Binary(r.t, etcdtest.V37, "etcd"))
		}},
		row{name: "archiver", measure: (*trial).archiver},
		row{"archiver, pruned timelines", virtual.Pruned, (*trial).archiver},
		row{name: "archiver, new snapshot", measure: func(r *trial) []sample {
			return r.command(snapshotX, r.archiveArgs("--once", "--continue", r.archive.Line)...)
		}},
	)
}

// bulkRows returns the rows for commands that handle every object of an archive of a few days.
func bulkRows() []row {
	return []row{
		{name: "verify", measure: func(r *trial) []sample { return r.bulk(r.archive.Days(), "verify", r.url) }},
		{name: "copy, to a directory", measure: func(r *trial) []sample {
			return r.bulk(r.archive.Days(), "archive", "copy", r.url, filepath.Join(r.dir, "copy"))
		}},
		{"repair", virtual.Deleted, func(r *trial) []sample { return r.bulk(r.archive.Days(), "archive", "repair", r.url, "--yes") }},
		{name: "prune", measure: func(r *trial) []sample { return r.prune(r.archive.Days() - 1) }},
	}
}

// dailyPrune returns the row for the old archive in which prune deletes one day, as a daily job does.
func dailyPrune() row {
	return row{name: "prune, the oldest day", measure: func(r *trial) []sample { return r.prune(1) }}
}

// prune deletes the oldest days.
func (r *trial) prune(days int) []sample {
	return r.bulk(days, "archive", "prune", r.url, "--yes", "--keep", fmt.Sprintf("%dh", (r.archive.Days()-days)*24-12))
}

// bulk runs a command that handles the objects of this many days.
func (r *trial) bulk(days int, args ...string) []sample {
	s := r.command(snapshotX, args...)
	switch {
	case s[0].problem == "":
		s[0].objects = r.archive.Objects(days)
	case r.store != nil:
		s[0].objects = r.store.Changed()
	}
	return s
}
