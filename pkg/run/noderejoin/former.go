package noderejoin

import "github.com/etcd-restore/etcd-restore/pkg/base/safety"

// The errors of safety.
var (
	ErrNode    = safety.ErrNode
	ErrCluster = safety.ErrCluster
)
