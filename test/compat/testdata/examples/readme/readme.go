// Package readme uses the names that pkg/README.md lists, and that no example shows.
package readme

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
)

var (
	_ func(context.Context, restore.Config) (*restore.Plan, error)                           = restore.Prepare
	_ func(context.Context, salvage.Config) (*salvage.Report, error)                         = salvage.Examine
	_ func(*archive.Archive, context.Context, archive.Progress, func(archive.Verdict)) error = (*archive.Archive).Verify
)
