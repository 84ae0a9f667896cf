package node

import "github.com/etcd-restore/etcd-restore/pkg/host/layout"

// ErrManaged is layout.ErrManaged.
var ErrManaged = layout.ErrManaged
