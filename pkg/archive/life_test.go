package archive_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/need"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// life is a model of a cluster, its archivers, its archive and a copy, over some weeks. This file has the steps,
// life_cluster_test.go the cluster with its archivers, and life_oracle_test.go what must hold after each step.
type life struct {
	t      *testing.T
	random *rand.Rand
	dir    string
	log    []string
	now    time.Time
	key    archive.Key

	large      bool          // the archives take the paths of large ones
	off        time.Duration // of the wrong clock
	wrongClock bool          // an archiver has used it
	kills      bool          // commands can be killed

	writes    []*change // all changes of the cluster, in order
	compacted *change
	agents    []*agent
	timelines map[string]*timeline
	made      map[string]*object // all snapshots, descriptions and segments that archivers have made, by name

	source, copy *place
}

// place is a store with an archive.
type place struct {
	*memory
	name      string
	versioned bool
	harmed    map[string]bool // the objects that were lost or damaged
	givenUp   map[string]bool // the objects that a policy has deleted or left out
	foreign   bool            // an archiver has written into the copy
	accepted  bool            // a defect of the copy was accepted
}

// lifeStep is something that can happen. Each life leaves out some of the troubles, because one can hide another.
type lifeStep struct {
	name    string
	weight  int
	trouble bool
	do      func(*life)
}

func lifeSteps() []lifeStep {
	return []lifeStep{
		{"time passes", 8, false, (*life).pass},
		{"an archiver starts", 3, true, (*life).start},
		{"the archivers stop", 1, true, (*life).stop},
		{"an archiver is cut off or comes back", 2, true, (*life).cutOff},
		{"once", 4, true, func(l *life) { l.once(l.source) }},
		{"once into the copy", 1, true, (*life).onceIntoCopy},
		{"the cluster is restored", 1, true, (*life).restoreCluster},
		{"prune", 3, true, func(l *life) { l.prune(l.either(), l.policy()) }},
		{"copy", 5, false, (*life).copyOnce},
		{"harm", 2, true, (*life).harm},
		{"repair", 1, true, (*life).repair},
		{"a prune is undone", 1, true, (*life).undo},
	}
}

// lifeSeeds have found a fault, or find an old one if it returns.
var lifeSeeds = []uint64{
	1, 2, 9, 20, 26, 35, 41, 48, 54, 60, 71, 80, 85, 88, 90, 123, 137, 151, 161, 207, 220, 257, 307, 361, 364, 366, 398, 408, 437, 551, 654, 798, 868, 933, 1222, 1246, 1337, 1360, 1519, 2496, 4156,
	5067, 5071, 5315, 5624, 5649, 5984, 6039,
}

// TestLife checks an archive and its copy after each of many random steps (A2, A5). LIFE=FIRST-LAST selects seeds.
func TestLife(t *testing.T) {
	t.Parallel()
	need.Long(t)
	seeds := slices.Clone(lifeSeeds)
	var first, last uint64
	if n, _ := fmt.Sscanf(os.Getenv("LIFE"), "%d-%d", &first, &last); n > 0 {
		for seeds = []uint64{first}; first < last; first++ {
			seeds = append(seeds, first+1)
		}
	} else if os.Getenv("TEST_FULL") == "1" {
		random := sample.Rand(t)
		for range 200 / sample.Turns(t) {
			seeds = append(seeds, random.Uint64N(1<<32))
		}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			newLife(t, seed).run()
		})
	}
}

func newLife(t *testing.T, seed uint64) *life {
	l := &life{
		t: t, random: rand.New(rand.NewPCG(seed, 86)), dir: t.TempDir(), now: time.Date(2024, 1, 20, 5, 0, 0, 0, time.UTC),
		timelines: map[string]*timeline{}, made: map[string]*object{},
	}
	l.large, l.kills = l.oneIn(2), l.oneIn(2)
	if l.oneIn(3) {
		l.off = oneOf(l, -365*day, -9*day, -2*day, 3*day, 20*day, 365*day) + 7*time.Minute
	}
	if l.oneIn(8) {
		l.key = newKey(t)
	}
	newPlace := func(name string) *place {
		return &place{memory: newMemory(), name: name, versioned: l.oneIn(2), harmed: map[string]bool{}, givenUp: map[string]bool{}}
	}
	l.source, l.copy = newPlace("the archive"), newPlace("the copy")
	l.compacted = &change{revision: 2, at: l.now}
	l.writes = []*change{l.compacted}
	return l
}

const day = 24 * time.Hour

func (l *life) run() {
	var steps []lifeStep
	for _, s := range lifeSteps() {
		if !s.trouble || !l.oneIn(3) {
			steps = append(steps, slices.Repeat([]lifeStep{s}, s.weight)...)
		}
	}
	l.start()
	for range 40 {
		s, before := oneOf(l, steps...), []time.Time{l.source.clock, l.copy.clock}
		l.now = l.now.Add(time.Minute)
		l.logf("== %s", s.name)
		s.do(l)
		for i, p := range []*place{l.source, l.copy} {
			if !p.clock.Equal(before[i]) {
				l.checkRestores(p)
			}
		}
	}
}

func (l *life) oneIn(n int) bool { return l.random.IntN(n) == 0 }

func oneOf[T any](l *life, all ...T) T { return all[l.random.IntN(len(all))] }

func (l *life) either() *place { return oneOf(l, l.source, l.source, l.copy) }

// clock returns by how much the clock of a new process is off.
func (l *life) clock() time.Duration { return oneOf(l, 0, 0, l.off) }

func (l *life) logf(format string, args ...any) {
	l.log = append(l.log, l.now.Format("0102T1504 ")+fmt.Sprintf(format, args...))
}

// clutter matches the parts of names that make a report hard to read.
var clutter = regexp.MustCompile(`\b0{9,}\B|\d\d\.000Z(-[A-Z2-7]{8})?|\.[0-9a-f]{32}|2024`)

func (l *life) fail(format string, args ...any) {
	l.t.Helper()
	text := fmt.Sprintf(format, args...) + fmt.Sprintf("\nlarge: %v, wrong clock: %v\n", l.large, l.off) + strings.Join(l.log, "\n")
	for _, p := range []*place{l.source, l.copy} {
		text += fmt.Sprintf("\n%s, versions: %v", p.name, p.versioned)
		folder := ""
		for _, name := range p.names() {
			if path.Dir(name) != folder {
				folder = path.Dir(name)
				text += "\n  " + folder + ":"
			}
			text += " " + path.Base(name)
		}
	}
	l.t.Fatal(clutter.ReplaceAllString(text, ""))
}

func (l *life) must(errs ...error) {
	l.t.Helper()
	if err := errors.Join(errs...); err != nil {
		l.fail("%v", err)
	}
}

// writer returns the archive as archivers and prune see it.
func (l *life) writer(p *place) *archive.Archive {
	a := sized(p.memory, l.key, l.large)
	if a.Sure = true; p.versioned {
		a.Bucket = p.memory
	}
	return a
}

// reader returns the archive as the other commands see it.
func (l *life) reader(p *place) *archive.Archive {
	a := l.writer(p)
	a.UseVersions()
	a.Admit(l.t.Context())
	return a
}

// mayKill runs a command. It then may take back the changes from one of its requests on, and returns whether it did.
func (l *life) mayKill(p *place, command func()) bool {
	type request struct {
		name string
		memoryVersion
	}
	var all []request
	before := p.clone()
	command()
	for name, versions := range p.objects {
		for _, v := range versions[len(before.objects[name]):] {
			all = append(all, request{name, v})
		}
	}
	slices.SortFunc(all, func(a, b request) int { return a.written.Compare(b.written) })
	// Requests of one kind are sent at the same time. They are sorted, so that a seed always has the same result.
	kind := func(r request) string {
		if l.made[r.name] == nil && !strings.HasPrefix(l.log[len(l.log)-1][10:], "repair") {
			return r.name
		}
		return fmt.Sprint(r.deletion, path.Base(r.name) == "base")
	}
	for rest := all; len(rest) > 0; {
		n := 1
		for n < len(rest) && kind(rest[n]) == kind(rest[0]) {
			n++
		}
		slices.SortFunc(rest[:n], func(a, b request) int { return strings.Compare(a.name, b.name) })
		if rest[0].deletion {
			l.random.Shuffle(n, func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		}
		rest = rest[n:]
	}
	killed := l.kills && len(all) > 0 && l.oneIn(4)
	if killed {
		n := l.random.IntN(len(all))
		l.logf("it is killed before %s", all[n].name)
		all = all[:n]
	}
	p.memory = before
	for _, r := range all {
		p.add(r.name, r.memoryVersion)
	}
	return killed
}

func (l *life) policy() archive.Policy {
	now := l.now.Add(l.clock())
	tier := func(age time.Duration) time.Time { return oneOf(l, time.Time{}, time.Time{}, now.Add(-age)) }
	return archive.Policy{Now: now, Since: now.Add(-oneOf(l, time.Hour, day, 3*day, 8*day)), Daily: tier(10 * day), Weekly: tier(20 * day), Monthly: tier(900 * day)}
}

func describePolicy(p archive.Policy) string {
	return fmt.Sprint("since ", p.Since.Format("20060102T1504"), ", tiers ", !p.Daily.IsZero(), !p.Weekly.IsZero(), !p.Monthly.IsZero())
}

func (l *life) prune(p *place, policy archive.Policy) {
	l.logf("prune %s %s", p.name, describePolicy(policy))
	check := l.promise(p, policy)
	l.mayKill(p, func() {
		a := l.writer(p)
		plan, err := a.PlanPrune(l.t.Context(), policy, nil)
		if err == nil {
			_, err = a.Prune(l.t.Context(), plan, nil)
		}
		if err == nil {
			err = a.RecordOutdated(l.t.Context(), policy)
		}
		l.allow(err)
	})
	l.giveUp(p)
	l.agents = slices.DeleteFunc(l.agents, func(a *agent) bool { // an archiver notices within a minute that its base is gone
		_, exists := l.source.current(path.Join(a.line, a.folder, "base"))
		return !exists && !a.cutOff
	})
	check()
}

// allow fails for an error that nothing explains.
func (l *life) allow(err error) {
	if err == nil || errors.Is(err, archive.ErrEmpty) {
		return
	}
	if l.logf("error: %v", err); !l.anyHarm() && !(l.copy.foreign && errors.Is(err, archive.ErrOtherArchive)) {
		l.fail("an error without a cause: %v", err)
	}
}

func (l *life) anyHarm() bool { return len(l.source.harmed)+len(l.copy.harmed) > 0 }

// giveUp notes the folders of which a place has a record. Only a longer policy brings them back.
func (l *life) giveUp(p *place) {
	records := strings.Join(p.below("pruned/"), " ")
	for name := range l.made {
		p.givenUp[path.Dir(name)] = strings.Contains(records, path.Dir(name))
	}
}

func (l *life) copyOnce() {
	o := archive.CopyOptions{All: l.oneIn(4), Accept: l.anyHarm() && l.oneIn(10)}
	if l.oneIn(3) {
		o.Policy = l.policy()
	}
	l.logf("all: %v, accept: %v, %s", o.All, o.Accept, describePolicy(o.Policy))
	var copied archive.Copied
	var err error
	run := func() { copied, err = l.reader(l.source).Copy(l.t.Context(), l.writer(l.copy), o) }
	killed := l.mayKill(l.copy, run)
	l.copy.accepted = l.copy.accepted || len(copied.Accepted) > 0
	defer l.giveUp(l.copy)
	if l.allow(errors.Join(append(copied.Damaged, err)...)); killed || err != nil {
		return
	}
	failed := len(copied.Damaged) > 0
	if !failed && !l.copy.accepted {
		l.checkCopy(o, copied)
	}
	if failed || o.Accept {
		o.All, o.Accept = false, false
		l.mayKill(l.copy, run)
		if fixed := failed && copied.Size > 0; err == nil && !fixed && len(copied.Damaged) > 0 != failed {
			l.fail("the next copy has another result: %v", copied.Damaged)
		}
	}
	if o.Policy != (archive.Policy{}) {
		l.prune(l.copy, o.Policy)
	}
}

// harm deletes or damages an object, or deletes a folder.
func (l *life) harm() {
	p := oneOf(l, l.source, l.copy)
	names := slices.DeleteFunc(p.names(), func(name string) bool { return l.made[name] == nil && path.Base(name) != "next" })
	if len(names) == 0 {
		return
	}
	name := oneOf(l, names[oneOf(l, 0, len(names)*3/4):]...)
	how := oneOf(l, "deleted", "overwritten", "rots", "rots", "deleted with its folder")
	l.logf("in %s, %s: %s", p.name, name, how)
	switch p.harmed[name] = true; {
	case how == "overwritten":
		p.flip(name)
	case how == "rots":
		p.rot(name)
		p.clock = p.clock.Add(time.Second)
	case how == "deleted" || l.made[name] == nil:
		p.drop(name)
	default:
		p.drop(p.below(path.Dir(name) + "/")...)
	}
}

func (l *life) repair() {
	if p := l.either(); p.versioned {
		l.logf("repair %s", p.name)
		l.mayKill(p, func() {
			_, err := l.reader(p).Repair(l.t.Context(), false, nil)
			l.allow(err)
		})
	}
}

// undo prunes the archive with a wrong policy, and undoes that from the versions or from a new copy. The next prune must
// keep what the right policy says.
func (l *life) undo() {
	p, right := l.source, l.policy()
	if len(p.harmed) > 0 {
		return
	}
	check, spare := l.promise(p, right), &place{memory: p.clone()}
	l.prune(p, archive.Policy{Now: l.now, Since: l.now})
	for again := true; again; {
		var err error
		if p.versioned {
			l.logf("repair, and undo")
			again = l.mayKill(p, func() { _, err = l.reader(p).UndoPrune(l.t.Context(), false, nil) })
		} else {
			l.logf("copy back")
			again = l.mayKill(p, func() {
				_, err = l.reader(spare).Copy(l.t.Context(), l.writer(p), archive.CopyOptions{All: true, Policy: right})
			})
		}
		l.allow(err)
	}
	l.prune(p, right)
	check()
}
