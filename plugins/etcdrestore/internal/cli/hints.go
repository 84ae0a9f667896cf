package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Hints returns the target for the commands in hints.
func (o *Options) Hints() hint.Target {
	if cluster := cmp.Or(o.connected, o.validated); cluster != nil {
		return cluster.Hints()
	}
	return hint.Target{Program: o.Program, Flags: o.Connection(), Connection: o.Connection(), Keys: o.keys()}
}

// Hints returns the target for the commands in hints, with the flags for the same nodes.
func (o *ClusterOptions) Hints() hint.Target {
	t := hint.Target{Program: o.Program, Flags: o.Way(), Connection: o.Connection(), Keys: o.keys(), Pods: o.StatefulSet.Target != ""}
	for _, flag := range o.NodeFlags() {
		if flag.From == "" {
			t.Variables += variable(flag.Name) + "=" + output.Quote(strings.Join(flag.Values, ",")) + " "
		}
	}
	return t
}

// Logins returns the values of --ssh for other hosts. The user in the first --ssh is the guess for them, or else root.
func (o *ClusterOptions) Logins(hosts ...string) (logins []string) {
	prefix := "root@"
	if len(o.SSH) > 0 {
		prefix = ""
		if user, _, found := strings.Cut(strings.TrimPrefix(o.SSH[0], "ssh://"), "@"); found {
			prefix = user + "@"
		}
	}

	for _, host := range hosts {
		logins = append(logins, prefix+host)
	}
	return logins
}

// EtcdLogins returns the values of --ssh that a restore needs if the survey has not reached the hosts of an external etcd.
func (o *ClusterOptions) EtcdLogins(plane *topology.ControlPlane) []string {
	if plane.Verdict.State != topology.StateExternal {
		return nil
	}
	ask, _ := decision.Find[decision.Ask](plane.Decision().Steps)
	return o.Logins(ask.Hosts...)
}

// Unconnected returns the target for a command that takes no flags from this one.
func Unconnected() hint.Target { return hint.Target{Program: ProgramName()} }

// Command returns a command of this program with the flags for the same nodes. Its words are quoted already. It is
// only for clusterrestore.Options. Elsewhere, use [hint.Plugin].
func (o *ClusterOptions) Command(words string) string { return hint.Plugin("").Shell(words).For(o) }

// keys returns the flags with the key files that the user has typed. The commands that write to an archive have a key
// that cannot read it.
func (o *Options) keys() string {
	access := o.Archives
	if o.typed != nil && slices.Contains([]string{"install", "keep-pki"}, o.typed.Name()) {
		access.KeyFile = ""
	}
	return archivecmd.KeyFlags(&access)
}

// Kubectl returns a command of kubectl for the same API server and user.
func (o *Options) Kubectl(args string) string { return hint.Kubectl("%s", args).For(o) }

// OnWorkstation returns the context for a command line that the user has typed. It has the target for hints, and shows
// outages of the link.
func OnWorkstation(ctx context.Context, opts *Options, args []string) context.Context {
	ctx = transport.WithSharedOutage(ctx, func(err error) {
		if opts.connected != nil {
			opts.connected.Note(strings.TrimSuffix(output.Clean(err.Error()), ".") + "; trying again")
		}
	})
	return hint.WithTarget(ctx, func() hint.Target {
		t := opts.Hints()
		for _, arg := range args {
			t.Line += " " + output.Quote(arg)
		}
		return t
	})
}

// ForUser returns the error of a command with a hint that works for the target in ctx.
func ForUser(ctx context.Context, opts *Options, err error) error {
	var outermost interface{ Hint() string }
	hasHint := errors.As(err, &outermost)
	_, ofNode := outermost.(*transport.ExitError)
	if opts.connected != nil && reason.Of(err) == reason.NoSuchRun && (ofNode || !hasHint) {
		err = hint.New(err, "list the finished restores and rejoins, which removes nothing: %s; or show an unfinished one: %s",
			hint.Plugin("prune").Switch("all"), hint.Plugin("status"))
	}
	return hint.TargetOf(ctx).Aim(err)
}
