package main

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestSimultaneousParts(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		jobs                 int
		room, labs, together bool
	}{
		"idle machine": {jobs: 2, room: true, together: true},
		"busy machine": {jobs: 2},
		"one job":      {jobs: 1, room: true},
		"after labs":   {jobs: 2, room: true, labs: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newModule(t)
			m.let(t, "ran", "")
			parts := m.parts(t)[:2]
			parts[0].labs = tc.labs
			if tc.together { // the first part waits for the end of the second one
				parts[0].before = "timeout 300 sh -c 'until test -e " + m.control + "/after; do sleep 0.1; done'"
			}
			h, err := openHistory(t.Context(), m.root, filepath.Join(m.state, cases{seed: 1, turns: 1}.dir()), "")
			kit.Must(t, err)
			hasRoom := func(context.Context) bool {
				time.Sleep(10 * time.Millisecond) // a measurement takes time
				return tc.room
			}
			var out strings.Builder
			kit.Must(t, runParts(t.Context(), parts, h, tc.jobs, hasRoom, &out))
			inTurn := regexp.MustCompile(`first: passed\n.* rest: \d+ of`).MatchString(out.String())
			if !printTable(&out, parts, h) || inTurn == tc.together {
				t.Errorf("want that both parts pass, simultaneously: %t\n%s", tc.together, &out)
			}
			m.require(t, options{names: []string{"first", "rest"}, seed: "1"}, nil, "", "total 2 of 2 passed")
		})
	}
}

func TestReadSpare(t *testing.T) {
	t.Parallel()
	if s, err := readSpare(); err != nil || s.seconds <= 0 || s.memory == 0 {
		t.Errorf("got %+v and %v", s, err)
	}
}
