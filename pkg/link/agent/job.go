package agent

import "errors"

// JobVerb is the first argument of a process that runs a job.
const JobVerb = "left"

var (
	// ErrJobRuns is returned by EnterJob if a job of that name is running.
	ErrJobRuns = errors.New("a job of this name is already running")
	// ErrJobName is returned if the name of a job is invalid.
	ErrJobName = errors.New("not the name of a job")
	// ErrJobStart is returned if a job ends before it has reported that it has started.
	ErrJobStart = errors.New("it could not be started")
)
