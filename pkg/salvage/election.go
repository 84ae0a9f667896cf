package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// election is the result of comparing all directories.
type election struct {
	members        []*member               // in the order of Config.Sources
	winner         *member                 // has the most recent log
	configurations []datadir.Configuration // that may have committed an entry after the winner's last known commit
	majority       bool                    // every acknowledged write is in the winner's log
	proven         uint64                  // entries up to here are known to be committed

	base     *database // on which the user wants to replay the log; nil: use the best one
	unproven bool      // the log has no changes that are also in the base, so that they cannot be compared

	needless *needlessBase // the user's base, if the log is replayed on another database; nil: it is not

	baseIsOwn bool   // the user's base is damaged, and replaces the missing db of the only member
	filtered  string // why the winner's log lacks the keys of its cluster; "": nothing shows that

	equalDBs int    // number of dbs that have the same keys at a common revision; 0: none were compared
	dispute  string // which dbs differ, if it is not known which one is right

	draft    draft        // the replay on an intact database; without a file until it has begun
	later    *schema.Loss // the writes on the pages that the draft lacks, because the log has lost them; nil: none
	repaired *repaired    // nil: an intact database fits the log, or nothing can be repaired
}

// elect reads the sources, and determines the winner. The caller must close the election, even after an
// error.
func elect(ctx context.Context, cfg Config) (*election, error) {
	e := &election{members: make([]*member, len(cfg.Sources))}
	errs := make([]error, len(cfg.Sources)) // return all errors, so that the user can fix them together
	db := baseAsDatabase(ctx, cfg)
	if db != "" {
		cfg.Base = ""
		e.baseIsOwn = true
	}

	var wg sync.WaitGroup
	for i, src := range cfg.Sources {
		wg.Go(func() { e.members[i], errs[i] = examine(ctx, cfg, src, db) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return e, err
	}

	if err := errors.Join(compareAll(e.members), e.useBase(ctx, cfg.Base)); err != nil {
		return e, err
	}
	if e.base == nil {
		if err := e.compareContents(ctx); err != nil {
			return e, err
		}
	}

	for {
		for _, m := range e.members {
			e.fillGaps(m)
			m.members, _ = m.dir.Members(m.log, m.facts.Members, m.applied()) // ignore errors, because only the names are used
		}

		if err := e.decide(); err != nil {
			return e, err
		}
		if e.winner.dbErr != nil && e.winner.dropLastPiece() {
			continue
		}

		rejected, err := e.checkBorrowed(ctx)
		if err != nil {
			return e, err
		}
		if !rejected {
			return e, e.checkBase(ctx)
		}
	}
}

func (e *election) close() {
	e.draft.discard()
	if e.base != nil {
		e.base.input.Close()
	}
	if e.repaired != nil {
		e.repaired.discard()
	}
	for _, m := range e.members {
		if m != nil {
			m.close()
		}
	}
}

// decide chooses the winner among the members that have a vote. If they are too few, it chooses a
// damaged log if that one is more recent, because then nothing is proven anyway.
func (e *election) decide() error {
	voting := slices.DeleteFunc(slices.Clone(e.members), func(m *member) bool { return m.noVote != "" })
	if len(voting) > 0 {
		if err := e.choose(furthest(voting)); err != nil {
			return err
		}
		if e.majority {
			return nil
		}
	}

	if all := furthest(e.members); all != e.winner {
		return e.choose(all)
	}
	return nil
}

// furthest returns the member with the most recent log. If several logs are equal, it prefers a member that
// needs nothing from other members, and then the member with the fewest entries to replay.
func furthest(members []*member) *member {
	return slices.MaxFunc(members, func(a, b *member) int {
		switch {
		case a.ahead(b):
			return 1
		case b.ahead(a):
			return -1
		case a.intact() && !b.intact():
			return 1
		case b.intact() && !a.intact():
			return -1
		}
		return cmp.Compare(a.applied(), b.applied())
	})
}

// choose makes m the winner, and determines whether enough logs prove that its log is complete.
func (e *election) choose(m *member) (err error) {
	e.winner = m
	if err := follow(m, e.members); err != nil {
		return err
	}

	e.proven = m.commit()
	for _, other := range e.members {
		if other.noVote == "" {
			e.proven = max(e.proven, other.commit())
		}
	}
	_, last := m.last()
	e.proven = min(e.proven, last)

	if e.configurations, err = m.dir.Deciding(m.log, m.facts.Members, m.applied(), min(m.commit(), last), last); err != nil {
		return addHint(fmt.Errorf("data directory %s: %w", m.Dir, err))
	}

	// If a member knows that an entry is committed, it was acknowledged. The winner's log must contain it.
	whole := m.noVote == "" && m.forced() == 0 && e.knownBeyond(last) == 0
	e.majority = whole && safety.HaveAllWrites(e.voting(), datadir.VotersOf(e.configurations))
	return nil
}

// voting returns the IDs of the members whose directories have a vote.
func (e *election) voting() (ids []uint64) {
	for _, m := range e.members {
		if m.votes() {
			ids = append(ids, m.log.MemberID)
		}
	}
	return ids
}

// votes returns how many voters of a configuration have a directory with a vote.
func (e *election) votes(c datadir.Configuration) (n int) {
	for _, id := range e.voting() {
		if slices.Contains(c.Voters, id) {
			n++
		}
	}
	return n
}

// fillGaps gets everything that is missing in the directory of a member from the other members: entries of the
// log, and a db to replay them on. All dbs of a cluster are identical after the same entry.
func (e *election) fillGaps(m *member) {
	m.reset()
	if e.base == nil && m.dbErr == nil && m.log.Continues(m.applied()) {
		return
	}

	e.extend(m)
	for _, d := range e.databases(m) {
		m.dbErr = m.whyNot(d)
		if m.dbErr == nil {
			m.database = d
			return
		}
	}

	if e.base == nil && m.own.dbErr != nil {
		m.dbErr = m.own.dbErr
	}
}

// databases returns the databases on which the log of m may be replayed: its own, and then the other members'
// databases, the newest first.
func (e *election) databases(m *member) []database {
	if e.base != nil {
		return []database{*e.base}
	}

	list := []database{m.own}
	for _, other := range e.members {
		if other != m {
			list = append(list, other.own)
		}
	}
	slices.SortStableFunc(list[1:], func(a, b database) int { return cmp.Compare(b.applied(), a.applied()) })

	if logcheck.SinceEmpty(m.log) && m.appliedFrom == 0 {
		list = append(list, database{})
	}
	return list
}

// whyNot returns why the log of m cannot be replayed on a db, or nil if it can.
func (m *member) whyNot(d database) error {
	term, known := m.log.TermOf(d.applied())
	switch {
	case d.dbErr != nil:
		return d.dbErr
	case !m.log.Continues(d.applied()):
		return fmt.Errorf("%w: the WAL begins at entry %d, but %s ends at %d", datadir.ErrIncomplete, m.log.FirstIndex, d.db, d.applied())
	case d.db != m.own.db && d.applied()+1 < m.appliedFrom:
		return fmt.Errorf("%w: the WAL is only usable from entry %d on, but %s ends at %d", datadir.ErrIncomplete, m.appliedFrom, d.db, d.applied())
	case d.db != m.own.db && d.applied() > m.log.LastIndex:
		return fmt.Errorf("%w: the WAL ends at entry %d, before %s at %d", datadir.ErrIncomplete, m.log.LastIndex, d.db, d.applied())
	case known && d.term() > 0 && d.term() != term:
		return conflict("%s has entry %d in term %d, the WAL of %s in term %d", d.db, d.applied(), d.facts.Term, m.Dir, term)
	}
	return nil
}

// extend adds the entries to the log of m that other logs have before its first entry.
func (e *election) extend(m *member) {
	for {
		longer := m.log
		dir := ""
		for _, other := range e.members {
			for _, piece := range other.pieces {
				if joined := m.log.Join(piece); joined != nil && joined.FirstIndex < longer.FirstIndex {
					longer = joined
					dir = other.dir.WALDir
				}
			}
		}

		if dir == "" {
			return
		}
		m.log = longer
		m.walDirs = slices.Insert(m.walDirs, 0, dir)
	}
}

// dropLastPiece removes everything after the last damage from the log. It returns false if there is nothing to
// remove.
func (m *member) dropLastPiece() bool {
	if len(m.pieces) == 1 {
		return false
	}
	m.pieces = m.pieces[:len(m.pieces)-1]
	return true
}

// needs returns the decisions that the user must make.
func (e *election) needs(cfg Config, r *Report) []Need {
	needs := []Need{}
	if e.winner.dbErr != nil && e.base == nil {
		needs = append(needs, NeedBase)
	}
	if (e.repaired.isMixture() || e.doubted() != nil) && !cfg.AllowDataLoss {
		needs = append(needs, NeedDataLoss)
	}
	if r.Lost != nil && !cfg.AllowPartial {
		needs = append(needs, NeedPartial)
	}
	if !r.Majority && cfg.Tail == TailDefault {
		needs = append(needs, NeedTail)
	}
	return needs
}

// missingDecision returns an error for the first decision that the user must make, or nil. Its hint contains
// the command that keeps as much data as possible.
func (e *election) missingDecision(cfg Config, r *Report) error {
	if len(r.Needs) == 0 {
		return nil
	}

	command := command(cfg, r.Needs)
	switch r.Needs[0] {
	case NeedBase:
		return hint.New(fmt.Errorf("no database matches the WAL of %s: %w", e.winner.Dir, e.winner.dbErr),
			"give a snapshot of this cluster that the WAL reaches back to: %s", command)
	case NeedDataLoss:
		if e.repaired == nil {
			return e.doubtNeedsConsent(cfg, command)
		}
		return e.repaired.needsConsent(command)
	case NeedPartial:
		return hint.New(e.partial(r), "add the directories of other members, or salvage only what can be read: %s", command)
	}
	return hint.New(e.noMajority(r), "add the directories of other members, or use only these: %s", command)
}

// command returns the command that the user has run, with the missing flags.
func command(cfg Config, needs []Need) hint.Command {
	c := hint.SnapshotX("salvage")
	for _, src := range cfg.Sources {
		dir := src.Dir
		if src.WALDir != "" {
			dir += "," + src.WALDir
		}
		c = c.With(dir)
	}

	if slices.Contains(needs, NeedBase) {
		cfg.Base = "SNAPSHOT"
	}
	c = c.Flag("o", cmp.Or(cfg.OutputInHints, cfg.Output, "salvaged.db")).Flag("base", cfg.Base).
		When(cfg.AllowDataLoss || slices.Contains(needs, NeedDataLoss), "allow-data-loss").
		When(cfg.AllowPartial || slices.Contains(needs, NeedPartial), "allow-partial")

	if slices.Contains(needs, NeedTail) {
		c = c.Flag("tail=", "include")
	} else if cfg.Tail != TailDefault {
		c = c.Flag("tail=", string(cfg.Tail))
	}
	return c.When(cfg.KeepAlarms, "keep-alarms")
}

// partial returns an error that contains how much of a damaged log can be read.
func (e *election) partial(r *Report) error {
	beyond := ""
	if r.Lost.Beyond > 0 {
		beyond = fmt.Sprintf(", but the WAL continued at least to entry %d", r.Lost.Beyond)
	}
	err := fmt.Errorf("%w: %s", datadir.ErrIncomplete, e.winner.noVote)
	if d := e.winner.log.Damage; d != nil && d.CutShort {
		err = d.Err
	}
	return fmt.Errorf("%s: entries up to %d can be read from the WAL or the database%s: %w", e.winner.Dir, r.Lost.After, beyond, err)
}

// noMajority returns an error that contains how many entries are known to be committed.
func (e *election) noMajority(r *Report) error {
	for _, c := range r.Configurations {
		if c.Given >= safety.EnoughWALs(len(c.Voters)) {
			continue
		}
		proven := int64(r.CommittedIndex) - int64(e.winner.applied())
		return fmt.Errorf("%w: %d of %d given; entries that the WAL adds to the database: %d, known to be committed: %d",
			ErrNoMajority, c.Given, len(c.Voters), proven+int64(r.Unproven), proven)
	}
	return fmt.Errorf("%w: the most recent WAL is damaged and has no vote", ErrNoMajority)
}

// checkUsable returns an error if nothing can be replayed, whatever the user decides.
func (e *election) checkUsable() error {
	switch {
	case e.winner.dbErr == nil:
		return e.winner.checkVersions()
	case e.base == nil:
		return nil // the user can give one
	}
	if e.base.dbErr != nil {
		return badBase(e.base.dbErr)
	}
	return hint.New(fmt.Errorf("the base: %w", e.winner.dbErr),
		"give another snapshot of this cluster, or the directories of more members, or omit --base")
}
