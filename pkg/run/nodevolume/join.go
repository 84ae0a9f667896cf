package nodevolume

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Cluster is the cluster that a member joins.
type Cluster struct {
	ID        string   // hexadecimal
	Endpoints []string // of the other members
}

// MayJoin checks that the cluster answers, and lets the work pod change its members. It changes nothing.
func (r *Run) MayJoin(ctx context.Context, c Cluster) error {
	return r.cluster(c).Retry(ctx, func(ctx context.Context, v noderun.ClusterView) error {
		raw, err := v.Client.Raw(v.Via.Endpoint)
		if err != nil {
			return err
		}
		_, err = raw.RoleList(ctx) // it needs the role root, too
		return v.Client.Explain(ctx, v.Via.Endpoint, err)
	})
}

// Report returns the facts for the rules of a rejoin. It changes nothing.
func (r *Run) Report(ctx context.Context, c Cluster, facts *node.Facts) (report *safety.Rejoin, err error) {
	err = r.cluster(c).Retry(ctx, func(ctx context.Context, v noderun.ClusterView) error {
		old := v.OldMember(ctx, facts, false)
		report = v.Report(ctx, &facts.Etcd, r.member.Data.Path)
		report.Old = old
		return ctx.Err()
	})
	return report, err
}

func (r *Run) cluster(c Cluster) noderun.ServingCluster {
	return noderun.ServingCluster{Config: r.member.Client(), ID: c.ID, Endpoints: c.Endpoints, PeerURLs: r.peerURLs()}
}

// Join replaces the member by a learner, and gives it the beginning of a log. With that, etcd joins the cluster even if its
// flags tell it to create a new one.
func (r *Run) Join(ctx context.Context, c Cluster) error {
	return r.cluster(c).Retry(ctx, func(ctx context.Context, v noderun.ClusterView) error {
		if v.Own != nil && r.liveMember(ctx) == (datadir.Metadata{MemberID: v.Own.ID, ClusterID: v.Via.ClusterID}) {
			return nil // an earlier process or the pod's script has added it
		}

		if err := r.SetAside(ctx); err != nil {
			return err
		}
		id, err := v.AddLearner(ctx)
		if err != nil {
			return err
		}

		if err := r.beginLog(datadir.Metadata{MemberID: id, ClusterID: v.Via.ClusterID}); err != nil {
			return err
		}
		return r.place(ctx, id)
	})
}

// liveMember returns the IDs in the log that etcd uses, or zero.
func (r *Run) liveMember(ctx context.Context) datadir.Metadata {
	if s, _ := evidence.FromRunning(ctx, r.member.Data.Path, r.liveLog()); s.MemberID != 0 {
		return datadir.Metadata{MemberID: s.MemberID, ClusterID: s.ClusterID}
	}
	if log, err := datadir.ReadInfo(ctx, cmp.Or(r.liveLog(), datadir.WALDir(r.member.Data.Path))); err == nil { // etcd has not started yet
		return datadir.Metadata{MemberID: log.MemberID, ClusterID: log.ClusterID}
	}
	return datadir.Metadata{}
}

// beginLog stages the log that etcd itself would write as a new member.
func (r *Run) beginLog(ids datadir.Metadata) error {
	log, err := datadir.EncodeJoiningWAL(ids)
	if err != nil {
		return err
	}
	dir := cmp.Or(r.logOf("new"), datadir.WALDir(r.file("new")))
	if err := errors.Join(r.beginNew(), r.makeDirs(r.file("new", "member"), dir)); err != nil {
		return err
	}
	return errors.Join(r.fs.WriteFile(filepath.Join(dir, datadir.WALName(0, 0)), log), r.fs.SyncDir(dir))
}

// Promote gives the learner a vote as soon as it has the data of the leader.
func (r *Run) Promote(ctx context.Context, c Cluster) error {
	return r.cluster(c).Retry(ctx, noderun.Promote)
}
