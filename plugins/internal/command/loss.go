package command

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// AddLossFlags adds the two flags with which a salvage accepts lost data. Their help begins with condition.
func AddLossFlags(fs *pflag.FlagSet, allowPartial, allowDataLoss *bool, condition string) {
	const inRecover = "; recover has --accept loss for both"
	fs.BoolVar(allowPartial, "allow-partial", false,
		condition+"accept a damaged WAL, up to the damage. A database that cannot be repaired completely needs --allow-data-loss"+inRecover)
	fs.BoolVar(allowDataLoss, "allow-data-loss", false,
		condition+"accept lost data, from a database that cannot be repaired completely or may have been replaced. A damaged WAL needs --allow-partial"+inRecover)
}

// otherLossFlag returns a hint if the user has typed a flag with which only other commands accept lost data, or else "".
func otherLossFlag(cmd *cobra.Command, typed string) string {
	switch {
	case typed == "accept" && cmd.Flags().Lookup("allow-data-loss") != nil:
		return "use --allow-partial for a damaged WAL, and --allow-data-loss for a database that cannot be repaired completely"
	case (typed == "allow-partial" || typed == "allow-data-loss") && cmd.Name() == "recover":
		return "recover asks before it loses data; in a script, use: --yes --accept loss"
	}
	return ""
}

// AllowCorruptUsage describes the flag with which a restore accepts the alarm CORRUPT.
const AllowCorruptUsage = "accept a snapshot with the alarm CORRUPT, although its values may be wrong"
