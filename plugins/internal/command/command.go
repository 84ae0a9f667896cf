package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Prepare configures the root command. All other commands inherit these settings.
func Prepare(root *cobra.Command) {
	root.SilenceUsage = true
	root.SilenceErrors = true
	root.SetFlagErrorFunc(flagError)
	root.CompletionOptions.HiddenDefaultCmd = true
	root.SetHelpFunc(printHelp)
}

// annotate sets an annotation of a command.
func annotate(cmd *cobra.Command, key, value string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] = value
}

// annotationGroup marks a command that only has subcommands.
const annotationGroup = "group"

// Group makes cmd a command that only has subcommands.
func Group(cmd *cobra.Command) {
	annotate(cmd, annotationGroup, "")
	cmd.SuggestionsMinimumDistance = 2
	cmd.Args = cobra.ArbitraryArgs // so that RunE returns the error for an unknown command
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknown(cmd, args[0])
		}
		return cmd.Help()
	}
}

// Builtin adds cobra's commands "help" and "completion", and lets them reject unknown arguments.
func Builtin(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	root.InitDefaultHelpCmd()
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "completion":
			Group(cmd)
		case "help":
			addTopics(cmd)
		}
	}
}

// Options are the flags of a command.
type Options interface {
	Validate() error // reports invalid and conflicting flags
	Run(ctx context.Context) error
}

// Run runs a command, unless its flags are invalid.
func Run(cmd *cobra.Command, o Options) error {
	if err := o.Validate(); err != nil {
		return UsageError(cmd, err)
	}
	return o.Run(cmd.Context())
}

// Execute executes a command line. If that fails because of a value that includes its quotes, for example
// from a file that is not read by a shell, the hint explains this.
func Execute(ctx context.Context, root *cobra.Command) error {
	rejectEmpty(root)
	cmd, err := root.ExecuteContextC(ctx)
	sweepAfter(cmd)
	if err == nil {
		return nil
	}

	values := slices.Clone(cmd.Flags().Args())
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = append(values, list.GetSlice()...)
		} else {
			values = append(values, f.Value.String())
		}
	})

	// The quotes are only the likely cause if the error names the quoted value.
	names := func(part string) bool { return strings.Contains(err.Error(), part) }
	for _, v := range values {
		for _, pair := range []string{`""`, `''`, "“”", "‘’", "„“", "«»"} {
			marks := []rune(pair)
			inner, opened := strings.CutPrefix(v, string(marks[0]))
			inner, closed := strings.CutSuffix(inner, string(marks[1]))
			quoted := opened && closed && inner != ""
			if quoted && (names(inner) || names(v[:min(len(v), 6)])) {
				return output.WithHint(err, "the quotes are taken as part of %s: leave them out", v)
			}
		}
	}
	return err
}

// TakesEmpty is an annotation for commands that check themselves which arguments may be empty.
const TakesEmpty = "takes empty arguments"

// rejectEmpty makes all commands refuse empty arguments, and empty values in lists. They come from variables that
// are not set.
func rejectEmpty(cmd *cobra.Command) {
	check := cmd.Args
	if check == nil {
		check = cobra.ArbitraryArgs
	}

	cmd.Args = func(cmd *cobra.Command, args []string) error {
		_, takesEmpty := cmd.Annotations[TakesEmpty]
		if n := slices.Index(args, ""); n >= 0 && !takesEmpty {
			return UsageError(cmd, fmt.Errorf("argument %d is empty: is a variable not set?", n+1))
		}

		var err error
		cmd.Flags().Visit(func(f *pflag.Flag) {
			if list, ok := f.Value.(pflag.SliceValue); ok && slices.Contains(list.GetSlice(), "") {
				err = UsageError(cmd, fmt.Errorf("--%s has an empty value: is a variable not set?", f.Name))
			}
		})
		if err != nil {
			return err
		}

		return check(cmd, args)
	}

	for _, sub := range cmd.Commands() {
		rejectEmpty(sub)
	}
}

// Must panics if completion was registered for a flag that does not exist. Every test that creates the
// command would find this.
func Must(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		panic(err)
	}
}

// UsageError marks err as an error in the command line. Unless err has a hint, it refers to the help.
func UsageError(cmd *cobra.Command, err error) error {
	if output.HintOf(err) != "" {
		return exitcode.Usage(err)
	}
	return exitcode.Usage(output.WithHint(err, "see %s --help", cmd.CommandPath()))
}

// flagError adds the name of the flag that the user probably meant.
func flagError(cmd *cobra.Command, err error) error {
	var missing *pflag.NotExistError
	if !errors.As(err, &missing) || missing.GetSpecifiedShortnames() != "" {
		return UsageError(cmd, err)
	}

	if other := otherLossFlag(cmd, missing.GetSpecifiedName()); other != "" {
		return exitcode.Usage(output.WithHint(err, "%s", other))
	}

	var shown, all []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		all = append(all, f.Name)
		if !f.Hidden {
			shown = append(shown, f.Name)
		}
	})

	name := cmp.Or(Nearest(missing.GetSpecifiedName(), shown), Nearest(missing.GetSpecifiedName(), all))
	if name == "" {
		return UsageError(cmd, err)
	}
	return exitcode.Usage(output.WithHint(err, "did you mean --%s? See %s --help", name, cmd.CommandPath()))
}

func unknown(cmd *cobra.Command, name string) error {
	err := fmt.Errorf("unknown command %q", name)
	if similar := cmd.SuggestionsFor(name); len(similar) > 0 {
		return exitcode.Usage(output.WithHint(err, "did you mean %q?", similar[0]))
	}
	return UsageError(cmd, err)
}

// OneFile is the cobra.PositionalArgs of commands with exactly one argument, a file.
func OneFile(cmd *cobra.Command, args []string) error {
	switch len(args) {
	case 1:
		return nil
	case 0:
		return UsageError(cmd, errors.New("FILE is missing"))
	default:
		return UsageError(cmd, fmt.Errorf("one FILE expected, got %d arguments", len(args)))
	}
}

// NoArgs is the cobra.PositionalArgs of commands without arguments.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return UsageError(cmd, fmt.Errorf("no argument expected, got %q", args[0]))
	}
	return nil
}

// Between returns the check for a number of arguments. expected describes them.
func Between(least, most int, expected string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return UsageError(cmd, fmt.Errorf("%s expected, got %d arguments", expected, len(args)))
		}
		return nil
	}
}

// DropBackquotes removes the backquotes around placeholders from the help of all flags, because shell
// completion prints these texts unchanged.
func DropBackquotes(cmd *cobra.Command) {
	drop := func(f *pflag.Flag) { f.Usage = strings.ReplaceAll(f.Usage, "`", "") }
	cmd.PersistentFlags().VisitAll(drop)
	cmd.Flags().VisitAll(drop)
	for _, sub := range cmd.Commands() {
		DropBackquotes(sub)
	}
}

// SplitWords splits values that contain several words, separated by commas or spaces.
func SplitWords(values []string) (words []string) {
	for _, v := range values {
		found := strings.FieldsFunc(v, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
		if len(found) == 0 {
			found = []string{v} // keep an empty value, so that it is reported as invalid
		}
		words = append(words, found...)
	}
	return words
}

// SplitLists splits the values of repeatable flags at commas and spaces. names are the flags whose values
// never contain these characters.
func SplitLists(flags *pflag.FlagSet, names ...string) {
	flags.Visit(func(f *pflag.Flag) {
		if list, ok := f.Value.(pflag.SliceValue); ok && slices.Contains(names, f.Name) {
			_ = list.Replace(SplitWords(list.GetSlice())) // a list of strings accepts any value
		}
	})
}
