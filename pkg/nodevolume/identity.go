package nodevolume

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/schema"
)

// CheckPlan checks that a plan has the member with its own name and peer URLs. Otherwise the restored members would
// never reach each other. It changes nothing.
func (r *Run) CheckPlan(plan *noderestore.Plan) error {
	cluster, err := plan.Decision.Cluster()
	if err != nil {
		return err
	}
	if err := cluster.CheckAdvertised(r.member.Flag("name"), r.peerURLs()); err != nil {
		return hint.New(fmt.Errorf("%.0wthe plan does not match the settings of etcd: %s",
			noderestore.ErrChanged, err.Error()), "make a new plan")
	}
	return nil
}

// CheckListed checks that the member's name and peer URLs identify the same member of a cluster, or none. Otherwise a
// rejoin would remove another member, or leave the old one as a voter. It changes nothing.
func (r *Run) CheckListed(ctx context.Context, c Cluster) error {
	name := r.member.Flag("name")
	return r.retry(ctx, c, func(client *etcdclient.Client, via etcdclient.MemberStatus, own *etcdclient.Member) error {
		if own != nil && own.Name == name { // several members may have etcd's default name
			return nil
		}
		members, err := client.MemberList(ctx, via.Endpoint)
		for _, m := range members {
			// A member has no name until it has started.
			if m.Name == name || m.Name != "" && schema.SharesURL(m.PeerURLs, r.peerURLs()) {
				return r.errListed(m)
			}
		}
		return err
	})
}

func (r *Run) errListed(m etcdclient.Member) error {
	err := fmt.Errorf("%.0wthe cluster lists member %q at %s, but the pod is %q at %s", noderejoin.ErrCluster,
		m.Name, strings.Join(m.PeerURLs, ","), r.member.Flag("name"), strings.Join(r.peerURLs(), ","))
	return hint.New(err, "correct --name or --initial-advertise-peer-urls in the StatefulSet; only if that member "+
		"is this pod with earlier settings, remove it in another pod: etcdctl member remove %x", m.ID)
}

func (r *Run) peerURLs() []string { return r.member.URLs("initial-advertise-peer-urls") }
