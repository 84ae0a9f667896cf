package preflight

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// answering returns an error for each old member that the user called destroyed although its etcd
// answers. If nothing answers at an address, that proves nothing.
func (s *subject) answering(ctx context.Context, old []schema.Member) []Finding {
	client, err := rendezvous.NewClient(s.peerFiles())
	if err != nil {
		return nil // EtcdCertificates reports it
	}

	errs := task.Map(old, func(m schema.Member) error {
		if m.IsLearner || isPlanned(s.Cluster, m) || !slices.ContainsFunc(s.Destroyed, m.Is) {
			return nil
		}

		for _, u := range m.PeerURLs {
			if state, err := client.Ask(ctx, u); err == nil && s.isOld(state.ClusterID) {
				return hint.New(fmt.Errorf("%w: member %q was named as destroyed, but its etcd answers at %s", ErrTwoQuorums, m.Label(), u),
					"if the cluster still works, nothing has to be restored; otherwise include that member:%s", hint.Command{}.Flag("member", memberValues([]schema.Member{m})...).Words())
			}
		}
		return nil
	})
	return bad(errs...)
}

// isOld reports whether the answering cluster can be the one to restore.
func (s *subject) isOld(id uint64) bool {
	old := s.Facts.Data.Source.ClusterID
	return id != 0 && (old == 0 || id == old || s.report().StartedEmpty())
}
