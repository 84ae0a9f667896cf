package etcdrestore

import (
	"context"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/pkg/transport/detached"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

// isAgent reports whether a transport has started this program, see pkg/transport. Users do not type
// this command, and it has no flags.
func isAgent(args []string) bool { return len(args) == 1 && args[0] == transport.AgentVerb }

// runAgent runs a command that another machine sends on standard input. It prints errors as JSON.
func runAgent(ctx context.Context, streams cli.Streams) int {
	opts := cli.NewOptions()
	ctx, args, stdin, err := transport.Accept(ctx, streams.In)
	if err != nil {
		return end(streams, opts, true, err)
	}
	streams.In = stdin
	return run(ctx, streams, opts, true, args)
}

// isLeft reports whether this process is a detached job, see pkg/transport/detached. Users do not type
// this command, and it has no flags.
func isLeft(args []string) bool { return len(args) > 3 && args[0] == detached.Verb }

// runLeft runs a detached job. Its output goes to the job's log.
func runLeft(ctx context.Context, streams cli.Streams, args []string) int {
	notify := os.Getenv(detached.NotifySocket)
	_ = os.Unsetenv(detached.NotifySocket)
	stay, err := detached.Enter(args[1], args[2], notify)
	if err != nil {
		return end(streams, cli.NewOptions(), false, err)
	}
	nothing, err := os.Open(os.DevNull)
	if err != nil {
		return end(streams, cli.NewOptions(), false, err)
	}
	stay.Begin(args[3:])
	code := run(ctx, cli.Streams{In: nothing, Out: stay.Log, ErrOut: stay.Log}, cli.NewOptions(), false, args[3:])
	stay.End("%s (exit code %d)", exitcode.Code(code).Meaning(), code)
	return code
}
