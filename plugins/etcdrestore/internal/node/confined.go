package node

import (
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// tooConfined returns an error if a confined helper pod sees so little of its node that a diagnosis would be wrong: without
// etcd's certificates, manifest or data, a healthy member looks down or damaged.
func tooConfined(f *node.Facts) error {
	if errors.Is(f.Live.Err, disk.ErrHidden) {
		return f.Live.Err
	}

	// A pod without the node's processes serves commands such as save, which need no more if etcd answers.
	if f.Kubelet.State.PID == 0 && f.Live.Err == nil {
		return nil
	}

	errs := []error{f.Manifests.Err}
	if !f.Data.Assumed { // while a run has disabled the manifest, the assumed directory may not be etcd's
		errs = append(errs, f.Data.Err, f.Data.SourceErr)
	}
	for _, err := range errs {
		if errors.Is(err, disk.ErrHidden) {
			return err
		}
	}
	return nil
}
