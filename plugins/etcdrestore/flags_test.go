package etcdrestore_test

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// TestOldFlags checks that the released name of a flag sets the same value as its new name, and is not in the help.
func TestOldFlags(t *testing.T) {
	t.Parallel()
	for line, name := range map[string]string{
		"run f --timeout=-1s":      "--watch-timeout",
		"node run f --timeout=-1s": "--serve-timeout",
		"status --timeout=-1s":     "--node-timeout",
		"node save f --from=x":     "--source",
	} {
		args := strings.Fields(line)
		if got := run(t, args...); got.code != 2 || !strings.Contains(got.err, name+" must be") {
			t.Errorf("%s: %+v, want an error about %s", line, got, name)
		}
		old, _, _ := strings.Cut(args[len(args)-1], "=")
		if help := run(t, append(args, "--help")...).out; strings.Contains(help, old+" ") || !strings.Contains(help, name+" ") {
			t.Errorf("the help has %s, or lacks %s:\n%s", old, name, help)
		}
	}
}

// TestOldFlagsWithoutRoot checks that the old names also work in programs that use the released constructors.
func TestOldFlagsWithoutRoot(t *testing.T) {
	t.Parallel()
	streams, opts := etcdrestore.Streams{}, cli.NewOptions()
	n := &etcdrestore.NodeOptions{Options: opts}
	for old, commands := range map[string][]*cobra.Command{
		"from": {etcdrestore.NewCmdSave(streams, opts), etcdrestore.NewCmdNodeSave(n)},
		"timeout": {
			etcdrestore.NewCmdStatus(streams, opts), etcdrestore.NewCmdSave(streams, opts), etcdrestore.NewCmdRun(streams, opts),
			etcdrestore.NewCmdResume(streams, opts), etcdrestore.NewCmdRollback(streams, opts), etcdrestore.NewCmdNodeRun(n),
			etcdrestore.NewCmdNodeResume(n), etcdrestore.NewCmdNodeRollback(n), etcdrestore.NewCmdNodeRejoin(n),
		},
	} {
		for _, cmd := range commands {
			if cmd.Flags().Lookup(old) == nil {
				t.Errorf("%s has no flag --%s", cmd.Use, old)
			}
		}
	}
}
