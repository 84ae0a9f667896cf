//go:build e2e

package outage

import (
	"fmt"
	"strings"
	"time"
)

// attempt is what the user has tried before recover. docs/dev/outages.md names the trackers. The zero value is no attempt.
type attempt struct {
	kind  *attemptKind
	on    hosts
	steps int // after which the user has stopped
}

func (a attempt) String() string {
	var names []string
	for _, s := range a.kind.steps[:a.steps] {
		names = append(names, s.name)
	}
	return fmt.Sprintf("tried on %s: %s", a.on, strings.Join(names, ", "))
}

// try does each step on all hosts of the attempt, before the next step.
func (a attempt) try(w *world) {
	for i := range a.steps {
		s := a.kind.steps[i]
		w.record("the user tries on %s: %s", a.on, s.name)
		s.do.on(w, w.machines(a.on))
		if s.starts || i == a.steps-1 {
			w.settle()
		}
	}
}

type attemptKind struct {
	steps     []step
	onSeveral bool // people also do it on several hosts
}

func (k *attemptKind) completeOn(on ...host) attempt {
	return attempt{kind: k, on: on, steps: len(k.steps)}
}

type step struct {
	name   string
	do     action
	starts bool // the user then waits for etcd
}

const backupDir = "/var/lib/etcd-from-backup"

var (
	stop      = step{name: "stop", do: stopEtcd}
	start     = step{name: "start", do: startEtcd, starts: true}
	wipe      = step{name: "delete the data", do: deleteData}
	moveAside = step{name: "move the data aside", do: shell(`mv $data $data.bak`)}
	remove    = step{name: "member remove", do: changeMembers((*world).removeMember)}
	add       = step{name: "member add", do: changeMembers(func(w *world, through, m *machine) error { return w.addMember(through, m, false) })}
	join      = step{name: "start as existing", do: func(w *world, m *machine) { m.JoinEtcd(w.Machines...) }, starts: true}
	defrag    = step{name: "defrag", do: shell(`etcdctl defrag`)}
	disarm    = step{name: "alarm disarm", do: shell(`etcdctl alarm disarm`)}
)

var (
	forceNewCluster = &attemptKind{steps: []step{
		stop,
		{name: "add --force-new-cluster", do: setFlag(forceFlag, "true")},
		start,
		{name: "remove the flag", do: unforce, starts: true},
	}}
	restoreAlone = &attemptKind{onSeveral: true, steps: []step{
		stop,
		wipe,
		{name: "restore as the only member", do: func(w *world, m *machine) { w.restore(m, lastSnapshot, "$data", m.RestoreFlags(m)...) }},
		start,
	}}
	restoreElsewhere = &attemptKind{onSeveral: true, steps: []step{
		{name: "restore without flags to another directory", do: func(w *world, m *machine) { w.restore(m, lastSnapshot, backupDir) }},
		stop,
		{name: "change --data-dir", do: setFlag("data-dir", backupDir)},
		start,
	}}
	restoreAsMember = &attemptKind{onSeveral: true, steps: []step{stop, moveAside, {name: "restore as one of all members", do: restoreAsOneOfAll(lastSnapshot)}, start}}
	copyPeer        = &attemptKind{steps: []step{stop, moveAside, {name: "copy the data of another member", do: copyFromPeer}, start}}
	renameMember    = &attemptKind{onSeveral: true, steps: []step{stop, {name: "rename member", do: shell(`mv $data/member $data/member.bak`)}, start}}
	startEmpty      = &attemptKind{onSeveral: true, steps: []step{stop, moveAside, start}}

	// People only try these two if the quota is full.
	freeSpace   = &attemptKind{steps: []step{{name: "compact", do: shell(compactScript)}, defrag, disarm}}
	disarmAlarm = &attemptKind{onSeveral: true, steps: []step{defrag, disarm}}
)

var attemptKinds = []*attemptKind{
	forceNewCluster, forceNewCluster, restoreAlone, restoreElsewhere, restoreAsMember,
	{onSeveral: true, steps: []step{stop, start}},
	startEmpty,
	{onSeveral: true, steps: []step{stop, {name: "delete the WAL", do: deleteLog}, start}},
	{steps: []step{stop, {name: "delete *.snap", do: shell(`rm $data/member/snap/*.snap`)}, {name: "delete the WAL", do: deleteLog}, start}},
	{steps: []step{stop, {name: "delete the database", do: deleteDatabase}, start}},
	{steps: []step{stop, {name: "copy db to *.snap.db", do: shell(`cd $data/member/snap; cp db "$(ls *.snap | tail -n 1 | cut -d- -f2).db"`)}, start}},
	copyPeer,
	{steps: []step{stop, wipe, join}},
	{steps: []step{stop, remove, add, wipe, join}},
	{steps: []step{stop, remove, add, join}},
	{steps: []step{stop, remove, add, wipe, start}},
}

const compactScript = `etcdctl compact --physical "$(etcdctl get none -w fields | sed -n 's/^"Revision" : //p')"`

// changeMembers tries a change for longer than the five seconds for which etcd requires the members to be connected.
func changeMembers(change func(w *world, through, m *machine) error) action {
	return func(w *world, m *machine) {
		peer := w.peerOf(m)
		if err := poll(6*time.Second, func() error { return change(w, peer, m) }); err != nil {
			w.record("%v", err)
		}
	}
}

func copyFromPeer(w *world, m *machine) { w.copyData(w.peerOf(m).DataDir(), m.DataDir()) }
