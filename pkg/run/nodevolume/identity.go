package nodevolume

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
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
			noderun.ErrChanged, err.Error()), "make a new plan")
	}
	return nil
}

func (r *Run) peerURLs() []string { return r.member.URLs("initial-advertise-peer-urls") }
