package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

// recorder receives the output of go test -json. It writes the text to a log, and the results to an attempt.
type recorder struct {
	part  part
	tests map[string]map[string]test // by import path and name
	log   io.Writer

	mu      sync.Mutex
	attempt *attempt
	line    []byte          // the incomplete last line
	found   map[string]bool // by part.id: a subtest has run that test.only selects
	unsaved bool
}

func newRecorder(p part, tests []test, a *attempt, log io.Writer) *recorder {
	r := &recorder{part: p, tests: map[string]map[string]test{}, log: log, attempt: a, found: map[string]bool{}}
	for _, t := range tests {
		if r.tests[t.importPath] == nil {
			r.tests[t.importPath] = map[string]test{}
		}
		r.tests[t.importPath][t.name] = t
	}
	return r
}

// event is a line of go test -json.
type event struct{ Action, Package, Test, Output string }

// Write handles the complete lines.
func (r *recorder) Write(data []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.line = append(r.line, data...)
	for {
		line, rest, complete := bytes.Cut(r.line, []byte("\n"))
		if !complete {
			return len(data), nil
		}
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Output: string(line) + "\n"}
		}
		r.line = rest
		fmt.Fprint(r.log, e.Output)
		switch {
		case e.Test == "" && e.Action == "fail":
			r.packageFailed(e.Package)
		case e.Test != "" && (e.Action == "pass" || e.Action == "fail" || e.Action == "skip"):
			r.testEnded(e)
		}
	}
}

// testEnded records the end of a test or a subtest.
func (r *recorder) testEnded(e event) {
	name, _, isSubtest := strings.Cut(e.Test, "/")
	t, ok := r.tests[e.Package][name]
	if !ok {
		return
	}
	id := r.part.id(t)
	result := r.attempt.Results[id]
	switch e.Action {
	case "pass":
		result.Passed++
	case "fail":
		result.Failed++
	default:
		result.Skipped++
	}
	switch {
	case isSubtest:
		r.found[id] = r.found[id] || strings.Count(e.Test, "/") > strings.Count(t.only, "/")
	case result.Failed > 0:
		result.Outcome = failed
	case result.Skipped > 0:
		result.Outcome = skipped
	case t.only != "" && !r.found[id]:
		fmt.Fprintf(r.log, "%s has no subtest %s: correct test/tools/all/project.go\n", t.name, t.only)
		result.Outcome = failed
	default:
		result.Outcome = passed
	}
	r.attempt.Results[id], r.unsaved = result, true
}

// packageFailed lets all tests of a package fail if none of them explains its failure. TestMain or the race detector
// may have found a problem after the tests.
func (r *recorder) packageFailed(importPath string) {
	for _, t := range r.tests[importPath] {
		if outcome := r.attempt.Results[r.part.id(t)].Outcome; outcome == failed || outcome == interrupted {
			return
		}
	}
	for _, t := range r.tests[importPath] {
		result := r.attempt.Results[r.part.id(t)]
		result.Outcome = failed
		r.attempt.Results[r.part.id(t)], r.unsaved = result, true
	}
}

// saveInterval is the longest time for which a result can be lost if this program is killed.
const saveInterval = 3 * time.Second

// saveRegularly calls save whenever there are new results, until stop is called.
func (r *recorder) saveRegularly(save func()) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(saveInterval):
			}
			r.mu.Lock()
			if r.unsaved {
				save()
				r.unsaved = false
			}
			r.mu.Unlock()
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}
