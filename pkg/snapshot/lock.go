package snapshot

import (
	"errors"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

// lockedByOther takes the shared lock on f. It reports whether an etcd has locked f exclusively, and returns
// false on a file system without locks.
func lockedByOther(f *os.File) bool { return errors.Is(durable.LockShared(f), durable.ErrLocked) }
