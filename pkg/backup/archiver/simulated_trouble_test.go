package archiver

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// troubles are events that can happen to clusters, archivers and the store.
var troubles = []struct {
	name string
	do   func(w *world, a *simulatedArchiver)
}{
	{"connections", func(w *world, a *simulatedArchiver) {
		w.logf("%s: connections end", a.etcd.name)
		a.etcd.index += 3
		a.etcd.disconnect()
	}},
	{"quorum", func(w *world, a *simulatedArchiver) {
		a.etcd.noQuorumUntil = w.now.Add(w.randomTime(5 * time.Minute))
		w.logf("%s has no quorum until %s", a.etcd.name, a.etcd.noQuorumUntil.Format("15:04:05"))
		a.etcd.disconnect()
	}},
	{"restore", func(w *world, _ *simulatedArchiver) {
		w.logf("production is restored from an older snapshot")
		w.restore(w.production(), w.random.IntN(2) == 0)
	}},
	{"run", func(w *world, _ *simulatedArchiver) {
		w.logf("production is restored by kubectl")
		w.restore(w.production(), false)
		w.raise(w.production())
		for _, h := range append(w.hostsRunning(), w.hosts...) {
			if h.etcd == w.production() {
				h.restored(w)
			}
		}
	}},
	{"force", func(w *world, _ *simulatedArchiver) {
		p := w.production()
		back := max(p.compacted, p.now.revision-int64(w.random.IntN(5)))
		w.logf("production is restarted with --force-new-cluster at revision %d", back)
		p.index, p.term = p.index+2, p.term+1
		p.setState(p.now.earlier(back))
		w.forced = append(w.forced, pastState{w.now, p.now})
		p.disconnect()
	}},
	{"wipe", func(w *world, _ *simulatedArchiver) {
		w.logf("the data of production is deleted")
		p := w.production()
		w.restored = true
		if p.index-p.now.revision < 50 { // with the same ID, only the Raft log would show the new cluster, and its index would soon catch up
			w.ids++
			p.id = w.ids
		}
		p.index, p.compacted, p.began, p.users, p.leases = 4, 1, 1, 1, map[int64]int64{}
		p.setState(beginning(w.now))
		p.disconnect()
	}},
	{"staging", func(w *world, _ *simulatedArchiver) {
		w.logf("staging is restored from a snapshot of production")
		w.restore(w.etcds[1], w.random.IntN(2) == 0)
		if !w.damaged && !w.staging() && w.store.hasArchive() {
			w.hosts = append(w.hosts, &host{etcd: w.etcds[1], name: "staging"})
		}
	}},
	{"proxy", func(w *world, a *simulatedArchiver) {
		a.through, a.prefix = w.now.Add(w.randomTime(5*time.Minute)), []string{"", "key", "key0"}[w.random.IntN(3)]
		w.logf("%s is behind a proxy with the namespace %q until %s", a.name, a.prefix, a.through.Format("15:04:05"))
		a.etcd.disconnect()
	}},
	{"users", func(w *world, a *simulatedArchiver) {
		w.logf("%s has a new user", a.etcd.name)
		a.etcd.users++
	}},
	{"kill", func(w *world, a *simulatedArchiver) {
		w.logf("%s is killed", a.name)
		w.stop(a, []time.Duration{time.Second, 10 * time.Minute}[w.random.IntN(2)])
	}},
	{"machine", func(w *world, a *simulatedArchiver) {
		w.logf("%s is replaced by a new machine", a.name)
		w.damaged = w.damaged || w.spoolDeleted // no archiver notices the missing changes any more
		w.stop(a, 5*time.Minute)
		if err := os.RemoveAll(filepath.Join(w.dir, a.name)); err != nil {
			w.t.Fatal(err)
		}
		a.isKnown, a.continues, a.full, a.small = false, "", time.Time{}, time.Time{}
	}},
	{"suspend", func(w *world, a *simulatedArchiver) {
		a.asleep = w.now.Add(w.randomTime(5 * time.Minute))
		w.logf("%s is suspended until %s", a.name, a.asleep.Format("15:04:05"))
	}},
	{"store", func(w *world, _ *simulatedArchiver) {
		w.store.failure = []error{errStore, fmt.Errorf("%w: credentials", bucket.ErrDenied)}[w.random.IntN(2)]
		w.store.until = w.now.Add(w.randomTime(5 * time.Minute))
		w.logf("until %s, %v", w.store.until.Format("15:04:05"), w.store.failure)
	}},
	{"prune", func(w *world, _ *simulatedArchiver) { w.prune() }},
	{"expire", func(w *world, _ *simulatedArchiver) {
		if w.staging() {
			return // the archiver of staging could find an empty store, and begin an archive there
		}
		age := time.Minute + w.randomTime(5*time.Minute)
		w.logf("a rule of the store deletes objects that are older than %s", age)
		w.damaged = true
		for name, o := range w.store.objects {
			if w.now.Sub(o.at) > age {
				delete(w.store.objects, name)
				w.expired = append(w.expired, name)
			}
		}
	}},
	{"mount", func(w *world, _ *simulatedArchiver) {
		if w.staging() {
			return
		}
		w.logf("another directory is mounted where the archive was")
		w.store.objects, w.store.other, w.damaged = w.store.other, w.store.objects, true
	}},
	{"clock", func(w *world, a *simulatedArchiver) {
		a.ahead, w.jumped = w.randomTime(2*time.Hour)-time.Hour, true
		w.logf("the clock of %s is off by %s", a.name, a.ahead)
	}},
	{"disk", func(w *world, a *simulatedArchiver) {
		a.full = w.now.Add(w.randomTime(3 * time.Minute))
		w.logf("the disk of %s is full until %s", a.name, a.full.Format("15:04:05"))
	}},
	{"room", func(w *world, a *simulatedArchiver) {
		a.small = w.now.Add(w.randomTime(5 * time.Minute))
		w.logf("the disk of %s has no free space until %s", a.name, a.small.Format("15:04:05"))
	}},
	{"spool", func(w *world, a *simulatedArchiver) {
		if w.random.IntN(2) == 0 { // while it contains changes
			w.store.failure, w.store.until = errStore, w.now.Add(time.Minute)
		}
		w.work = append(w.work, delayedWork{w.now.Add(w.randomTime(time.Minute)), a, func() {
			w.logf("the spool of %s is deleted", a.name)
			w.spoolDeleted = true
			w.damaged = w.damaged || a.archiver.spool.usesMemory() // the changes in memory then follow a gap
			a.isKnown = false
			if err := os.RemoveAll(a.Spool); err != nil {
				w.t.Fatal(err)
			}
		}})
	}},
}

// trouble causes a random event, if it is enabled in this world.
func (w *world) trouble() {
	trouble := troubles[w.random.IntN(len(troubles))]
	if w.enabled[trouble.name] && len(w.running) > 0 {
		trouble.do(w, w.running[w.random.IntN(len(w.running))])
	}
}

// randomTime returns a random duration below to.
func (w *world) randomTime(to time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(int64(to)))
}

// staging reports whether the other cluster has an archiver.
func (w *world) staging() bool {
	return slices.ContainsFunc(append(w.hostsRunning(), w.hosts...), func(h *host) bool { return h.etcd != w.production() })
}

// restore restores a cluster from an earlier state of production. It can have the same ID, but then its Raft
// log must show that it was restored: in a real cluster, the index only catches up after as many entries as
// there were revisions.
func (w *world) restore(e *simulatedEtcd, sameID bool) {
	from := w.production()
	w.restored = w.restored || e == from
	back := max(from.compacted, from.now.revision-int64(w.random.IntN([]int{5, 50}[w.random.IntN(2)])))
	w.ids++
	id := w.ids
	if sameID && back > from.began+100 && w.etcds[0].id != w.etcds[1].id {
		id = from.id
	}
	e.compacted, e.index, e.began, e.id, e.users = from.compacted, 4, back, id, from.users
	e.leases = maps.Clone(from.leases)
	e.setState(from.now.earlier(back))
	e.disconnect()
}

// raise increases the revision of a restored cluster above all earlier ones, as this program does.
func (w *world) raise(e *simulatedEtcd) {
	e.setState(e.now.raised(w.now, 1_000_000_000))
	e.compacted, e.began = e.now.revision, e.now.revision
}

func (w *world) prune() {
	following := 0
	for _, a := range w.running {
		following += len(a.tracks())
	}
	if following > 1 {
		return // one archiver still follows an older base, and reports its changes as archived for another minute
	}
	w.logf("archives older than a minute are pruned")
	place := w.place()
	old, err := place.Outdated(w.t.Context(), w.now.Add(-time.Minute))
	if err != nil {
		return
	}
	for _, f := range old {
		_ = place.Delete(w.t.Context(), f)
		if slices.ContainsFunc(w.running, func(a *simulatedArchiver) bool { return a.archiver.live != nil && a.archiver.live.folder == f.Name }) {
			w.pruned = append(w.pruned, f.Line+"/"+f.Name)
		}
	}
}
