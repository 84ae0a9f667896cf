package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/plugins/internal/secret"
)

// Instead maps commands of other tools, which have one or two words, to similar commands here or of another
// program. The first of these commands that accepts the given arguments is suggested. The key "" is for a
// command line without a command.
type Instead map[string][]string

// Redirect returns an error for a command line with an unknown command. The hint is the correct command, ready
// to be pasted.
func (known Instead) Redirect(root *cobra.Command, args []string) error {
	group, line, _ := root.Find(args)
	if _, is := group.Annotations[annotationGroup]; !is || len(line) == 0 || strings.HasPrefix(line[0], cobra.ShellCompRequestCmd) {
		return nil
	}

	words := wordsIn(root, line)
	typed := ""
	used := 0
	switch {
	case len(words) == 0:
		if err := group.ParseFlags(line); group != root || err == nil || errors.Is(err, pflag.ErrHelp) {
			return nil
		}
	case len(words) > 1 && known[line[words[0]]+" "+line[words[1]]] != nil:
		typed = line[words[0]] + " " + line[words[1]]
		used = 2
	default:
		typed = line[words[0]]
		used = 1
	}

	err := fmt.Errorf("unknown command %q", typed)
	if used == 0 {
		err = errors.New("a command is missing")
	}
	if c, _, _ := group.Find([]string{typed}); c != group {
		err = fmt.Errorf("%q must come before its flags", typed)
	}

	commands := known[group.Name()+" "+typed]
	if commands == nil {
		commands = known[typed]
	}
	if commands == nil {
		commands = similar(typed, group, root)
	}
	if commands == nil {
		return UsageError(group, err)
	}

	for _, i := range slices.Backward(words[:used]) {
		line = slices.Delete(slices.Clone(line), i, i+1)
	}
	for _, c := range commands {
		if text, fits := paste(c, group, root, line); fits {
			return exitcode.Usage(output.WithHint(err, "did you mean: %s", ofProgram(text)))
		}
	}
	text, _ := paste(commands[0], group, root, nil)
	return exitcode.Usage(output.WithHint(err, "did you mean: %s", ofProgram(text)))
}

// ofProgram returns a command line as a hint.Command. For etcdctl-snapshot-x, the plugin then says where to get it.
func ofProgram(line string) hint.Command {
	if words, is := strings.CutPrefix(line, hint.SnapshotXName+" "); is {
		return hint.SnapshotX(words)
	}
	return hint.Func(func(hint.Target) string { return line })
}

// similar returns the command with the most similar name in one of the groups, or nil.
func similar(typed string, groups ...*cobra.Command) []string {
	for _, g := range groups {
		var names []string
		for _, c := range g.Commands() {
			if c.IsAvailableCommand() {
				names = append(names, c.Name())
				names = append(names, c.Aliases...)
			}
		}
		if name := Nearest(typed, names); name != "" {
			return []string{name}
		}
	}
	return nil
}

// paste returns a command with the given arguments, and whether the command accepts them. Without
// arguments, it returns a command that prints help.
func paste(command string, group, root *cobra.Command, line []string) (text string, fits bool) {
	names := strings.Fields(command)
	verb, rest, _ := group.Find(names)
	if len(rest) > 0 {
		verb, rest, _ = root.Find(names)
	}

	switch {
	case len(rest) > 0 && names[0] != "etcdctl": // the flags are not valid for another program
		var given []string
		for _, i := range wordsIn(root, line) {
			given = append(given, line[i])
		}
		return joined(command, given), len(given) > 0
	case len(rest) > 0: // etcdctl has the same flags
		if len(secret.In(root, line)) > 0 { // hints can end up in a log
			line = []string{"--help"}
		}
		return joined(command, line), true
	case line == nil:
		return verb.CommandPath() + " --help", true
	}
	fits = len(secret.In(root, line)) == 0 && verb.ParseFlags(line) == nil && verb.ValidateArgs(verb.Flags().Args()) == nil
	return joined(verb.CommandPath(), line), fits
}

func joined(command string, args []string) string {
	for _, a := range args {
		command += " " + output.Quote(a)
	}
	return command
}

// wordsIn returns the indexes of arguments that are neither flags nor their values.
func wordsIn(root *cobra.Command, line []string) (words []int) {
	for i := 0; i < len(line); i++ {
		arg := line[i]
		switch {
		case len(arg) < 2 || arg[0] != '-':
			words = append(words, i)
		case !strings.Contains(arg, "=") && takesValue(root, arg):
			i++
		}
	}
	return words
}

// Version replaces the flag --version, which most programs have, by the command "version".
func Version(line []string) []string {
	if len(line) == 1 && line[0] == "--version" {
		return []string{"version"}
	}
	return line
}

// First moves the command before its flags, because cobra requires that order. It removes the word before,
// which can precede the command, as in "etcdctl snapshot save".
func First(root *cobra.Command, line []string, before string) []string {
	words := wordsIn(root, line)
	if len(words) > 0 && line[words[0]] == before {
		line = slices.Delete(slices.Clone(line), words[0], words[0]+1)
		words = wordsIn(root, line)
	}
	if len(words) == 0 || words[0] == 0 {
		return line
	}
	verb := line[words[0]]
	return slices.Insert(slices.Delete(slices.Clone(line), words[0], words[0]+1), 0, verb)
}

// WithoutPrefix removes the first word of a command such as "snapshot save", if the second one is among verbs.
func WithoutPrefix(root *cobra.Command, line []string, prefix string, verbs ...string) []string {
	words := wordsIn(root, line)
	if len(words) < 2 || line[words[0]] != prefix || !slices.Contains(verbs, line[words[1]]) {
		return line
	}
	return First(root, line, prefix)
}

// takesValue reports whether cmd or one of its subcommands has this flag, with a value as the next
// argument.
func takesValue(cmd *cobra.Command, arg string) bool {
	for _, flags := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
		f := flags.Lookup(strings.TrimPrefix(arg, "--"))
		if len(arg) == 2 {
			f = flags.ShorthandLookup(arg[1:])
		}
		if f != nil {
			return f.NoOptDefVal == ""
		}
	}
	return slices.ContainsFunc(cmd.Commands(), func(sub *cobra.Command) bool { return takesValue(sub, arg) })
}

// Nearest returns the word that the user probably meant, or "": a word that begins with typed, or else a
// word with at most two different letters.
func Nearest(typed string, words []string) string {
	nearest := ""
	least := min(3, len(typed))
	for _, w := range words {
		d := distance(typed, w)
		if len(typed) > 1 && strings.HasPrefix(w, typed) {
			d = 0
		}
		if d < least {
			nearest = w
			least = d
		}
	}
	return nearest
}

// distance returns the number of different letters, as the Levenshtein distance. Two swapped letters count
// as one.
func distance(a, b string) int {
	var before []int
	last := make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}

	for i := range len(a) {
		row := make([]int, len(b)+1)
		row[0] = i + 1
		for j := range len(b) {
			row[j+1] = min(last[j+1]+1, row[j]+1, last[j])
			if a[i] != b[j] {
				row[j+1] = min(last[j+1], row[j], last[j]) + 1
			}
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
		before = last
		last = row
	}
	return last[len(b)]
}
