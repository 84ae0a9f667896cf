package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Plan is a database that can be built from the remains, and on which the log can be replayed.
type Plan struct {
	*Remains
	ComparedFrom int64 // the values from this revision on were compared with the log; 0: none

	roots []*root
	root  *root  // gives the small buckets; without a file if no root is left
	to    uint64 // last entry of the replay

	kept     []*record
	holes    spans  // in kept
	keysAt   uint64 // kept and the leases are the state after this entry
	lastRule uint64 // last entry after keysAt that has changed the permissions or alarms in the root; 0: none
	buckets  map[string]bucket
	damaged  []string // names of buckets that lack entries

	earlier      bool // the result is the state at the end of a log that has lost later entries
	onOlder      bool // the plan has all records of the older snapshot, and its compaction
	guessed      bool // the result is partial
	unconfirmed  bool // leaves outside of the holes may be stale, too
	final        bool // no replay changes keys, so there is nothing to confirm
	doubts       []string
	certain      []string // those doubts that are known losses
	authLost     bool
	suspect      map[keyID]bool // keys whose state is a guess from the log
	placeholders []*record      // stand for lost records during the replay
}

// ErrRefuted is returned if the replay on a plan does not lead to the records that the files have.
var ErrRefuted = errors.New("the replay contradicts the damaged database")

// maxReplays limits the proven plans that are replayed, because each one writes a whole database.
const maxReplays = 3

// Goal describes the result that the caller wants.
type Goal struct {
	To        uint64 // last entry of the replay
	Doubt     string // why no result is complete; "": one may be
	KeepLater bool   // after a damaged log, prefer a mixture with the later writes to the exact state without them
}

// Try calls replay with one plan after the other, the best first, until it does not return ErrRefuted.
func (r *Remains) Try(ctx context.Context, goal Goal, replay func(*Plan) error) error {
	r.keepLater = goal.KeepLater
	return r.guard(func() error {
		r.undoRaise()
		r.handleStrays()
		r.findMalformed()

		roots := r.roots()
		r.dropStaleTops(roots)
		r.compareCommits(roots)
		r.compareCopies(roots)

		doubt := cmp.Or(r.doubtAboutEnd(roots), goal.Doubt)
		if doubt == "" {
			if err := r.tryProven(ctx, roots, goal.To, replay); !errors.Is(err, ErrRefuted) {
				return err
			}
		}

		if err := r.tryEarlier(ctx, roots, goal.To, replay); !errors.Is(err, ErrRefuted) {
			return err
		}
		return r.tryGuesses(ctx, roots, goal.To, doubt, replay)
	})
}

// doubtAboutEnd returns why the log may end before the newest root, or "".
func (r *Remains) doubtAboutEnd(roots []*root) string {
	switch {
	case r.doubtfulIndex() != 0:
		return indexDoubt
	case len(roots) > 0 && r.log.endsBefore(roots[0]):
		return uncompared(r.log.last, roots[0].index)
	}
	return ""
}

// tryGuesses is Try for the plans whose result is a mixture. The last one cannot be refuted.
func (r *Remains) tryGuesses(ctx context.Context, roots []*root, to uint64, doubt string, replay func(*Plan) error) error {
	if r.correctMarks(roots) {
		doubt = cmp.Or(doubt, "the revision of the last compaction is damaged")
	}

	if r.log.Log != nil && r.log.Longer != nil {
		if err := r.summarize(ctx, r.log.Longer); err != nil {
			return err
		}
	}

	try := func(final bool) error {
		p, err := r.guess(ctx, roots, to, final)
		if err != nil {
			return err
		}
		if doubt != "" {
			p.doubt("%s", doubt)
		}
		return replay(p)
	}

	if err := try(false); !errors.Is(err, ErrRefuted) {
		return err
	}
	return try(true)
}

// tryProven is Try for the plans without a guess. It prefers anchors, because the index of a root does not prove that
// its last leaf was written.
func (r *Remains) tryProven(ctx context.Context, roots []*root, to uint64, replay func(*Plan) error) error {
	return r.tryPlans(ctx, roots, to, replay,
		func(p *Plan) bool { return p.prove(p.keepUpToAnchor) },
		func(p *Plan) bool { return p.prove(p.keepWholeTree) },
		func(p *Plan) bool { return p.prove(p.keepOlder) })
}

// prove selects the records with keep, and reports whether the plan has no doubt.
func (p *Plan) prove(keep func() bool) bool {
	if len(p.doubts) > 0 || !keep() || p.contradicted() {
		return false
	}
	p.prepareReplay()
	return len(p.doubts) == 0
}

// tryPlans replays the plans that a method can prepare from a root, and that agree with the log.
func (r *Remains) tryPlans(ctx context.Context, roots []*root, to uint64, replay func(*Plan) error, methods ...func(*Plan) bool) error {
	replays := 0
	for _, prepare := range methods {
		for _, at := range roots {
			p := r.newPlan(roots, at, to)
			if !prepare(p) {
				continue
			}

			if err := p.compare(ctx); errors.Is(err, snapshot.ErrCorrupt) {
				continue
			} else if err != nil {
				return err
			}

			err := replay(p)
			replays++
			if !errors.Is(err, ErrRefuted) || replays == maxReplays || r.exact != nil {
				return err
			}
		}
	}
	return ErrRefuted
}

// newPlan returns a plan with the small buckets of a root.
func (r *Remains) newPlan(roots []*root, at *root, to uint64) *Plan {
	p := &Plan{Remains: r, roots: roots, root: at, to: to, suspect: map[keyID]bool{}}
	p.readBuckets()
	switch {
	case at.file == nil:
		p.lose("no root page is left: users, roles and members are lost, unless the WAL has them")
	case len(p.damaged) > 0:
		p.lose("entries of these buckets are lost: %s", strings.Join(p.damaged, ", "))
	case p.missesLaterEntries():
		p.doubt("users, roles and leases are those of entry %d, and may have changed later", at.index)
	}

	next := slices.IndexFunc(r.log.rules, func(r rule) bool { return r.index > at.index && !r.alarm })
	if next >= 0 && !slices.Contains([]uint64{0, at.authRevision()}, r.log.rules[next].authRevision) {
		p.doubt("users and roles are not those that entry %d expects", r.log.rules[next].index)
	}

	for _, key := range r.disputed {
		p.suspect[key] = true
		p.doubt("the copies of a revision have different values")
	}

	p.unlock()
	if p.authLost {
		p.doubt("the user root is lost, if there was one")
	}
	return p
}

// missesLaterEntries reports whether etcd may have applied entries after the root that the replay does not apply.
func (p *Plan) missesLaterEntries() bool {
	at := p.root
	isNewest := at.current && at.index >= p.log.last
	if !p.log.continues(at) && !isNewest {
		return true
	}
	return len(p.roots) > 0 && p.roots[0].index > max(p.to, at.index)
}

func (p *Plan) doubt(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.doubts, text) {
		p.doubts = append(p.doubts, text)
	}
}

// lose adds a doubt that is a known loss.
func (p *Plan) lose(format string, args ...any) {
	p.doubt(format, args...)
	p.certain = append(p.certain, fmt.Sprintf(format, args...))
}

// keepUpToAnchor keeps the records up to the last anchor before the first hole. It returns false if there is none.
func (p *Plan) keepUpToAnchor() bool {
	if !p.log.continues(p.root) && !p.earlier {
		return false
	}
	t := p.follow(p.root)
	p.kept = t.records
	p.holes = t.holes
	if p.cutBefore(t.holes[0]) {
		return true
	}
	t = p.filled(p.root, p.roots)
	p.kept = t.records
	p.holes = t.holes
	return p.cutBefore(t.holes[0])
}

// cutBefore drops all that follows the last anchor before a hole. It returns false if the state at that anchor is compacted.
func (p *Plan) cutBefore(hole span) bool {
	a, found := p.log.anchorBefore(hole.from.main, p.root.index)
	if !found || a.revision < p.root.compacted {
		return false
	}
	p.cut(a)
	return true
}

func (p *Plan) cut(a anchor) {
	end := position{main: a.revision + 1}
	p.kept = within(p.kept, span{to: end})
	p.holes = p.holes.without(spans{{end, everything().to}})
	p.keysAt = a.index
}

// keepWholeTree keeps all records of the root. It returns false if some are unknown, or may not belong to its index.
func (p *Plan) keepWholeTree() bool {
	if p.origin(p.root).Doubt != "" {
		return false
	}
	own := p.follow(p.root)
	t := p.filled(p.root, p.roots)
	p.kept = t.records
	p.holes = t.holes
	return p.cutAtEnd(own) && len(p.holes) == 0
}

// cutAtEnd drops all that follows the root's own tree. It returns false if the end of that tree is damaged.
func (p *Plan) cutAtEnd(own tree) bool {
	if own.cutShort {
		return false
	}
	tail := own.holes[len(own.holes)-1]
	p.kept = within(p.kept, span{to: tail.from})
	p.holes = p.holes.without(spans{tail})
	p.keysAt = p.root.index
	return true
}

func (p *Plan) usesAuth() bool { return p.authEnabled() || p.log.switchesAuth }

// prepareReplay sets the leases and lastRule for a replay that may begin before the root. Users and alarms cannot be rewound,
// so the replay may accept other entries than etcd did. A later anchor shows whether it has; without one, the plan gets a doubt.
func (p *Plan) prepareReplay() {
	p.setLeases()
	for _, r := range p.log.rules {
		if r.index > p.keysAt && r.index <= p.root.index && (r.alarm || p.usesAuth()) {
			p.lastRule = r.index
		}
	}
	if !p.knowsRefusals() {
		p.doubt("it is not known which entries before entry %d etcd has refused", p.lastRule)
	}
}

// confirmedUpTo returns the last entry whose revision a page shows.
func (p *Plan) confirmedUpTo() uint64 {
	last, _ := p.log.anchorBefore(maxRevision, p.to)
	return max(p.keysAt, last.index)
}

// knowsRefusals reports whether a page confirms all changes that are replayed with later permissions or alarms.
func (p *Plan) knowsRefusals() bool { return p.log.changesIn(p.confirmedUpTo(), p.lastRule) == 0 }

// compare returns an error that wraps [snapshot.ErrCorrupt] if the plan contradicts the log.
func (p *Plan) compare(ctx context.Context) error {
	if p.log.Log == nil {
		return nil
	}

	db := logcheck.Database{
		Name: "the rest of the database", Facts: p.facts(), AuthIndex: p.root.index, Compacted: p.root.compacted,
		Guessed: p.guessed, Thinned: p.onOlder, Entries: p.entries,
		Records: func(visit func(schema.Revision, []byte) error) error {
			return p.eachBatch(ctx, func(batch []*record) error {
				for _, rec := range batch {
					if err := visit(rec.revision(), rec.stored); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}

	if !p.guessed {
		db.Finished = p.root.finished
		db.Scan = func(visit func(schema.Revision, []byte)) error {
			for rec := range p.records() {
				visit(rec.revision(), rec.stored)
			}
			return nil
		}
	}

	compared, err := db.Compare(ctx, p.log.Dir, p.log.Info)
	p.ComparedFrom = compared.From
	if compared.Doubt != "" {
		p.doubt("%s", compared.Doubt)
	}
	return err
}

// latest returns the last kept record of each key, or nil.
func (p *Plan) latest() []*record {
	latest := make([]*record, len(p.names))
	for _, rec := range p.kept {
		latest[rec.key] = rec
	}
	return latest
}

// Source returns the name of the file that the root is from, or "".
func (p *Plan) Source() string {
	if p.root.file == nil {
		return ""
	}
	return p.root.file.name
}

// Replays reports whether the replay must apply an entry. r is nil unless the entry is a request. Replays may change r.
func (p *Plan) Replays(index uint64, r *pb.InternalRaftRequest, authRevision uint64) bool {
	laterUsers := index < p.lastRule || p.log.endsBefore(p.root)
	if r.GetHeader() != nil && (laterUsers || p.guessed) {
		r.Header.AuthRevision = authRevision // etcd refuses a request from before the last change of a user
		if r.Header.Username == "" && p.log.switchesAuth && index < p.lastRule {
			r.Header.Username = "root"
		}
	}
	if changesKeys(r) {
		return index > p.keysAt
	}
	return index > p.root.index
}
