package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestHintsOfNodes checks that no hint of a node lets the user run a command below "node" on the workstation.
func TestHintsOfNodes(t *testing.T) {
	t.Parallel()
	target := hint.Target{Program: "k", Flags: " --ssh cp1", Connection: " --context c", Node: "cp1"}
	in := transport.NewInput(transport.Command{Args: []string{"node"}, Hints: target})
	defer in.Close()
	ctx, _, _, err := transport.Accept(t.Context(), in)
	kit.Must(t, err)
	for want, command := range map[string]hint.Command{
		"k status --ssh cp1":           hint.OnNode("runs", "r"),
		"k resume --ssh cp1":           hint.OnNode("resume", "r"),
		"k check --ssh cp1":            hint.Plugin("check"),
		"kubectl --context c get pods": hint.Kubectl("get pods"),
		"k node rollback r --abandon  # on cp1, with a copy of this program": hint.OnNode("rollback", "r").Switch("abandon"),
	} {
		inner := hint.New(errors.New("failed"), "%s: %s", "kubectl is 100% text", command)
		got := hint.Of(ForUser(ctx, NewOptions(), hint.New(inner, "first, %s", hint.AdviceOf(inner))))
		if got != "first, kubectl is 100% text: "+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestHintForUnknownRun checks that only a hint of the workstation stays if a run is unknown.
func TestHintForUnknownRun(t *testing.T) {
	t.Parallel()
	opts := NewOptions()
	opts.connected = &ClusterOptions{Options: opts, SSH: []string{"cp1"}}
	ofNode := reason.With(&transport.ExitError{Node: "cp1", Next: "list them"}, reason.NoSuchRun)
	for err, want := range map[error]string{
		reason.New(reason.NoSuchRun, "without a hint"): "prune --all --ssh cp1",
		ofNode:                               "prune --all --ssh cp1",
		output.WithHint(ofNode, "resume it"): "resume it",
	} {
		if got := output.HintOf(ForUser(hint.WithTarget(t.Context(), opts.Hints), opts, err)); !strings.Contains(got, want) {
			t.Errorf("%v: got the hint %q, want %q", err, got, want)
		}
	}
}
