//go:build integration

package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestSnapshotsStayOutOfWorkTree checks where save and a compaction put a snapshot whose path the user has not named.
func TestSnapshotsStayOutOfWorkTree(t *testing.T) {
	p := withKubelets(t)
	t.Setenv("HOME", t.TempDir())
	t.Chdir(t.TempDir())
	kit.Must(t, os.Mkdir(".git", 0o700))
	private, err := secretpath.Snapshots.Path()
	kit.Must(t, err)
	revision := fill(t, p)
	requirePrivate := func(file string) {
		t.Helper()
		here, err := filepath.Glob("*.db*")
		saved := fleet.ReadSnapshots(t.Context(), file)[0]
		if err != nil || len(here) > 0 || filepath.Dir(file) != private || saved.Revision != revision {
			t.Fatalf("%s has %+v, and the work tree has %q: %v", file, saved, here, err)
		}
	}

	o, _ := saver(t, "")
	o.File = ""
	kit.Must(t, o.save(t.Context(), cli.Fleet(&o.ClusterOptions, p.All())))
	requirePrivate(o.File)
	kit.Must(t, os.Remove(o.File))

	r := newRecovering(t, "")
	r.fleet = cli.Fleet(&r.ClusterOptions, p.All())
	r.Yes = true

	r.DryRun = true
	if err := r.runOn(t, p.Survey(t)); !errors.Is(err, remedy.ErrNotAccepted) {
		t.Errorf("a dry run with --yes, and without --accept: %v", err)
	}

	r.DryRun = false
	r.report = recoveryReport{}

	chosen := remedy.Choose(p.Survey(t), false)
	_, err = r.Run(t.Context(), chosen, func() error { return nil })
	kit.Must(t, err)
	r.report.Remedies = []*screen{r.screenOf(chosen)}
	file := r.report.Remedies[0].Snapshot
	requirePrivate(file)
	if text := r.report.Words(); !strings.Contains(text, file) {
		t.Errorf("the result does not name %s:\n%s", file, text)
	}
}
