package etcdrestore

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/rejoin"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/save"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestUnknownNames checks that all procedures agree about a node or a run that does not exist.
func TestUnknownNames(t *testing.T) {
	t.Parallel()
	f := fleettest.New(&fleettest.Node{Host: "cp1", Answer: func(args []string) (any, error) {
		if args[1] == "runs" {
			return nodeapi.RunList{}, nil
		}
		return fleettest.Facts("cp1", "a1"), nil
	}})
	ctx, input := t.Context(), topologytest.Input("cp1")
	plane, err := topology.New(input, topology.Choice{})
	kit.Must(t, err)
	errorOf := func(_ any, err error) error { return err }
	for want, errs := range map[reason.Code][]error{
		reason.NoSuchNode: {
			errorOf(topology.New(input, topology.Choice{Exclude: []string{"nosuch"}})),
			errorOf(rejoin.NewPlan(ctx, f, rejoin.Request{Node: "nosuch"})),
			errorOf(save.NewPlan(f, plane, save.Request{From: "nosuch"})),
		},
		reason.NoSuchRun: {
			errorOf(f.Rounds("nosuch").Facts(ctx, nil)),
			errorOf(f.LastRestore(ctx)),
			errorOf(clusterrestore.NewOldDataPlan(ctx, f, "nosuch", nil)),
		},
		reason.NoConnection: {errorOf(rejoin.NewPlan(ctx, f, rejoin.Request{Node: "cp2"}))}, // a member
	} {
		for _, err := range errs {
			code := exitcode.Of(err, exitTable())
			if reason.Of(err) != want || (code == exitcode.BadUsage) == (want == reason.NoConnection) {
				t.Errorf("%v: exit code %d and reason %s, want %s", err, code, reason.Of(err), want)
			}
		}
	}
}

// TestUnusableSSHConfig checks that a mistake on this machine is not reported as a state of the nodes.
func TestUnusableSSHConfig(t *testing.T) {
	t.Parallel()
	need.Linux(t) // elsewhere, this program cannot be copied to a node
	need.Program(t, "ssh")
	dir := t.TempDir()
	kit.Must(t, os.WriteFile(filepath.Join(dir, "invalid"), []byte("Hots cp1\n"), 0o600))
	for _, file := range []string{"missing", "invalid"} {
		for _, verb := range []string{"status", "ready", "check", "prune"} {
			var stderr bytes.Buffer
			code := Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: &stderr}, []string{
				verb, "-o", "json", "--kubeconfig", os.DevNull,
				"--ssh", "ssh://127.0.0.1:1", "--ssh-config", filepath.Join(dir, file),
			})
			if code != 2 || !strings.Contains(stderr.String(), fmt.Sprintf(`"reason":%q`, reason.SSHConfig)) {
				t.Errorf("%s, %s: exit code %d: %s", verb, file, code, &stderr)
			}
		}
	}
}
