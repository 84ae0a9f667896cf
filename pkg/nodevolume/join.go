package nodevolume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/schema"
)

// Cluster is the cluster that a member joins.
type Cluster struct {
	ID        string   // hexadecimal
	Endpoints []string // of the other members
}

// MayJoin checks that the cluster answers, and lets the work pod change its members. It changes nothing.
func (r *Run) MayJoin(ctx context.Context, c Cluster) error {
	return r.retry(ctx, c, func(client *etcdclient.Client, via etcdclient.MemberStatus, _ *etcdclient.Member) error {
		raw, err := client.Raw(via.Endpoint)
		if err != nil {
			return err
		}
		_, err = raw.RoleList(ctx) // it needs the role root, too
		return client.Explain(ctx, via.Endpoint, err)
	})
}

// Join replaces the member by a learner, and gives it the beginning of a log. With that, etcd joins the cluster even if its
// flags tell it to create a new one.
func (r *Run) Join(ctx context.Context, c Cluster) error {
	return r.retry(ctx, c, func(client *etcdclient.Client, via etcdclient.MemberStatus, own *etcdclient.Member) error {
		if own != nil && r.liveMember(ctx) == (datadir.Metadata{MemberID: own.ID, ClusterID: via.ClusterID}) {
			return nil // an earlier process or the pod's script has added it
		}
		if err := r.SetAside(ctx); err != nil {
			return err
		}
		if own != nil {
			if err := client.Remove(ctx, via.Endpoint, own.ID); err != nil {
				return err
			}
		}
		if err := client.ForgetGone(ctx, via.Endpoint); err != nil { // the old member may have raised an alarm
			return err
		}
		id, err := client.AddLearner(ctx, via.Endpoint, r.peerURLs())
		if err != nil {
			return err
		}
		if err := r.beginLog(datadir.Metadata{MemberID: id, ClusterID: via.ClusterID}); err != nil {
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
	return r.retry(ctx, c, func(client *etcdclient.Client, via etcdclient.MemberStatus, own *etcdclient.Member) error {
		switch {
		case own == nil:
			return fmt.Errorf("%w: another program has removed the new member", noderejoin.ErrCluster)
		case own.Learner:
			return client.Promote(ctx, via.Endpoint, own.ID)
		}
		return nil
	})
}

// change is a change of the membership through a member that serves. own is nil if the cluster does not list this member.
type change func(client *etcdclient.Client, via etcdclient.MemberStatus, own *etcdclient.Member) error

// retry repeats a change until it succeeds or ctx ends. etcd refuses changes for some seconds after a member has connected.
func (r *Run) retry(ctx context.Context, c Cluster, do change) error {
	cfg := r.member.Client()
	cfg.Endpoints = c.Endpoints
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return err
	}
	defer client.Close()
	var last error
	for {
		err := r.try(ctx, client, c.ID, do)
		if err == nil || errors.Is(err, noderejoin.ErrCluster) || errors.Is(err, etcdclient.ErrDenied) {
			return err
		}
		if ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return cmp.Or(last, err)
		case <-time.After(250 * time.Millisecond):
		}
	}
}

func (r *Run) try(ctx context.Context, client *etcdclient.Client, cluster string, do change) error {
	statuses := client.Members(ctx)
	at := slices.IndexFunc(statuses, func(s etcdclient.MemberStatus) bool {
		return s.Err == nil && s.Leader != 0 && !s.Learner && jsonfield.ID(s.ClusterID) == cluster
	})
	if at < 0 {
		return errors.Join(fmt.Errorf("no other member of cluster %s serves", cluster), statuses[0].Err)
	}
	members, err := client.MemberList(ctx, statuses[at].Endpoint)
	if err != nil {
		return err
	}
	for i, m := range members {
		if schema.SharesURL(m.PeerURLs, r.peerURLs()) {
			return do(client, statuses[at], &members[i])
		}
	}
	return do(client, statuses[at], nil)
}
