package snapshotx

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Options are the flags that all commands have. They are set before cobra calls RunE.
type Options struct {
	Format   output.Format
	Progress output.ProgressMode
	Archives archivecmd.Access
}

func newOptions() *Options {
	return &Options{Format: output.Simple, Progress: output.ProgressAuto}
}

// AddFlags adds the flags to fs.
func (o *Options) AddFlags(fs *pflag.FlagSet) {
	fs.VarP(&o.Format, "write-out", "w", "output format: simple, table, json or fields")
	o.Archives.AddFlags(fs)
	fs.Var(&o.Progress, "progress", "progress on stderr: auto, bar, plain, json or none")
}

// registerCompletion registers the values of --write-out and --progress for shell completion.
func (o *Options) registerCompletion(cmd *cobra.Command) error {
	for flag, values := range map[string][]string{"write-out": output.Formats(), "progress": output.ProgressModes()} {
		complete := cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
		if err := cmd.RegisterFlagCompletionFunc(flag, complete); err != nil {
			return err
		}
	}
	return nil
}

// Reporter returns a progress reporter for --progress, on which the caller must call Finish. By default, it
// reports nothing if stderr is not a terminal, because cron mails all output.
func (o *Options) Reporter(streams Streams) *output.Progress {
	mode := o.Progress
	if mode == output.ProgressAuto && mode.On(streams.ErrOut) != output.ProgressBar {
		mode = output.ProgressNone
	}
	return output.NewProgress(mode, streams.ErrOut)
}
