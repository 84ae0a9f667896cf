package archiveinput

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Repair contains the flags of "archive repair".
type Repair struct{ Yes, UndoPrune bool }

// RepairHelp describes the command.
const RepairHelp = `Bring back the objects of an archive that were overwritten or deleted in a store
that keeps earlier versions, or in Azure with soft delete. Without --yes, it
only counts them.

Other commands read the earlier versions anyway, and print a warning; only
soft-deleted objects need the repair first. Archivers do not read them: after a
loss, they take a new snapshot and begin a new timeline, which the repair
connects with the old ones. It adds a new version of each object, and deletes
none. Give the key of the archive: it shows which version is authentic.
If repair is interrupted, run it again: it brings back the remaining objects.

With --undo-prune, it also brings back all that archive prune has deleted, as
far as the store still has it. Correct the policy before prune runs again.`

// AddFlags adds the flags to fs.
func (r *Repair) AddFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&r.Yes, "yes", false, "bring them back")
	fs.BoolVar(&r.UndoPrune, "undo-prune", false, "also bring back what archive prune has deleted")
}

// Repaired is the result of Repair.
type Repaired struct {
	Repaired bool     `json:"repaired"` // false: nothing was changed, because --yes is missing
	Objects  []string `json:"objects"`  // names of the objects that were overwritten or deleted

	except string // what was not searched
}

// Run finds the objects, and makes their authentic versions the newest ones if Yes is set.
func (r *Repair) Run(ctx context.Context, access *Access, url string) (Repaired, error) {
	a, err := access.open(ctx, url)
	if err != nil {
		return Repaired{}, err
	}
	done := Repaired{Repaired: r.Yes, Objects: []string{}}
	repair := (*archive.Archive).UndoPrune
	if !r.UndoPrune {
		repair, done.except = (*archive.Archive).RepairWith, ". To include what archive prune has deleted, add --undo-prune"
	}
	names, err := repair(a, ctx, !r.Yes, access.progress())
	if errors.Is(err, archive.ErrKey) && len(names) > 0 && !a.Key.Encrypts() {
		// Only the undeleted objects show that a key is needed. It may be in the current directory.
		if a, err = access.open(ctx, url); err == nil {
			_, err = repair(a, ctx, false, access.progress())
		}
	}
	if errors.Is(err, bucket.ErrNoVersions) && errors.Is(err, bucket.ErrDenied) {
		return done, err // its hint names the permissions
	}
	if errors.Is(err, bucket.ErrNoVersions) && r.UndoPrune {
		return done, output.WithHint(err, "if a copy has the days, copy them back with --all and the right policy: see docs/retention.md")
	}
	if errors.Is(err, bucket.ErrNoVersions) {
		return done, output.WithHint(err, "if the store keeps deleted objects, bring them back with its own tools. Otherwise enable versioning for the next time: see docs/stores.md")
	}
	done.Objects = append(done.Objects, names...)
	if err == nil && (len(names) == 0 || r.Yes) {
		if err = stillDamaged(ctx, a, url); err != nil && len(names) > 0 {
			if isRepaired(ctx, a, url) {
				return done, nil
			}
			err = fmt.Errorf("brought back %s, but: %w", output.Count(len(names), "object"), err)
		}
	}
	if errors.Is(err, archive.ErrEmpty) && keepsNoVersions(ctx, a) {
		err = output.WithHint(fmt.Errorf("%w, and %w", err, bucket.ErrNoVersions), "check the name. Deleted objects cannot be brought back, because versioning is disabled: see docs/stores.md")
	}
	return done, err
}

// isRepaired reports whether readers find the archive intact. They compare the lists of a store with its objects, and
// so do not depend on a list of objects that is outdated.
func isRepaired(ctx context.Context, a *archive.Archive, url string) bool {
	reader := &archive.Archive{Bucket: a.Bucket, Key: a.Key, Line: a.Line}
	reader.UseVersions()
	return stillDamaged(ctx, reader, url) == nil && len(reader.Lost()) == 0
}

// keepsNoVersions reports whether the settings of the store show that it does not keep deleted objects.
func keepsNoVersions(ctx context.Context, a *archive.Archive) bool {
	return slices.ContainsFunc(a.Risks(ctx, false), func(r bucket.Risk) bool { return r.Kind == "noVersions" && r.Text != "" })
}

// stillDamaged returns an error if objects of the archive are missing or damaged, and the store has no earlier versions.
func stillDamaged(ctx context.Context, a *archive.Archive, url string) error {
	_, damaged, err := a.Overview(ctx)
	if err == nil && len(damaged) > 0 {
		err = fmt.Errorf("%w: the store has no earlier version of %s, such as %w", archive.ErrForged, output.Count(len(damaged), "damaged object"), damaged[0])
		err = output.WithHint(err, "see what can still be restored: etcdctl-snapshot-x status %s", output.Quote(url))
	}
	return err
}

// Words returns the result as text for the user.
func (r Repaired) Words() string {
	switch n := len(r.Objects); {
	case n == 0:
		return "No object was overwritten or deleted" + r.except
	case r.Repaired:
		return fmt.Sprintf("Brought back %s", output.Count(n, "object"))
	default:
		return fmt.Sprintf("Would bring back %s: add --yes", output.Count(n, "object"))
	}
}
