package archiveinput

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// ShowKeyFlags hides the flags of [Access.AddFlags] in the help of all commands except these, which are given by their
// paths below root. The other commands still accept the flags.
func ShowKeyFlags(root *cobra.Command, paths ...string) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		used := slices.Contains(paths, strings.TrimPrefix(cmd.CommandPath(), root.CommandPath()+" "))
		for _, name := range []string{"archive-key", customerKeyName} {
			root.PersistentFlags().Lookup(name).Hidden = !used
		}
		help(cmd, args)
	})
}
