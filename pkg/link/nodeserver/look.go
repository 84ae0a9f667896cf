package nodeserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
)

// Look returns the facts about the node. It returns an error if there is neither Kubernetes nor etcd.
func (s Server) Look(ctx context.Context) (*node.Facts, error) {
	return s.lookAt(ctx, s.config())
}

// Diagnose is like Look, but also checks the complete database of a stopped member.
func (s Server) Diagnose(ctx context.Context, tryEtcd ...string) (*node.Facts, error) {
	cfg := s.config()
	cfg.CheckData = true
	cfg.TryEtcd = tryEtcd
	return s.lookAt(ctx, cfg)
}

func (s Server) lookAt(ctx context.Context, cfg node.Config) (*node.Facts, error) {
	facts := node.Look(ctx, cfg)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := tooConfined(facts); err != nil {
		return nil, err
	}
	if isBare(facts) {
		return nil, hint.New(fmt.Errorf("%w: there is no %s, and no kubelet is configured", nodeapi.ErrNoNode, facts.Manifests.Path),
			"run it on a control-plane node, or give --rootfs for the files of another one")
	}
	if s.Seen != nil {
		s.Seen(facts)
	}
	return facts, nil
}

// isBare reports whether there are no traces of a control plane or of etcd: no manifests, no kubelet
// configuration and no runs. All of them may be on a disk that is not mounted.
func isBare(f *node.Facts) bool {
	unconfigured := errors.Is(f.Manifests.Err, fs.ErrNotExist) && errors.Is(f.Kubelet.ConfigErr, fs.ErrNotExist)
	hasTraces := len(f.Runs.Runs) > 0 || len(f.Unmounted) > 0
	return f.Nothing() && unconfigured && !hasTraces
}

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
