package salvage

import (
	"context"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
)

// draft is the result before it is published.
type draft struct {
	replayed
	out  *durable.NewFile
	temp *scratch.Dir // directory of a draft that is only examined; nil: it is next to the output
}

// newDraft begins the file at path. If path is "", it begins a temporary one.
func newDraft(path string) (d draft, err error) {
	if path == "" {
		if d.temp, err = scratch.New(""); err != nil {
			return d, hint.New(err, "set TMPDIR to a directory that you may write to")
		}
		path = filepath.Join(d.temp.Path, "trial.db")
	}
	if d.out, err = durable.Create(path); err != nil {
		d.discard()
	}
	return d, err
}

// discard removes the draft, unless it was published.
func (d *draft) discard() {
	if d.out != nil {
		d.out.Discard()
	}
	if d.temp != nil {
		d.temp.Discard()
	}
}

// publish makes the output of the draft.
func (d *draft) publish(ctx context.Context, cfg Config, r *Report) error {
	r.Notes = append(r.Notes, d.notes...)
	r.Keys = d.keys
	if err := seal(ctx, d.out, r, cfg.Progress); err != nil {
		return d.out.Explain(err)
	}
	if err := ctx.Err(); err != nil { // after this, an interrupted salvage would leave a file
		return err
	}
	if err := d.out.Publish(false); err != nil {
		return err
	}
	r.Path = cfg.Output
	return nil
}
