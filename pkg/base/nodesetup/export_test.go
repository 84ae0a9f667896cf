package nodesetup

// Kind returns the kind of the runner.
func (r Runner) Kind() RunnerKind { return r.kind }
