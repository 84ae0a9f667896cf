package disk

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ViewVariable is the environment variable that both kinds of pods set. Its value is the root directory of the node, or empty in
// a confined pod.
const ViewVariable = "ETCD_RESTORE_HOST_ROOT"

// ErrHidden is returned for a path that a confined pod cannot see.
var ErrHidden = errors.New("not visible in a confined helper pod, only with --ssh")

// HiddenError returns ErrHidden for a path, with a hint.
func HiddenError(path string) error {
	return hint.New(fmt.Errorf("%s is %w", path, ErrHidden), "connect to the nodes over ssh: --ssh root@HOST")
}

// InPod reports whether this process runs in a helper pod or in the pod of a job.
func InPod() bool {
	_, set := os.LookupEnv(ViewVariable)
	return set
}

// IsHidden reports whether this process is in a confined pod, and an absolute path leads out of the pod's mounts. Such a path
// may exist on the node.
func IsHidden(path string) bool {
	if !InPod() || os.Getenv(ViewVariable) != "" {
		return false
	}

	mounted, _ := ParseMountinfo(Mountinfo) // without the table, no path is known to be visible
	return outside(mounted, path)
}

// outside reports whether an absolute path leads to none of the mount points, except for the root directory.
func outside(mounted []string, path string) bool {
	if !strings.HasPrefix(path, "/") {
		return false
	}

	target := Locate("", path)
	return !slices.ContainsFunc(mounted, func(point string) bool {
		return target == point || strings.HasPrefix(target, point+"/")
	})
}
