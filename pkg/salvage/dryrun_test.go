package salvage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestDryRun checks that a dry run has the refusals of Run, and writes nothing.
func TestDryRun(t *testing.T) {
	t.Parallel()
	dir := three(1, puts(2, 4, 9, 9)...).make(t)
	out := t.TempDir()
	file := filepath.Join(out, "s.db")
	for want, cfg := range map[error]Config{
		nil:               {Output: file, Tail: TailInclude},
		ErrNoMajority:     {Output: file},
		durable.ErrTarget: {Output: filepath.Join(out, "none", "s.db"), Tail: TailInclude},
	} {
		cfg.Sources = sources(dir)
		if _, err := DryRun(t.Context(), cfg); !errors.Is(err, want) {
			t.Errorf("got error %v, want %v", err, want)
		}
		left(t, out)
	}
}

// TestSourceShrinks checks that no part with Secrets stays if the source becomes unreadable during the rebuild.
func TestSourceShrinks(t *testing.T) {
	t.Parallel()
	c := three(1, puts(2, 4, 9, 9)...)
	c.keys = []string{"a", "b"}
	_, source := salvaged(t, Config{Sources: sources(c.make(t)), Tail: TailInclude})
	out := t.TempDir()

	progress := &steps{at: "rebuilding", seen: map[string]bool{}, cancel: func() { kit.Must(t, os.Truncate(source, 0)) }}
	cfg := Config{Sources: sources(source), Output: filepath.Join(out, "s.db"), AllowDataLoss: true, Progress: progress}
	if _, err := Run(t.Context(), cfg); err == nil || !progress.seen[progress.at] {
		t.Errorf("got error %v after the steps %v", err, progress.seen)
	}
	left(t, out)
}
