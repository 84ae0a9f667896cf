package safety

import (
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ErrForced describes an etcd whose settings still have the flag of a recovery by hand.
var ErrForced = errors.New("etcd has --force-new-cluster, so each start removes all other members, and can drop the last writes")

// Forced returns ErrForced for a node. settings is the place of its flags.
func Forced(node, settings string) error {
	return hint.New(fmt.Errorf("%s: %w", node, ErrForced), "remove --force-new-cluster from %s", settings)
}
