package noderun

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// newRun returns a run without any steps.
func newRun(t *testing.T) *journal.Run {
	t.Helper()
	folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{})
	kit.Must(t, err)
	t.Cleanup(folder.Close)
	run, err := folder.Create([]byte("{}"))
	kit.Must(t, err)
	t.Cleanup(run.Close)
	return run
}

// The hint depends on the state of the run.
func TestExplain(t *testing.T) {
	t.Parallel()
	step := func(run *journal.Run) { kit.Must(t, errors.Join(run.Intent("a/b"), run.Done("a/b"))) }
	for name, tc := range map[string]struct {
		err   error
		state func(*journal.Run)
		want  []string
		not   string
	}{
		"before the commit point":         {workflow.ErrStuck, step, []string{"node resume", "node rollback"}, "--to-old-data"},
		"during the rollback":             {workflow.ErrStuck, func(r *journal.Run) { step(r); kit.Must(t, r.Undoing("a/b")) }, []string{"node rollback"}, "node resume"},
		"committed":                       {workflow.ErrStuck, func(r *journal.Run) { step(r); kit.Must(t, r.Commit()) }, []string{"node resume", "--to-old-data"}, ""},
		"committed on other nodes":        {errors.Join(workflow.ErrStuck, workflow.ErrCommitted), func(r *journal.Run) { step(r); kit.Must(t, r.Commit()) }, []string{"node resume"}, ""},
		"rollback after the commit point": {workflow.ErrCommitted, func(r *journal.Run) { step(r); kit.Must(t, r.Commit()) }, []string{"node resume", "--to-old-data"}, ""},
		"rollback of a complete run":      {workflow.ErrCommitted, func(r *journal.Run) { step(r); kit.Must(t, errors.Join(r.Commit(), r.Finish(journal.Complete))) }, []string{"--to-old-data"}, "node resume"},
		"no error":                        {nil, step, nil, ""},
		"rolled back":                     {workflow.ErrRolledBack, step, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run := newRun(t)
			m := &Machine{Run: run, Committed: "the new data is being served", WayBack: new(hint.OnNode("rollback", run.Name).Switch("to-old-data"))}
			tc.state(m.Run)
			err := m.explain(tc.err)
			if (hint.Of(err) != "") != (tc.want != nil) || !errors.Is(err, tc.err) {
				t.Fatalf("got %v", err)
			}
			for _, word := range tc.want {
				if h := hint.Of(err); !strings.Contains(h, word) || !strings.Contains(h, m.Run.Name) || tc.not != "" && strings.Contains(h, tc.not) {
					t.Errorf("got %q", h)
				}
			}
		})
	}
}
