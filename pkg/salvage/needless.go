package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// electBest is elect. If the log cannot be replayed on the user's base, or only in part, it prefers a member's database
// that leads further. A base that contradicts the log remains an error, because the user may have given the wrong directory.
func electBest(ctx context.Context, cfg Config) (*election, error) {
	based, err := elect(ctx, cfg)
	if based.base == nil || err != nil && !errors.Is(err, ErrConflict) {
		return based, err
	}

	why := err
	if why == nil {
		why = based.winner.dbErr
	}
	if why == nil && based.lost() == nil {
		return based, nil
	}

	cfg.Base = ""
	plain, plainErr := elect(ctx, cfg)
	better := plainErr == nil && plain.winner.dbErr == nil && (why != nil || plain.lost() == nil)
	switch {
	case !better:
		plain.close()
		return based, cmp.Or(ctx.Err(), err)
	case errors.Is(why, ErrConflict):
		plain.close()
		return based, hint.New(why, "the base has another history, for example from before a restore. The directories do not need it: %s", command(cfg, nil))
	}

	if why == nil {
		why = errors.New("the WAL is damaged after it")
	}
	plain.needless = &needlessBase{*based.base, why}
	based.close()
	return plain, nil
}

// needlessBase is a base on which the log is not replayed, because a member's database is better.
type needlessBase struct {
	database
	why error
}

// baseIsAhead reports whether the unused base has writes that the winner's database and log lack.
func (e *election) baseIsAhead() bool {
	b := e.needless
	if b == nil {
		return false
	}
	_, last := e.winner.last()
	highest := e.winner.revision
	if b.applied() <= last {
		highest += int64(last - e.winner.applied()) // an entry creates one revision at most
	}
	return b.revision > highest
}

// needlessNotes returns why the base is not used, if so.
func (e *election) needlessNotes() (notes []string) {
	if b := e.needless; b != nil {
		notes = append(notes, fmt.Sprintf("the WAL is not replayed on the base, which is not needed: %v", b.why))
	}
	if e.baseIsAhead() {
		notes = append(notes, fmt.Sprintf("the base has revision %d, and may be newer than the result: unless it is from before a restore, restore it instead", e.needless.revision))
	}
	return notes
}
