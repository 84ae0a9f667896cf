package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// salvageToFile salvages into FILE. It may return a report together with an error.
func (o *NodeSaveOptions) salvageToFile(ctx context.Context, cfg salvage.Config) (*salvage.Report, *snapshot.Status, error) {
	if o.Lend == "" {
		return o.salvageAndMove(ctx, cfg)
	}
	cfg.Output = o.File
	report, err := salvage.Run(ctx, cfg)
	if err != nil {
		return report, nil, err
	}
	status, err := savefile.ReadStatus(ctx, o.File)
	if err != nil {
		return nil, nil, fmt.Errorf("salvaged into %s, but %w: %w", o.File, cli.ErrReport, err)
	}
	return report, status, nil
}

// salvageAndMove salvages into a temporary file, because the rules for FILE are those of every save.
func (o *NodeSaveOptions) salvageAndMove(ctx context.Context, cfg salvage.Config) (*salvage.Report, *snapshot.Status, error) {
	const name = "salvaged.db"
	parent := o.target().WorkDir(0)
	dir, err := scratch.New(parent)
	if err != nil {
		err = fmt.Errorf("cannot create a file in %s: %w", parent, cmp.Or(errors.Unwrap(err), err))
		return nil, nil, hint.New(err, "choose a directory that you may write to")
	}
	defer dir.Discard()

	cfg.Output = filepath.Join(dir.Path, name)
	report, err := salvage.Run(ctx, cfg)
	if err != nil { // the temporary directory is gone when the user reads the message
		paths := strings.NewReplacer(cfg.Output, o.File, filepath.Dir(cfg.Output), parent)
		renamed := fmt.Errorf("%s%.0w", paths.Replace(fmt.Sprint(err)), err)
		if next := hint.TargetOf(ctx).Hint(err); strings.Contains(next, cfg.Output) {
			renamed = hint.New(renamed, "%s", strings.ReplaceAll(next, cfg.Output, filepath.Join(filepath.Dir(o.File), name)))
		}
		return report, nil, renamed
	}

	saved, err := o.target().Move(ctx, cfg.Output)
	if err != nil {
		return nil, nil, err
	}
	return report, saved.Status, nil
}
