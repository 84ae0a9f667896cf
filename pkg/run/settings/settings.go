// Package settings defines the settings of a run. They get from the flags of a command for a whole control plane to the
// flags of a command on each node, and from there to the work on that node.
//
// A new setting needs a field in Settings, and its flags in Flags. Some structs with options have their own fields
// for settings: these have a tag with the name of the setting. All other settings are in their field More.
package settings

import (
	"context"
	"fmt"
	"reflect"
	"time"
)

// Settings contains the settings that the work on a node uses.
type Settings struct {
	Kubeconfigs []string      `setting:"kubeconfigs"`       // files with credentials for the node's API server; default: kubeadm's
	Grace       time.Duration `setting:"grace-period"`      // from SIGTERM to SIGKILL, for each container or service
	Timeout     time.Duration `setting:"timeout"`           // how long to wait for etcd, and for the API server
	Meet        time.Duration `setting:"meet-timeout"`      // how long to wait until the other nodes have stopped, too
	Straggler   time.Duration `setting:"straggler-timeout"` // how long to wait for the last members after the new cluster has a quorum
	Sync        time.Duration `setting:"sync-timeout"`      // how long to wait until etcd has copied all data of the cluster
	NoRollback  bool          `setting:"no-rollback"`       // do not roll back a run that fails

	// DefaultGrace equals Grace unless the user has chosen that. Only a default period is left out where it is useless.
	DefaultGrace time.Duration `setting:"default-grace-period"`
}

// Hold is the default of the flag --hold of run.
const Hold = 15 * time.Minute

// serveTimeout is the default of the flag --serve-timeout of a restore or a rejoin.
const serveTimeout = 3 * time.Minute

// TimeoutFor returns Timeout for a database of that many bytes, because etcd and the API server read all data before they serve.
// A limit below the default stays as it is.
func (s Settings) TimeoutFor(size int64) time.Duration {
	if s.Timeout < serveTimeout {
		return s.Timeout
	}
	return s.Timeout + time.Duration(size/(256<<20))*time.Minute
}

// Command is a set of commands.
type Command int

// The commands with settings.
const (
	Run    Command = 1 << iota
	Resume         // and rollback
	Rejoin
	NodeRun
	NodeResume
	NodeRollback
	NodeRejoin
	NodeRebuild
	NodeJoin
)

// Flag is a flag for a setting.
type Flag struct {
	On      Command
	Setting string
	Name    string
	Default any
	Usage   string
	Least   time.Duration // smallest valid value
}

// Flags returns the flags of a command for settings.
func Flags(c Command) (flags []Flag) {
	const ns, s, m = time.Nanosecond, time.Second, time.Minute
	const nodeWork = NodeRun | NodeResume | NodeRollback
	const grows = "; if it is 3m or more, 1m is added per 256 MiB of data"
	for _, f := range []Flag{
		{Run | Resume, "watch", "watch-timeout", 30 * m, "how long to watch the nodes, which continue by themselves", ns},

		{Run | Resume | NodeRejoin, "grace-period", "grace-period", 2 * s, "time from SIGTERM to SIGKILL, for each container or service", 0},
		{nodeWork, "grace-period", "grace-period", s, "time from SIGTERM to SIGKILL, for each container or service", 0},
		// These are hidden. They follow --grace-period, which resets them.
		{Run | Resume | NodeRejoin, "default-grace-period", "default-grace-period", 2 * s, "the grace period, unless the user has chosen it", 0},
		{nodeWork, "default-grace-period", "default-grace-period", s, "the grace period, unless the user has chosen it", 0},

		{Run | Resume, "timeout", "serve-timeout", serveTimeout, "how long to wait until etcd and an API server are ready" + grows, ns},
		{nodeWork | NodeRejoin, "timeout", "serve-timeout", serveTimeout, "how long to wait until etcd and the API server are ready" + grows, ns},
		{NodeRebuild | NodeJoin, "timeout", "serve-timeout", 4 * m, "how long to wait until the API server is ready", ns}, // machines may be slow

		{Run | Resume, "meet-timeout", "meet-timeout", 2 * m, "how long the nodes wait for each other while everything is stopped", ns},
		{nodeWork, "meet-timeout", "meet-timeout", 15 * m, "how long to wait for the plan's other nodes to stop", ns},

		{Run | Resume, "straggler-timeout", "straggler-timeout", m, "how long to wait for a node that does not answer after all others are finished", ns},
		{nodeWork, "straggler-timeout", "straggler-timeout", m, "how long to wait for the last members after the new cluster has a quorum", 0},

		{Rejoin | NodeRejoin, "sync-timeout", "sync-timeout", 30 * m, "how long to wait until etcd has copied all data", ns},
		{NodeResume, "sync-timeout", "sync-timeout", 30 * m, "how long a rejoin waits until etcd has copied all data", ns},

		{Run, "hold", "hold", Hold, "how long a prepared node waits for the start of the restore before it rolls back", m},
		{NodeRun, "hold", "hold", 0 * s, "how long to wait for node tell after the preparation, before rolling back", 0},

		{Run, "no-rollback", "no-rollback", false, "do not roll back a failed node", 0},
		{NodeRun | NodeRebuild, "no-rollback", "no-rollback", false, "do not roll back after a failure", 0},
	} {
		if f.On&c != 0 {
			flags = append(flags, f)
		}
	}
	return flags
}

// variables returns the fields of a struct with settings, by the name of the setting. They can be in embedded structs, in
// fields with the tag "*", and in fields of type Settings. The outermost field is used.
func variables(of any) map[string]reflect.Value {
	found := map[string]reflect.Value{}
	if of == nil {
		return found
	}

	for level := []reflect.Value{reflect.ValueOf(of)}; len(level) > 0; {
		var below []reflect.Value
		for _, in := range level {
			for field, value := range reflect.Indirect(in).Fields() {
				name := field.Tag.Get("setting")
				inner := name == "*" || field.Anonymous || field.Type == reflect.TypeFor[Settings]()
				if inner && reflect.Indirect(value).Kind() == reflect.Struct {
					below = append(below, value)
				} else if name != "" && !found[name].IsValid() {
					found[name] = value
				}
			}
		}
		level = below
	}
	return found
}

// With returns to with the settings in from, except for those that are zero.
func With[Options any](to Options, from any) Options {
	values := variables(from)
	for name, v := range variables(&to) {
		if value, is := values[name]; is && !value.IsZero() {
			v.Set(value)
		}
	}
	return to
}

// FlagSet is implemented by pflag.FlagSet.
type FlagSet interface {
	BoolVar(p *bool, name string, value bool, usage string)
	DurationVar(p *time.Duration, name string, value time.Duration, usage string)
}

// AddFlags adds the flags of a command to fs. They set the fields of options.
func AddFlags(fs FlagSet, c Command, options any) {
	to := variables(options)
	for _, f := range Flags(c) {
		switch p := to[f.Setting].Addr().Interface().(type) {
		case *bool:
			fs.BoolVar(p, f.Name, f.Default.(bool), f.Usage)
		case *time.Duration:
			fs.DurationVar(p, f.Name, f.Default.(time.Duration), f.Usage)
		default:
			panic(fmt.Sprintf("--%s: a flag cannot have the type %T", f.Name, p))
		}
	}
}

// Validate reports invalid values of a command's flags.
func Validate(c Command, options any) error {
	values := variables(options)
	for _, f := range Flags(c) {
		d, is := values[f.Setting].Interface().(time.Duration)
		switch {
		case !is || d >= f.Least:
		case f.Least == 0:
			return fmt.Errorf("--%s must not be negative, and is %s", f.Name, d)
		case f.Least == time.Nanosecond:
			return fmt.Errorf("--%s must be positive, not %s", f.Name, d)
		default:
			return fmt.Errorf("--%s must be at least %s, not %s", f.Name, f.Least, d)
		}
	}
	return nil
}

// Arguments returns the flags with which a command gets the settings in options. Settings that are zero are omitted, so
// that the command uses its default.
func Arguments(c Command, options any) (args []string) {
	values := variables(options)
	for _, f := range Flags(c) {
		if v, is := values[f.Setting]; is && !v.IsZero() {
			args = append(args, fmt.Sprintf("--%s=%v", f.Name, v))
		}
	}
	return args
}

// TraceKey is the key of a func(Settings) error in the context of a test. Before the first step of a run on this node,
// the function is called with the run's settings. Its error prevents all steps.
type TraceKey struct{}

// Traced calls the function of TraceKey, if there is one.
func (s Settings) Traced(ctx context.Context) error {
	if f, is := ctx.Value(TraceKey{}).(func(Settings) error); is {
		return f(s)
	}
	return nil
}
