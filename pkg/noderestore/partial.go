package noderestore

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/internal/kube/dangling"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// describeLoss sets Partial. For the result of a partial salvage, it returns what is lost, and what follows for Kubernetes.
func (s *Snapshot) describeLoss(ctx context.Context, f *snapshot.File) ([]string, error) {
	source, err := evidence.Of(f)
	if s.Partial = source.Loss != nil; !s.Partial {
		return nil, err
	}
	notes := source.Loss.Details()
	if kubernetes, err := f.Kubernetes(); !kubernetes {
		return notes, err
	}
	view, err := f.Keyspace()
	if err != nil {
		return nil, err
	}
	problems, err := dangling.Describe(ctx, view)
	return append(notes, problems...), f.Explain(err)
}
