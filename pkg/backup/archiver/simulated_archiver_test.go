package archiver

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/archiver/internal/statemachine"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
)

// host is a machine for one archiver.
type host struct {
	etcd      *simulatedEtcd
	name      string
	once      bool      // an archiver that archives a single snapshot runs there from time to time
	continues string    // timeline that a user gave with --continue
	isKnown   bool      // a file shows to which cluster the archive belongs
	startAt   time.Time // when the archiver starts
	full      time.Time // until then, nothing can be written to its disk
	small     time.Time // until then, its disk has no free space
	ahead     time.Duration

	through time.Time // until then, its endpoint is a proxy
	prefix  string    // namespace of that proxy
}

// simulatedArchiver is an archiver whose work is done when the world calls it.
type simulatedArchiver struct {
	*archiver
	*host
	world   *world
	ctx     context.Context
	kill    context.CancelFunc
	tick    time.Time
	asleep  time.Time // until then, it is suspended
	saved   *history  // content of its last snapshot
	oldest  int64     // the last snapshot is compacted up to this revision
	seen    int64     // newest revision when it connected
	begun   archive.Log
	term    int
	since   int    // value of disconnects when it connected
	proxied bool   // it is connected through a proxy
	served  string // namespace of that proxy

	comparing bool // it has connected, and has not accepted the cluster yet
}

// killed is the value with which an archiver panics when it is killed during its work.
type killed struct{}

// start starts an archiver on a machine, with the files that are there.
func (w *world) start(h *host) {
	a := &simulatedArchiver{world: w, host: h, tick: w.now}
	spool := filepath.Join(w.dir, h.name, "spool")
	if err := os.MkdirAll(spool, 0o700); err != nil {
		w.t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(spool, "writer")); err != nil {
		w.names++
		if err := os.WriteFile(filepath.Join(spool, "writer"), fmt.Append(nil, h.name, "-", w.names), 0o600); err != nil {
			w.t.Fatal(err)
		}
	}
	if _, err := os.Stat(filepath.Join(w.dir, h.name, inventory.KnownFile)); err == nil {
		h.isKnown = true
	}
	name, release, err := lockSpool(spool)
	if err != nil {
		w.t.Fatal(err)
	}
	release()
	a.archiver = newArchiver(Config{
		Archive: &archive.Archive{Bucket: &simulatedBucket{simulatedStore: w.store}}, Interval: 10 * time.Second, BaseEvery: time.Duration(1+w.random.IntN(10)) * time.Minute,
		Spool: spool, SpoolSize: 1 << 14, Listener: listener{a}, Continue: h.continues, disk: durable.FS{Boundary: a.boundary},
	}, name, statemachine.Machine{Once: h.once})
	if w.enabled == nil {
		a.machine.BaseEvery = time.Hour
	}
	begun := w.now
	a.source, a.clock = a, &clock{start: begun.Add(h.ahead), machine: func() (time.Time, time.Duration) { return w.now.Add(h.ahead), w.now.Sub(begun) }}
	a.background = func(work func()) { work() }
	a.sleep = func(context.Context, time.Duration) bool { return true }
	a.archiver.start = func(s *scope, work func(context.Context) statemachine.Event) {
		w.later(a, func() {
			if s.Err() != nil {
				return
			}
			came := work(s)
			w.later(a, func() {
				if s.Err() == nil {
					a.handle(a.ctx, came)
				}
			})
		})
	}
	a.archiver.spool.spare = func(string) int64 {
		if a.small.After(w.now) {
			return 0
		}
		return math.MaxInt64
	}
	a.ctx, a.kill = context.WithCancel(context.Background())
	a.connection, a.upload = newScope(a.ctx), newScope(a.ctx)
	w.running = append(w.running, a)
	w.logf("%s starts with the name %s", h.name, name)
	w.runAs(a, func() { a.doAll(a.ctx, a.machine.Begin()) })
}

// boundary is called before every change of the spool.
func (a *simulatedArchiver) boundary(op, path string) {
	if a.full.After(a.world.now) && op == "create" {
		_ = os.Mkdir(path, 0o700) // a directory, so that no file can be written there
	}
	if a.world.enabled["kill"] && a.world.random.IntN(2000) == 0 {
		a.world.logf("%s is killed before %s %s", a.name, op, filepath.Base(path))
		panic(killed{})
	}
}

var errUnreachable = errors.New("unreachable")

func (a *simulatedArchiver) connect(context.Context) (member, statemachine.Connected, error) {
	e := a.etcd
	if !e.reachable() {
		return nil, statemachine.Connected{}, errUnreachable
	}
	a.since, a.seen, a.comparing = e.disconnects, e.now.revision, true
	a.proxied, a.served = a.through.After(a.world.now), a.prefix
	if !a.proxied {
		a.served = ""
	}
	ahead := e.index - e.now.revision
	a.term, a.begun = e.term, archive.Log{Cluster: fmt.Sprint(e.id), Ahead: ahead}
	return a, statemachine.Connected{
		Revision: e.now.revision, Log: archive.Log{Cluster: fmt.Sprint(e.id), Ahead: ahead - int64(a.world.random.IntN(3))},
		Ahead: ahead + int64(a.world.random.IntN(3)), Members: []string{fmt.Sprint(e.id)}, Term: uint64(e.term), Proxied: a.proxied,
	}, nil
}

func (a *simulatedArchiver) endpoint() string { return a.etcd.name }

// newest only works until the watch ends, because both use the same connection.
func (a *simulatedArchiver) newest(context.Context) (int64, error) {
	if !a.etcd.reachable() || a.since != a.etcd.disconnects {
		return 0, errUnreachable
	}
	return a.etcd.now.revision, nil
}

func (*simulatedArchiver) accused(context.Context) ([]string, error) { return nil, nil }

func (a *simulatedArchiver) users(context.Context) *archive.Users {
	if !a.etcd.reachable() {
		return nil
	}
	return &archive.Users{Revision: a.etcd.users}
}

func (a *simulatedArchiver) log(context.Context) (cluster string, ahead int64, err error) {
	if !a.etcd.reachable() {
		return "", 0, errUnreachable
	}
	return fmt.Sprint(a.etcd.id), a.etcd.index - a.etcd.now.revision + int64(a.world.random.IntN(3)), nil
}

func (a *simulatedArchiver) granted(_ context.Context, lease int64) (int64, error) {
	if a.etcd.noQuorumUntil.After(a.world.now) {
		a.world.unanswered[a.etcd.leases[lease]] = true
		return 0, errUnreachable
	}
	return a.etcd.leases[lease], nil
}

// modRevision reads a key through the archiver's proxy, if it has one.
func (a *simulatedArchiver) modRevision(_ context.Context, key []byte, at int64) (int64, error) {
	if !a.etcd.reachable() || at > a.etcd.now.revision || at < a.etcd.compacted {
		return 0, errUnreachable
	}
	return a.etcd.now.earlier(at).live[a.served+string(key)].GetModRevision(), nil
}

func (a *simulatedArchiver) throughProxy() bool { return a.proxied }

// follows checks a watch through a proxy, which continues after the cluster was restored.
func (a *simulatedArchiver) follows(context.Context) error {
	if a.proxied && !a.same() {
		return errReplaced
	}
	return nil
}

// same reports whether the cluster has the same Raft log as when the archiver connected.
func (a *simulatedArchiver) same() bool {
	e := a.etcd
	return a.begun.Cluster == fmt.Sprint(e.id) && e.index-e.now.revision >= a.begun.Ahead && a.term == e.term
}

func (a *simulatedArchiver) watch(ctx context.Context, after int64) (read func(context.Context, chan<- transaction) error, err error) {
	if e := a.etcd; a.seen > e.now.revision || !a.same() || e.noQuorumUntil.After(a.world.now) {
		return nil, errUnreachable
	}
	a.since = a.etcd.disconnects // the client has reconnected automatically
	a.etcd.watches = append(a.etcd.watches, &simulatedWatch{ctx, a, after})
	return func(context.Context, chan<- transaction) error { return nil }, nil // simulatedEtcd.deliver sends the revisions
}

// save takes the snapshot from a member that can be a little behind.
func (a *simulatedArchiver) save(_ context.Context, after int64, dir string, file *scratch.File) (string, error) {
	if named, _ := filepath.Glob(filepath.Join(dir, baseFile+"*")); len(named) > 0 && runtime.GOOS == "linux" {
		a.world.t.Errorf("a kill would leave %q", named)
	}
	e := a.etcd
	if e.now.revision < after || !e.reachable() {
		return "", errUnreachable
	}
	if a.full.After(a.world.now) {
		return "", errors.Join(os.WriteFile(file.Part(), []byte("incomplete"), 0o600), errors.New("no space left on device"))
	}
	if a.small.After(a.world.now) {
		return "", noRoom(dir)
	}
	at := e.now.earlier(max(after, e.compacted, e.now.revision-int64(a.world.random.IntN(3))))
	a.saved, a.oldest = at, e.compacted
	return fmt.Sprint(e.id), e.save(at, file.Part())
}

// listener checks the reports of an archiver.
type listener struct{ *simulatedArchiver }

func (l listener) logf(format string, args ...any) {
	l.world.logf(l.name+": "+format, args...)
}

// mustKnow notes that a file now shows to which cluster the archive belongs.
func (l listener) mustKnow() {
	l.comparing = false
	if _, err := os.Stat(l.Spool); err == nil {
		l.isKnown = true
	}
}

func (l listener) Follow(_ string, h *archive.Head) {
	if l.logf("connected"); h != nil {
		l.mustKnow()
	}
}

func (l listener) StandBy(h *archive.Head) {
	l.logf("waits, because %[2]s has archived revision %[1]d", h.At.Revision, h.Writer)
	if h.Writer == l.machine.Me {
		l.world.fail("%s stands by for itself", h.Writer)
	}
	if l.comparing { // an archiver that stops recording because of a rival does not write the file again
		l.mustKnow()
	}
}

func (l listener) Line(name string, o *archive.Origin) {
	l.logf("new timeline %s after %+v", name, o)
	l.world.checkBegin(l.saved, l.oldest, o)
}

func (l listener) Base(b archive.Base) {
	l.logf("base at %d", b.At.Revision)
	l.checkAllowed()
	l.mustKnow()
}

func (l listener) Archived(revision int64, until time.Time) {
	l.logf("archived %d until %s", revision, until.Format("15:04:05.000"))
	l.checkAllowed()
	l.world.archived = revision
	if live := l.archiver.live; live != nil && slices.Contains(l.world.pruned, live.path()) {
		return // it notices that with its next inspection, and endTroubles checks that the archive catches up
	}
	l.world.checkHighest(l.name, revision)
}

// checkAllowed fails if the archive belongs to another cluster.
func (l listener) checkAllowed() {
	if l.etcd != l.world.production() {
		l.world.fail("%s writes into the archive of another cluster", l.name)
	}
}

func (l listener) Spooled(int64) {}

var continueFlag = regexp.MustCompile(`--continue (\S+)$`)

func (l listener) Trouble(err error) {
	l.logf("%v", err)
	if strings.Contains(err.Error(), "deleted from it") { // there can be a gap until its next snapshot is stored
		l.world.damaged = true
	}
	if l.restartAsAdvised(err) {
		l.world.later(l.simulatedArchiver, func() { l.world.stop(l.simulatedArchiver, time.Minute) })
	}
}

// restartAsAdvised reports whether an archiver refuses its own cluster. Then it will restart with the flag
// from the hint, like a user would do.
func (a *simulatedArchiver) restartAsAdvised(err error) bool {
	if !errors.Is(err, ErrOther) || a.etcd != a.world.production() {
		return false
	}
	if a.isKnown {
		a.world.fail("%s refuses its own cluster: %v", a.name, err)
	}
	line := continueFlag.FindStringSubmatch(hint.Of(err))
	if line == nil {
		a.world.fail("the hint does not help: %v", hint.Of(err))
	}
	a.continues = line[1]
	return true
}

// restored creates the file that a restore with kubectl leaves on its node.
func (h *host) restored(w *world) {
	dir := filepath.Join(w.dir, h.name)
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, inventory.KnownFile), nil, 0o600)); err != nil {
		w.t.Fatal(err)
	}
}
