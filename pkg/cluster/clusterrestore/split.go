package clusterrestore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// checkSplit completes the proof that nodes with the data of several clusters are one whole control plane.
func (req *Request) checkSplit(ctx context.Context) error {
	if req.Split == nil {
		return nil
	}
	members, err := req.Source.members(ctx)
	if err != nil {
		return err
	}

	err = req.Split.CheckMembers(members, req.Destroyed)
	switch {
	case errors.Is(err, topology.ErrMissingNode):
		return fmt.Errorf("%w: %w", preflight.ErrTwoQuorums, err)
	case err != nil:
		return fmt.Errorf("%w: %w", topology.ErrDisagree, err)
	}
	return nil
}

// isAlone reports whether a node of the plan is the only member of its old cluster.
func (req *Request) isAlone(r topology.Report) bool {
	planned, found := req.Nodes[r.Etcd.Name]
	return found && planned.Hostname == r.Hostname && len(r.Data.Members) == 1
}

// unreadClusters returns a voter without evidence for each node of a split whose revision is not known (I5). The member lists do
// not show that it is missing: it may have been a cluster of its own, with the same member ID as another node.
func (req *Request) unreadClusters() (all []revision.Evidence) {
	if req.Split == nil {
		return nil
	}
	for i, name := range req.members() {
		known := slices.ContainsFunc(req.Nodes[name].Evidence, func(e revision.Evidence) bool { return e.MemberID != 0 })
		if !known {
			unusedID := math.MaxUint64 - uint64(i)
			all = append(all, revision.Evidence{Source: name, Voters: map[uint64]string{unusedID: name}})
		}
	}
	return all
}
