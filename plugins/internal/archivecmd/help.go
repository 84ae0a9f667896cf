package archivecmd

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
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

// KeyFlags returns the key flags that the user has typed, for other commands. It omits a value that is not a regular
// file: a pipe cannot be read again, and the key itself is secret.
func KeyFlags(a *Access) string {
	file := func(path string) string {
		info, err := os.Stat(path)
		if err != nil {
			return ""
		}
		if !info.Mode().IsRegular() {
			return ""
		}
		return path
	}
	return hint.Command{}.Flag("archive-key", file(a.KeyFile)).Flag(customerKeyName, file(a.CustomerKeyFile)).Words()
}

// hints returns the target for the commands in warnings.
func (a *Access) hints() hint.Target {
	if a == nil || a.fetcher == nil {
		return hint.Target{}
	}
	return hint.Target{Program: a.fetcher.program, Keys: KeyFlags(a)}
}
