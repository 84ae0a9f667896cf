package cli

import "github.com/spf13/pflag"

// PruneLong is the help text of prune and node prune.
const PruneLong = `List the files that finished restores and rejoins have kept: old data
directories, snapshots of them, keys from older versions, and with --all also
the records of the runs, with the original manifests. Without --yes nothing is
removed. Removed data cannot be restored, and a rollback is no longer possible.

The directories that etcd uses and the files that an unfinished run needs are
always kept. The old data of the newest run is kept unless you name that RUN.`

// PruneFlags contains the flags of prune and node prune.
type PruneFlags struct {
	All bool
	Yes bool
}

// AddFlags adds the flags to fs.
func (o *PruneFlags) AddFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&o.All, "all", false, "include the runs themselves, except the newest")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "remove it, instead of only showing it")
}
