package cli

import (
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/internal/run/settings"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// AddSettings adds the flags of a command for the settings of a run. They set the fields of options.
func AddSettings(fs *pflag.FlagSet, c settings.Command, options any) {
	settings.AddFlags(fs, c, options)
	for _, name := range []string{"watch-timeout", "serve-timeout"} { // --timeout of run was the first of these
		if fs.Lookup(name) != nil {
			command.OldName(fs, "timeout", name)
			return
		}
	}
}
