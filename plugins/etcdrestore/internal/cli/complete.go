package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// completionTime is the time limit for completions in a shell. After that, no completion is offered.
const completionTime = 3 * time.Second

// Completer returns the possible values of an argument or a flag for cobra.
type Completer = func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective)

// CompleteWith returns a completer that calls words with a time limit. Errors are only visible in
// cobra's debug log, because they would disturb the command line.
func CompleteWith(words func(ctx context.Context, args []string) ([]string, error)) Completer {
	return func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTime)
		defer cancel()
		found, err := words(ctx, args)
		if err != nil {
			cobra.CompDebugln(err.Error(), false)
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteList returns a completer for the last element of a comma-separated list.
func CompleteList(complete Completer) Completer {
	return func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
		done := begun[:strings.LastIndex(begun, ",")+1]
		words, directive := complete(cmd, args, begun[len(done):])
		offered := []cobra.Completion{}
		for _, w := range words {
			if !slices.Contains(strings.Split(done, ","), w) {
				offered = append(offered, done+w)
			}
		}
		return offered, directive | cobra.ShellCompDirectiveNoSpace
	}
}

// CompleteOnce returns a completer for the first argument only.
func CompleteOnce(complete Completer) Completer {
	return func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(cmd, args, begun)
	}
}

// Without returns the words that are not in given.
func Without(words, given []string) []string {
	return slices.DeleteFunc(words, func(w string) bool {
		word, _, _ := strings.Cut(w, "\t") // the description follows after the tab
		return slices.Contains(given, word)
	})
}
