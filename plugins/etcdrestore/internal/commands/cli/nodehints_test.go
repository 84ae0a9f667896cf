package cli

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/internal/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// TestHintsOfNodes checks that no hint of a node lets the user run a command below "node" on the workstation.
func TestHintsOfNodes(t *testing.T) {
	t.Parallel()
	opts := NewOptions()
	opts.Program, opts.connected = "k", &ClusterOptions{Options: opts, SSH: []string{"cp1"}}
	for _, program := range []string{Plugin, "kubectl-etcd_restore"} {
		for hint, want := range map[string]string{
			"see: P node status":                     "see: k status --ssh cp1",
			"see: P node runs r":                     "see: k status --ssh cp1",
			"P node resume r; or: P node rollback r": "k resume --ssh cp1; or: k rollback --ssh cp1",
			"P node rollback r --abandon":            "P node rollback r --abandon  # on cp1",
			"add --tail include":                     "add --tail include",
		} {
			hint, want = strings.ReplaceAll(hint, "P", program), strings.ReplaceAll(want, "P", program)
			err := ForWorkstation(opts, &transport.ExitError{Node: "cp1", Message: hint + "\nmore", Next: hint})
			text := "cp1: " + strings.Replace(want, "on cp1", "on that node", 1) + "\nmore"
			if output.HintOf(err) != want || err.Error() != text {
				t.Errorf("got %q with the hint %q, want %q", err, output.HintOf(err), want)
			}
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
		if got := output.HintOf(ForWorkstation(opts, err)); !strings.Contains(got, want) {
			t.Errorf("%v: got the hint %q, want %q", err, got, want)
		}
	}
}
