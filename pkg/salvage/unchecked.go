package salvage

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// maxZeroed limits the keys that the note about zeros names.
const maxZeroed = 10

// countUnchecked counts the keys of the result at path that are older than the log. A note names those with a sector of zeros,
// which may be binary data, or a bad sector.
func (r *Report) countUnchecked(ctx context.Context, path string) error {
	if len(r.Directories) == 0 { // the source is a file, which has a hash, or else a report of its loss
		return nil
	}

	f, err := snapshot.OpenAs("the salvaged database", path)
	if err != nil {
		return err
	}
	defer f.Close()

	view, err := f.Keyspace()
	if err != nil {
		return err
	}

	confirmedFrom := cmp.Or(r.ComparedFrom, r.Base.Revision+1)
	zeroed := 0
	var names []string
	err = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if !c.Live || c.Mod >= confirmedFrom {
			return nil
		}

		r.Unchecked++
		if r.EqualDBs == 0 && repair.HasZeroSector(c.Value) {
			zeroed++
			if len(names) < maxZeroed {
				names = append(names, fmt.Sprintf("%.200q", c.Key))
			}
		}
		return nil
	})

	if zeroed > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("old values with a block of zeros, which may be a bad sector (%d): %s", zeroed, strings.Join(names, ", ")))
	}
	return f.Explain(err)
}
