//go:build unix

package node

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// enterHost changes the root directory of this process to the node's, if it runs in a pod that is not confined.
func enterHost() error {
	root := os.Getenv(transport.HostRoot)
	if root == "" || root == "/" { // a job runs a second command in the same process
		return nil
	}

	if err := changeRoot(root, transport.Dir); err != nil {
		return fmt.Errorf("enter the root directory of the node: %w", err)
	}
	return os.Setenv(transport.HostRoot, "/")
}

// changeRoot makes root the root directory, and checks that it is the node's: shared is a directory that the pod has
// mounted from the node, so it must stay the same.
func changeRoot(root, shared string) error {
	own, err := os.Stat("/")
	if err != nil {
		return err
	}
	other, err := os.Stat(root)
	if err != nil {
		return err
	}
	if os.SameFile(own, other) { // admission has removed hostPID
		return errors.New("the pod does not see the processes of the node")
	}

	before, err := os.Stat(shared)
	if err != nil {
		return err
	}
	if err := syscall.Chroot(root); err != nil {
		return os.NewSyscallError("chroot", err)
	}
	if err := os.Chdir("/"); err != nil {
		return err
	}

	after, err := os.Lstat(shared) // the commands refuse a link there, which a mount hides
	if err != nil {
		return err
	}
	if !os.SameFile(before, after) {
		return fmt.Errorf("%s is a symbolic link there, or not the directory that the pod has mounted", shared)
	}
	return os.Unsetenv("LD_LIBRARY_PATH") // it is meant for the programs of the pod
}
