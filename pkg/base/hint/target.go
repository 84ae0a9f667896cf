package hint

import (
	"context"
	"slices"
	"strings"
)

// The names of the two programs in commands.
const (
	PluginName    = "kubectl etcd-restore"
	SnapshotXName = "etcdctl-snapshot-x"
)

// downloads is the page that shows how to install both programs.
const downloads = "https://github.com/etcd-restore/etcd-restore#install"

// Target is the running program, and the way in which the user reaches the hosts or the StatefulSet. Flags begin with
// a space.
type Target struct {
	Program    string // name of the running program; "" means PluginName
	Flags      string // of the plugin, including Connection
	Connection string // flags of kubectl
	Pods       bool   // it is a StatefulSet
	Node       string // that gives the advice to a workstation; "" on the machine of the user

	// These stay on the workstation.
	Keys string `json:"-"` // flags with the key files of an archive
	Line string `json:"-"` // the arguments that the user has typed, quoted

	Variables string `json:"-"` // the flags for the nodes as NAME=VALUE, each followed by a space
}

// Hints returns t, so that [Command.For] accepts it.
func (t Target) Hints() Target { return t }

// plugin returns the name under which the user calls the plugin.
func (t Target) plugin() string {
	if t.Program == "" || t.Program == SnapshotXName {
		return PluginName
	}
	return t.Program
}

// usesSnapshotX reports whether c is written as a command of etcdctl-snapshot-x.
func (t Target) usesSnapshotX(c Command) bool {
	return c.snapshotX != "" && (c.plugin == "" || t.Program == SnapshotXName)
}

// write returns the command line of c, with those flags of the target that its verb takes.
func (t Target) write(c Command) string {
	program, verb, cluster := t.plugin(), c.plugin, t.clusterFlags(c.plugin)
	if t.usesSnapshotX(c) {
		program, verb, cluster = SnapshotXName, c.snapshotX, ""
	}
	if c.via != nil {
		cluster = *c.via
	}
	lacksNodeFlags := cluster == "" || cluster == t.Connection
	if c.namesNode && lacksNodeFlags && !t.usesSnapshotX(c) { // it has to reach that node, and may not have --ssh
		program = t.Variables + program
		cluster = t.Connection
	}

	line := strings.TrimSpace(program+" "+verb) + c.words
	if slices.Contains(c.flags, "help") {
		return line
	}
	if readsArchives(verb) && !slices.Contains(c.flags, "archive-key") {
		line += t.Keys
	}
	return line + cluster
}

// clusterFlags returns the flags with which a verb of the plugin reaches the cluster.
func (t Target) clusterFlags(verb string) string {
	if strings.HasPrefix(verb, "node ") {
		return ""
	}
	switch verb {
	case "ls", "get", "diff", "log", "check-encryption", "version",
		"archive copy", "archive prune", "archive repair", "archive drill", "archive get-pki", "archive keygen":
		return ""
	case "undo":
		return t.Connection
	case "hosts", "cleanup", "fix-paths", "rebuild", "archive keep-pki": // they do not have --statefulset
		if t.Pods {
			return t.Connection
		}
	}
	return t.Flags
}

// readsArchives reports whether a verb of either program may need the key that reads an archive.
func readsArchives(verb string) bool {
	return slices.Contains([]string{
		"status", "ready", "recover", "plan", "restore", "rebuild", "verify", "ls", "get", "diff", "log", "undo", "check-encryption",
		"archive status", "archive copy", "archive prune", "archive repair", "archive drill", "archive get-pki",
	}, strings.TrimPrefix(verb, "node "))
}

// source returns a sentence on where to get the program of c, or "" if that is the running one.
func (t Target) source(c Command) string {
	switch {
	case t.Program == "", c.plugin+c.snapshotX == "":
		return ""
	case t.Program != SnapshotXName && t.usesSnapshotX(c):
		return "the separate program " + SnapshotXName + ", which this needs, is at " + downloads
	case t.Program == SnapshotXName && !t.usesSnapshotX(c):
		return "the separate kubectl plugin, which this needs, is at " + downloads
	}
	return ""
}

// Text returns an advice with commands for this target. If one of them needs the other program, a last line says
// where to get that.
func (t Target) Text(a Advice) string {
	source := ""
	text := a.Text(func(c Command) string {
		if s := t.source(c); s != "" {
			source = "\n# " + s
		}
		return c.For(t)
	})
	return text + source
}

// Hint returns the hint of an error with commands for this target.
func (t Target) Hint(err error) string { return t.Text(AdviceOf(err)) }

// Aim returns an error whose hint has commands for this target.
func (t Target) Aim(err error) error {
	if next := t.Hint(err); next != Of(err) {
		return New(err, "%s", next)
	}
	return err
}

type targetKey struct{}

// WithTarget returns a context with a target. It is a function, because the flags are not parsed yet.
func WithTarget(ctx context.Context, target func() Target) context.Context {
	return context.WithValue(ctx, targetKey{}, target)
}

// TargetOf returns the target in a context, or the zero value.
func TargetOf(ctx context.Context) Target {
	if target, is := ctx.Value(targetKey{}).(func() Target); is {
		return target()
	}
	return Target{}
}
