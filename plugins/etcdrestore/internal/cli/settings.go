package cli

import (
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
)

// AddSettings adds the flags of a command for the settings of a run. They set the fields of options.
func AddSettings(fs *pflag.FlagSet, c settings.Command, options any) {
	settings.AddFlags(fs, c, options)

	if grace := fs.Lookup("grace-period"); grace != nil {
		usual := fs.Lookup("default-grace-period")
		usual.Hidden = true
		grace.Value = resetting{grace.Value, usual.Value}
	}
}

// resetting is a flag that sets another duration to zero when the user gives it.
type resetting struct {
	pflag.Value
	other pflag.Value
}

func (r resetting) Set(text string) error {
	if err := r.other.Set("0"); err != nil {
		return err
	}
	return r.Value.Set(text)
}
