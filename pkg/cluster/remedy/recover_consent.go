package remedy

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
)

// This file is the gate through which each remedy passes before it changes anything.

// errDryRun ends a remedy at its question.
var errDryRun = errors.New("dry run")

// confirm shows a remedy, and asks the user. Afterwards it checks that the facts still hold, unless they are fresh.
func (r *recovery) confirm(ctx context.Context, chosen *Remedy) error {
	if r.DryRun {
		return errDryRun
	}

	accepted := r.Accepts(chosen)
	if !accepted {
		r.freshUntil = time.Time{}
	}
	if preliminary := chosen.Kind == Restore && chosen.Source == nil; !accepted || !preliminary { // otherwise the screen follows
		if err := r.user.Confirm(ctx, chosen, accepted); err != nil {
			return err
		}
	}

	if chosen.Run != "" || time.Now().Before(r.freshUntil) { // resume and rollback read the journals again
		return nil
	}
	return r.checkStillFits(ctx, chosen)
}

// checkStillFits repeats the survey, and returns ErrOutdated if the cluster needs another remedy.
func (r *recovery) checkStillFits(ctx context.Context, chosen *Remedy) error {
	surveys := 0
	begun := time.Now()
	now, err := r.await(ctx, fleet.SurveyRequest{Compare: true, Hashes: chosen.Plane.Hashes}, startTime, func(now *Remedy) bool {
		surveys++
		lasting := surveys >= steadySurveys && time.Since(begun) > 5*time.Second // an etcd that crashes runs for a moment
		return chosen.stillFits(now) || lasting
	})
	if err != nil {
		return err
	}

	if !chosen.stillFits(now) {
		return hint.New(fmt.Errorf("%w: %s", ErrOutdated, now.Plane.Verdict.Message), "%s", hint.Again())
	}

	return nil
}

// endDryRun returns the error with which --yes would refuse the planned remedy. Without --yes, the user would be asked.
func (r *recovery) endDryRun(chosen *Remedy) error {
	r.report.Outcome = OnlyPlanned
	open := RiskNames(r.Open(chosen))
	if !r.Yes || len(open) == 0 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s", ErrNotAccepted, strings.Join(open, ", ")), "%s", hint.Again().List("accept", open))
}

// RiskNames returns risks as the values of --accept.
func RiskNames(risks []Risk) (names []string) {
	for _, r := range risks {
		names = append(names, string(r))
	}
	return names
}
