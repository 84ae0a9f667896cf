package command

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// ExamplesFirst lets each page of the help begin with its examples. A list of commands precedes the description.
func ExamplesFirst(root *cobra.Command) {
	original := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd.Example == "" {
			original(cmd, args)
			return
		}
		examples := "Examples:\n" + cmd.Example + "\n\n"
		usage := strings.TrimSpace(strings.Replace(cmd.UsageString(), examples, "", 1))
		parts := []string{strings.TrimSpace(cmd.Long), usage}
		if cmd.HasAvailableSubCommands() {
			parts[0], parts[1] = parts[1], parts[0]
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n%s%s\n", cmd.Short, examples, strings.Join(parts, "\n\n"))
	})
}
