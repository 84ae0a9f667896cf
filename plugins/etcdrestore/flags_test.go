package etcdrestore_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// eachCommand calls visit for all commands of both programs, with the words that select them.
func eachCommand(visit func(p program, cmd *cobra.Command, words []string)) {
	for _, p := range programs() {
		var walk func(*cobra.Command, []string)
		walk = func(cmd *cobra.Command, words []string) {
			visit(p, cmd, words)
			for _, sub := range cmd.Commands() {
				walk(sub, append(slices.Clone(words), sub.Name()))
			}
		}
		walk(p.root, nil)
	}
}

// printed returns all output of a command line, with single spaces between its words.
func printed(t *testing.T, p program, args ...string) string {
	t.Helper()
	var out strings.Builder
	p.run(t.Context(), strings.NewReader(""), &out, &out, args)
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestYesHasShorthand(t *testing.T) {
	t.Parallel()
	eachCommand(func(_ program, cmd *cobra.Command, _ []string) {
		if cmd.Flags().Lookup("yes") != cmd.Flags().ShorthandLookup("y") {
			t.Errorf("%s: -y is not the same as --yes", cmd.CommandPath())
		}
	})
}

// A bare --dry-run runs all checks that the command has.
func TestBareDryRun(t *testing.T) {
	t.Parallel()
	eachCommand(func(_ program, cmd *cobra.Command, _ []string) {
		if f := cmd.Flags().Lookup("dry-run"); f != nil && strings.Contains(f.Usage, "server") && f.NoOptDefVal != "server" {
			t.Errorf("%s: a bare --dry-run means %s", cmd.CommandPath(), f.NoOptDefVal)
		}
	})
}

// A command that can accept a damaged database names the flags of the other commands: in its help, and if the user types them.
func TestLossFlagsNameEachOther(t *testing.T) {
	t.Parallel()
	all := []string{"--allow-partial", "--allow-data-loss", "--accept loss"}
	eachCommand(func(p program, cmd *cobra.Command, words []string) {
		own, foreign := all[:2], all[2:]
		if cmd.Name() == "recover" {
			own, foreign = foreign, own
		} else if cmd.Name() == "undo" || cmd.Flags().Lookup("allow-partial") == nil && cmd.Flags().Lookup("allow-data-loss") == nil {
			return
		}

		for _, flag := range own {
			usage := cmd.Flags().Lookup(strings.Fields(flag)[0][2:]).Usage
			for _, other := range all {
				if other != flag && !strings.Contains(usage, other) {
					t.Errorf("%s: the help of %s lacks %s", cmd.CommandPath(), flag, other)
				}
			}
			for _, typed := range foreign {
				if text := printed(t, p, slices.Concat(words, strings.Fields(typed))...); !strings.Contains(text, flag) {
					t.Errorf("%s %s does not suggest %s: %s", cmd.CommandPath(), typed, flag, text)
				}
			}
		}
	})
}

func TestHelpListsRunbooksBeforeFlags(t *testing.T) {
	t.Parallel()
	for _, p := range programs() {
		beforeFlags, _, found := strings.Cut(printed(t, p, "help"), " Flags: ")
		if !found || !strings.Contains(beforeFlags, "quorum-lost") {
			t.Errorf("%s: %s", p.root.CommandPath(), beforeFlags)
		}
	}
}
