package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// rebuilt returns the complete run of a rebuild, and a function that returns the calls of kubeadm. The kubeadm in PATH
// records them, and then runs script.
func rebuilt(t *testing.T, script string) (run *journal.Run, calls func() string) {
	t.Helper()
	dir := t.TempDir()
	kit.Must(t, os.WriteFile(filepath.Join(dir, "kubeadm"), []byte("#!/bin/sh\necho \"$*\" >>\"$0.calls\"\n"+script), 0o700))
	t.Setenv("PATH", dir)
	plan := noderebuild.Plan{
		APIVersion: noderebuild.APIVersion, Kind: noderebuild.Kind, ID: "20261126T120000Z-4f2a",
		Member: "cp1", ClusterID: "c1", DataDir: "/var/lib/etcd", Snapshot: "/root/snapshot.db",
	}
	text, err := plan.Encode()
	kit.Must(t, err)
	folder, err := journal.Open(filepath.Join(dir, "runs"), journal.Options{})
	kit.Must(t, err)
	t.Cleanup(folder.Close)
	run, err = folder.Create(text)
	kit.Must(t, err)
	t.Cleanup(run.Close)
	kit.Must(t, run.Commit(), run.Finish(journal.Complete))
	return run, func() string {
		text, _ := os.ReadFile(filepath.Join(dir, "kubeadm.calls")) // missing if there was no call
		return strings.TrimSpace(string(text))
	}
}

// TestReportChangesNothing checks that the report of a rebuild uploads no certificates and creates no token.
func TestReportChangesNothing(t *testing.T) {
	run, calls := rebuilt(t, "")
	if words := reportOf(run).Words(); !strings.Contains(words, "kubeadm token create") || calls() != "" {
		t.Errorf("kubeadm was called with %q\n%s", calls(), words)
	}
}

// TestJoinCommand checks that the end of a rebuild creates the command, unless it was interrupted, and reports why that
// has failed.
func TestJoinCommand(t *testing.T) {
	works := "if [ $1 = init ]; then echo " + strings.Repeat("0f", 32) + "; else echo kubeadm join here; fi"
	for name, tc := range map[string]struct {
		script      string
		interrupted bool
		want        string
	}{
		"created":     {works, false, "kubeadm join here"},
		"failed":      {"echo refused >&2; exit 1", false, "refused"},
		"interrupted": {works, true, "kubeadm token create"},
	} {
		t.Run(name, func(t *testing.T) {
			run, calls := rebuilt(t, tc.script)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var out strings.Builder
			o := NewNodeOptions(cli.Streams{Out: &out, ErrOut: &out}, cli.NewOptions())
			kit.Must(t, o.work(ctx, settings.Settings{}, func(noderun.Options) (*journal.Run, error) {
				if tc.interrupted {
					cancel()
				}
				return run, nil
			}))
			if !strings.Contains(out.String(), tc.want) || (calls() == "") != tc.interrupted {
				t.Errorf("kubeadm was called with %q\n%s", calls(), &out)
			}
		})
	}
}
