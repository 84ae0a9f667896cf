//go:build !e2e

package e2e

import "github.com/etcd-restore/etcd-restore/test/support/hermetic"

func init() { hermetic.Enter() }
