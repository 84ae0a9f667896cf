package object

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// saveLive saves the history of the live etcd if the argument is "live" instead of a snapshot. The next
// compaction, which is at most minutes away, would remove that history. The file stays even if the
// selection finds nothing in it, because the selection may be wrong.
func (o *UndoOptions) saveLive(ctx context.Context) error {
	if !undosource.IsLive(o.Snapshot) {
		return nil
	}
	if _, err := o.config(); err != nil {
		return err
	}

	file, err := o.save(ctx, o.Nodes)
	if err != nil {
		return fmt.Errorf("save the history of etcd: %w", err)
	}

	o.Snapshot = file
	o.live = true
	o.noteSaved(file)
	return nil
}

// noteSaved prints that a file with etcd's history stays.
func (o *UndoOptions) noteSaved(file string) {
	o.Nodes.Say("saved %s: it contains the history, which etcd will soon compact, and the cluster's Secrets. It stays for an hour to a day, or until cleanup", file)
}

// liveCommand returns this command line with "live" as its source.
func (o *UndoOptions) liveCommand() string {
	live := *o
	live.Snapshot = undosource.Live
	return live.command(0)
}

// withHistory adds to the hint of a failed selection why the file of "live" stays.
func (o *UndoOptions) withHistory(err error) error {
	if !o.live || errors.Is(err, context.Canceled) {
		return err
	}
	return withAdvice(err, hint.Advise("the saved history stays, because etcd soon compacts its own. To select other objects from it, give it instead of live: %s", output.Quote(o.Snapshot)))
}

// withAdvice adds a line to the hint of an error.
func withAdvice(err error, next hint.Advice) error {
	if hint.Of(err) == "" {
		return hint.New(err, "%s", next)
	}
	return hint.New(err, "%s\n%s", hint.AdviceOf(err), next)
}

// checkSource returns an error with the right command if the user has left out "live", or has misspelled it.
func (o *UndoOptions) checkSource() error {
	if o.Snapshot == "" {
		return o.errNoSource(errors.New("SNAPSHOT is missing"), nil)
	}
	if undosource.IsLive(o.Snapshot) || mayBeSnapshot(o.Snapshot) {
		return nil
	}

	selection := append([]string{o.Snapshot}, o.Chosen...)
	switch {
	case command.Nearest(strings.ToLower(o.Snapshot), []string{undosource.Live}) != "" && !isKnownResource(o.Snapshot):
		selection = o.Chosen
	case !isSelection(o.Snapshot, o.Chosen):
		return nil
	}
	return o.errNoSource(fmt.Errorf("%q is neither a snapshot file nor the word live", o.Snapshot), selection)
}

// errNoSource adds the command with "live" and a selection to the error for a missing source.
func (o *UndoOptions) errNoSource(err error, selection []string) error {
	live := *o
	live.Snapshot = undosource.Live
	live.Chosen = nil
	for _, arg := range selection {
		if mayBeSnapshot(arg) && !isKnownResource(arg) { // the user has only swapped the arguments
			live.Snapshot = arg
		} else if arg != undosource.Live {
			live.Chosen = append(live.Chosen, arg)
		}
	}
	live.Chosen = withSlashes(live.Chosen)
	if len(live.Chosen) == 0 && o.namespace() == "" && o.Selector == "" {
		live.Chosen = []string{"namespaces/NAME"}
	}

	text := "for a mistake in the last five minutes, use etcd's history"
	if live.Snapshot != undosource.Live {
		text = "the snapshot comes first"
	}
	return exitcode.Usage(output.WithHint(err, "%s: %s", text, live.typedCommand()))
}

// typedCommand is like command, with the flags that only affect this attempt.
func (o *UndoOptions) typedCommand() string {
	flags := hint.Command{}.When(o.AllNamespaces, "A").When(o.Yes, "yes")
	if o.Format != cli.Text {
		flags = flags.Flag("o", string(o.Format))
	}
	return o.command(o.Revision) + flags.Words()
}

// mayBeSnapshot reports whether an argument names a file, or a data directory. A directory with manifests may have
// the name of a resource, such as deploy/web.
func mayBeSnapshot(arg string) bool {
	info, err := os.Stat(arg)
	if err != nil {
		return false
	}
	_, err = os.Stat(filepath.Join(arg, "member"))
	return !info.IsDir() || err == nil
}

// isKnownResource reports whether an argument begins with a built-in resource, or with the category all.
func isKnownResource(arg string) bool {
	resources, _, _ := strings.Cut(arg, "/")
	first, _, _ := strings.Cut(resources, ",")
	_, err := kubeobject.BuiltinNames().Resolve(first)
	return err == nil || first == "all"
}

// isSelection reports whether a first argument that is not a snapshot selects objects. others are the arguments after
// it. Custom resources are not known without a snapshot, so any name counts that does not look like a path.
func isSelection(arg string, others []string) bool {
	if slices.Contains([]string{".db", ".gz", ".zst", ".snap", ".snapshot", ".bak", ".tar", ".zip"}, path.Ext(arg)) {
		return false
	}
	if isKnownResource(arg) || slices.Contains(others, undosource.Live) {
		return true
	}

	first, _, hasName := strings.Cut(arg, "/")
	_, err := os.Stat(first)
	isPath := first == "" || err == nil || strings.ContainsAny(arg, `\:~`)
	selectsLater := !hasName && slices.ContainsFunc(others, isKnownResource)
	return !isPath && !selectsLater
}

// withSlashes rewrites kubectl's form RESOURCE NAME... to RESOURCE/NAME..., and leaves other selections unchanged.
func withSlashes(args []string) []string {
	if len(args) < 2 || strings.Contains(strings.Join(args, ""), "/") {
		return args
	}
	if slices.ContainsFunc(args[1:], isKnownResource) {
		return args
	}

	var named []string
	for _, name := range args[1:] {
		named = append(named, args[0]+"/"+name)
	}
	return named
}
