package noderestore

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// describeLoss sets Partial. For the result of a partial salvage, it returns the consequences for Kubernetes. The notes of
// package restore already list the loss.
func (s *Snapshot) describeLoss(ctx context.Context, f *snapshot.File) ([]string, error) {
	source, err := evidence.Of(f)
	s.Partial = source.Loss != nil
	if !s.Partial {
		return nil, err
	}
	if kubernetes, err := f.Kubernetes(); !kubernetes {
		return nil, err
	}

	view, err := f.Keyspace()
	if err != nil {
		return nil, err
	}
	problems, err := contents.DescribeDangling(ctx, view)
	return problems, f.Explain(err)
}
