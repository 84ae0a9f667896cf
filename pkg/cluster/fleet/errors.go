package fleet

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// OnNode returns err with the name of a node in front, exactly once. Most errors of a transport already have it.
func OnNode(name string, err error) error { return nodeError{err, name} }

type nodeError struct {
	error
	node string
}

func (e nodeError) Error() string {
	return e.node + ": " + strings.TrimPrefix(e.error.Error(), e.node+": ")
}

func (e nodeError) Unwrap() error { return e.error }

// linkLost takes the errors of one request to all connected nodes. It returns an error if it has not reached most of
// them. Then the link of the workstation is the likely cause, and the other answers do not describe the cluster.
func linkLost(errs []error) error {
	lost := slices.DeleteFunc(slices.Clone(errs), func(err error) bool { return !errors.Is(err, transport.ErrConnection) })
	if len(lost) < safety.Majority(len(errs)) {
		return nil
	}
	return errors.Join(lost...)
}
