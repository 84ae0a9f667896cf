package noderestore

import "github.com/etcd-restore/etcd-restore/pkg/run/noderun"

// Errors of other packages.
var (
	ErrFinished = noderun.ErrFinished
)
