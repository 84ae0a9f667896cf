package cli

import "github.com/spf13/pflag"

// PruneLong is the help text of prune and node prune.
const PruneLong = `Finished restores and rejoins keep old data directories, snapshots of them, and
leftover CA keys. recover keeps the files that it replaces, including private
keys. Without --yes, prune only lists all these files. Removed data cannot be
restored, and a rollback is no longer possible.

The data directories in use, and the files that an unfinished restore or rejoin
needs, are always kept. The old data of the newest restore or rejoin is kept
unless you give its run ID.`

// PruneFlags contains the flags of prune and node prune.
type PruneFlags struct {
	All bool
	Yes bool
}

// AddFlags adds the flags to fs.
func (o *PruneFlags) AddFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&o.All, "all", false, "include the records and original manifests of each restore and rejoin, except the newest")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "remove the listed files")
}
