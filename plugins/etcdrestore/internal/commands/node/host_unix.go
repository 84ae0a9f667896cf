//go:build unix

package node

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// enterHost changes the root directory of this process to that of the node, if it runs in a pod with
// the node's file system.
func enterHost() error {
	dir := os.Getenv(transport.HostRoot)
	if dir == "" {
		return nil
	}
	if err := errors.Join(syscall.Chroot(dir), os.Chdir("/")); err != nil {
		return fmt.Errorf("enter the root of the node: %w", err)
	}
	return nil
}
