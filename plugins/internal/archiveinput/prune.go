package archiveinput

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Prune contains the flags of "archive prune".
type Prune struct {
	Keep string
	Yes  bool
}

// PruneHelp describes the command.
const PruneHelp = `Delete the snapshots and changes of an archive that are not needed to restore
any point in time of the last TIME. Without --yes, it only lists them. The last
snapshot of every timeline is always kept, with its changes, whatever its age.
Uploads that were never finished are deleted, too. If the store keeps versions,
give the key of the archive: it records that these objects are not lost.

Run it outside the cluster, with credentials that allow it to delete objects:
the archivers in the cluster do not need this permission.`

// AddFlags adds the flags to fs.
func (p *Prune) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&p.Keep, "keep", "", "keep everything to restore any point in time of the last `TIME`, such as 12h, 7d or 8w")
	fs.BoolVar(&p.Yes, "yes", false, "delete")
}

// Validate reports invalid and conflicting flags.
func (p *Prune) Validate() error {
	if p.Keep == "" {
		return errors.New("--keep is missing: give the period that you want to be able to restore, such as 7d")
	}
	if _, ok := Age(p.Keep); !ok {
		return fmt.Errorf("--keep must be a time such as 12h, 7d or 8w, not %q", p.Keep)
	}
	return nil
}

// Pruned is the result of Prune.
type Pruned struct {
	Deleted bool         `json:"deleted"` // false: nothing was deleted, because --yes is missing
	Bases   []PrunedBase `json:"bases"`   // snapshots, each with the changes after it
	Size    int64        `json:"size"`    // in bytes

	Unfinished int `json:"unfinished"` // number of uploads that were never finished
}

// PrunedBase is a snapshot with the changes after it.
type PrunedBase struct {
	Line     string    `json:"line"`
	Base     string    `json:"base"`
	Revision int64     `json:"revision"`
	Taken    time.Time `json:"taken"`
	Size     int64     `json:"size"`
}

// Run finds outdated snapshots and changes, and deletes them if Yes is set. listErr is why it could not
// search for unfinished uploads: some stores cannot list them, or refuse this to the user.
func (p *Prune) Run(ctx context.Context, access *Access, url string) (pruned Pruned, listErr, err error) {
	keep, _ := Age(p.Keep)
	a, err := access.Place(ctx, url)
	if err != nil {
		return pruned, nil, err
	}
	a.Admit(ctx)                            // the records of what is deleted need the secret of the archive
	if _, err := a.Lines(ctx); err != nil { // return an error if there is no archive
		return pruned, nil, err
	}
	since := time.Now().Add(-keep)
	outdated, err := a.Outdated(ctx, since)
	if err != nil {
		return pruned, nil, err
	}
	pruned = Pruned{Deleted: p.Yes, Bases: []PrunedBase{}}
	for _, f := range outdated {
		if p.Yes {
			if err := a.Delete(ctx, f); err != nil {
				return pruned, nil, err
			}
		}
		pruned.Size += f.Size
		pruned.Bases = append(pruned.Bases, PrunedBase{f.Line, f.Name, f.Revision, f.Taken, f.Size})
	}
	if p.Yes {
		if err := a.RecordPruned(ctx, since); err != nil && ctx.Err() == nil {
			access.warn("warning: what was deleted is not recorded, so other commands will report its earlier versions as lost: %v. To record it, repeat this command with the key of the archive and the permission to write", err)
		}
	}
	pruned.Unfinished, listErr = bucket.Sweep(ctx, a.Bucket, time.Now().Add(-max(keep, unfinishedFor)), p.Yes)
	return pruned, listErr, ctx.Err()
}

// unfinishedFor is the minimum age of unfinished uploads that are deleted.
const unfinishedFor = 24 * time.Hour

// Words returns the result as text for the user.
func (p Pruned) Words() string {
	var text strings.Builder
	for _, b := range p.Bases {
		fmt.Fprintf(&text, "%s  revision %d, %s\n", b.Taken.Local().Format("2006-01-02 15:04:05 -07:00"), b.Revision, output.Size(b.Size))
	}
	if p.Unfinished > 0 {
		fmt.Fprintf(&text, "Unfinished uploads: %d\n", p.Unfinished)
	}
	switch n := len(p.Bases); {
	case n == 0 && p.Unfinished > 0 && !p.Deleted:
		text.WriteString("Would delete them: add --yes\n")
	case n == 0 && p.Unfinished > 0:
		text.WriteString("Deleted them\n")
	case n == 0:
		text.WriteString("Nothing is outdated: the last snapshot of every timeline is always kept\n")
	case p.Deleted:
		fmt.Fprintf(&text, "Deleted %s with dependent changes, %s\n", output.Count(n, "snapshot"), output.Size(p.Size))
	default:
		fmt.Fprintf(&text, "Would delete %s with dependent changes, %s: add --yes\n", output.Count(n, "snapshot"), output.Size(p.Size))
	}
	return text.String()
}
