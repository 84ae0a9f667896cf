//go:build !linux

package datadir

import "os"

// lockedByEtcd returns false, because on other systems only the lock on the db is checked.
func lockedByEtcd(*os.File) bool { return false }
