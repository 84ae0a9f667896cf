package etcdrestore

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/ssh"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

// isAgent reports whether a transport has started this program, see pkg/link/transport. Users do not type
// this command, and it has no flags.
func isAgent(args []string) bool { return len(args) == 1 && args[0] == transport.AgentVerb }

// isEncryptedAgent is isAgent for a transport that uses sudo.
func isEncryptedAgent(args []string) bool { return len(args) == 1 && args[0] == ssh.EncryptedVerb }

// runEncryptedAgent is runAgent with an encrypted standard input and output.
func runEncryptedAgent(ctx context.Context, streams cli.Streams) int {
	return ssh.ServeEncrypted(streams.In, streams.Out, func(in io.Reader, out io.Writer) int {
		return runAgent(ctx, cli.Streams{In: in, Out: out, ErrOut: streams.ErrOut})
	})
}

// runAgent runs a command that another machine sends on standard input. It prints errors as JSON.
func runAgent(ctx context.Context, streams cli.Streams) int {
	opts := cli.NewOptions()
	extendPath()
	ctx, args, stdin, err := transport.Accept(ctx, streams.In)
	if err != nil {
		return end(streams, opts, true, err)
	}
	streams.In = stdin

	request := transport.OnceOf(ctx)
	if request.ID == "" || transport.MakeFolder(logsOf(args)) != nil {
		return run(ctx, streams, opts, true, args)
	}

	answer, err := request.Do(ctx, logsOf(args), func() transport.OnceAnswer {
		var out, errOut bytes.Buffer // a write to a dropped link would fail
		code := run(ctx, cli.Streams{In: stdin, Out: &out, ErrOut: &errOut}, opts, true, args)
		return transport.OnceAnswer{Code: code, Stdout: out.Bytes(), Stderr: errOut.Bytes()}
	})
	if err != nil {
		return end(streams, opts, true, err)
	}

	// These writes only fail if the link has dropped.
	_, _ = streams.Out.Write(answer.Stdout)
	_, _ = streams.ErrOut.Write(answer.Stderr)
	return answer.Code
}

// logsOf returns the directory with the logs for a command below "node".
func logsOf(args []string) string {
	if at := slices.Index(args, "--state-dir"); at >= 0 && at+1 < len(args) {
		return filepath.Join(args[at+1], filepath.Base(transport.Logs))
	}
	return transport.Logs
}

// isLeft reports whether this process is a detached job, see pkg/link/agent. Users do not type
// this command, and it has no flags.
func isLeft(args []string) bool { return len(args) > 3 && args[0] == agent.JobVerb }

// runLeft runs a detached job. Its output goes to the job's log.
func runLeft(ctx context.Context, streams cli.Streams, args []string) int {
	task.IgnoreHangup()
	notify := os.Getenv(agent.NotifySocket)
	_ = os.Unsetenv(agent.NotifySocket)
	stay, err := agent.EnterJob(args[1], args[2], notify)
	if err != nil {
		return end(streams, cli.NewOptions(), false, err)
	}

	nothing, err := os.Open(os.DevNull)
	if err != nil {
		return end(streams, cli.NewOptions(), false, err)
	}

	opts := cli.NewOptions()
	extendPath()
	stay.Begin(args[3:])
	code := run(ctx, cli.Streams{In: nothing, Out: stay.Log, ErrOut: stay.Log}, opts, false, args[3:])
	stay.End("%s (exit code %d)", exitcode.Code(code).Meaning(), code)
	return code
}
