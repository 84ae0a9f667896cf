package cluster

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/secret"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestHooks checks the environment of a hook, and that its failure is reported.
func TestHooks(t *testing.T) {
	t.Parallel()
	hooks, err := parseHooks([]string{
		`before-stop=echo "$ETCD_RESTORE_RUN $ETCD_RESTORE_PHASE $ETCD_RESTORE_NODES"`,
		"after-stage=exit 3", "after-verify=exit 3",
	})
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	var warning error
	h := &hookRunner{
		hooks: hooks, run: "20260102T030405Z-4f2a", nodes: []string{"cp1", "cp2"}, out: &out,
		announce: func(string) {}, warn: func(err error) { warning = err },
	}
	kit.Must(t, h.result(nil))
	for when, want := range map[string]error{"before-stop": nil, "after-stop": nil, "after-stage": clusterrestore.ErrHook, "after-verify": nil} {
		if err := h.Fire(t.Context(), when); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", when, err, want)
		}
	}
	if !errors.Is(warning, clusterrestore.ErrHook) {
		t.Errorf("the warning is %v", warning)
	}
	if err := h.result(nil); !errors.Is(err, clusterrestore.ErrLateHook) {
		t.Errorf("a complete restore returns %v", err)
	}
	if got, want := out.String(), "20260102T030405Z-4f2a before-stop cp1,cp2\n"; got != want {
		t.Errorf("it printed %q, want %q", got, want)
	}
}

// TestHookWithClosedOutput checks that a hook succeeds if no process reads its messages.
func TestHookWithClosedOutput(t *testing.T) {
	t.Parallel()
	reader, closed := io.Pipe()
	kit.Must(t, reader.Close())
	_, streams := secret.Guard(cli.Streams{Out: closed, ErrOut: closed})

	h := &hookRunner{out: streams.ErrOut}
	kit.Must(t, h.do(t.Context(), hook{"before-stop", "echo message"}))
}

// TestHooksRefused checks that a hook for an unknown phase is a usage error.
func TestHooksRefused(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"before-stop", "before-stop=", "stop=true", "before-lunch=true"} {
		if _, err := parseHooks([]string{value}); err == nil || !strings.Contains(err.Error(), "--hook") {
			t.Errorf("%q: %v", value, err)
		}
	}
}

// stubborn is a node whose helper pod cannot be deleted.
type stubborn struct{ fleettest.Node }

func (*stubborn) Close() error { return transport.ErrConnection }

// TestLeftHelperIsSaid checks that leftovers after Ctrl-C are reported, with the command that removes
// them.
func TestLeftHelperIsSaid(t *testing.T) {
	t.Parallel()
	for node, want := range map[transport.Node]string{&fleettest.Node{}: "", &stubborn{}: "when an API server answers and no restore is running: kubectl etcd-restore cleanup\n"} {
		var out bytes.Buffer
		o := &cli.ClusterOptions{Options: cli.NewOptions(), Streams: cli.Streams{ErrOut: &out}}
		o.Program = "kubectl etcd-restore"
		o.Disconnect(&fleet.Nodes{All: []transport.Node{node}})
		if !strings.HasSuffix(out.String(), want) || want == "" && out.Len() > 0 {
			t.Errorf("it says %q", out.String())
		}
	}
}
