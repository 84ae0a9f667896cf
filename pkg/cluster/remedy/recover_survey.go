package remedy

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
)

// This file decides how long Recover repeats a survey before it believes the result.

const (
	// startTime is how long a kubelet may take to start etcd and the API server.
	startTime = 150 * time.Second
	// steadySurveys is how often the nodes are asked before Recover gives up on a member that may be in the middle of a crash.
	steadySurveys = 3
	// freshFor is how long after its end a survey is not repeated before a remedy, unless the user was asked in between.
	freshFor = 2 * time.Second

	// steadyTime is how long a further remedy has to stay the same, because a program passes through many states when it starts.
	steadyTime = 10 * time.Second
	// restTime is how long no program has to be starting. The kubelet and systemd repeat a failed start after 10 s.
	restTime = 15 * time.Second
	// uselessTime is how long the same manual steps have to remain, while programs may be starting.
	uselessTime = time.Minute
)

// diagnose waits until the effect of the last remedy is known, and returns the next one.
func (r *recovery) diagnose(ctx context.Context) (*Remedy, error) {
	var settling Kind // of the last remedy, if its effect may still be coming
	if count := len(r.done); count > 0 && !r.done[count-1].Rest {
		settling = r.done[count-1].Kind
		r.done[count-1].Rest = true // one wait is enough
	}

	surveys := 0
	fits := func(next *Remedy) bool {
		surveys++
		urgent := r.isNew(next) && next.Kind != Act // an action may only hurry what is starting anyway
		return urgent || r.DryRun || endsWaiting(next, settling != "", surveys)
	}
	if settling == Act {
		fits = settles()
	}
	return r.await(ctx, fleet.SurveyRequest{Compare: settling != Rejoin}, startTime, fits) // the last check compares the data
}

// endsWaiting reports whether more surveys would not change the result. settling is true just after a remedy.
func endsWaiting(next *Remedy, settling bool, surveys int) bool {
	switch {
	case next.Kind == Nothing:
		return true
	case next.Kind == Wait:
		return false
	case settling:
		return next.Plane.NeedsUser()
	}
	return surveys >= steadySurveys || !next.mayBeCrashing()
}

// settles returns the function that reports whether the effect of actions is known, given the remedy of each new survey.
func settles() func(*Remedy) bool {
	var last *Remedy
	var since, restless time.Time
	return func(next *Remedy) bool {
		if last == nil || !last.same(next) {
			since = time.Now()
		}
		if restless.Before(since) || !next.Plane.AtRest() {
			restless = time.Now()
		}
		last = next

		switch {
		case next.Kind == Nothing:
			return true
		case next.Kind == Wait:
			return false
		case next.Kind.Acts():
			return time.Since(since) >= steadyTime
		}
		return next.Plane.NeedsUser() || time.Since(restless) >= restTime || time.Since(since) >= uselessTime
	}
}

// await surveys the nodes until their remedy fits, or the time is up. It returns the last remedy.
func (r *recovery) await(ctx context.Context, request fleet.SurveyRequest, limit time.Duration, fits func(*Remedy) bool) (*Remedy, error) {
	defer r.user.Waiting("the nodes to report a stable state")()
	request.Choice = r.report.Choice
	request.Backup = r.Backup

	for begun := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		plane, err := r.cluster.Survey(ctx, request)
		if err != nil {
			return nil, err
		}

		r.freshUntil = time.Time{}
		if request.Compare { // otherwise the survey before a remedy would find more
			r.freshUntil = time.Now().Add(freshFor)
		}

		next := Choose(plane, r.HasBackup, r.report.Tried...)
		next.Choice = request.Choice
		next.leavesOut = r.report.LeftOut
		r.report.Last = next
		if fits(next) || time.Since(begun) > limit {
			return next, nil
		}
		request.Hashes = plane.Hashes
	}
}
