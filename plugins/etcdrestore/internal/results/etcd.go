package results

import (
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Verdict summarizes the state and contains the next steps.
type Verdict struct {
	State   string   `json:"state"`
	Message string   `json:"message"`
	Next    []string `json:"next"` // commands in the order in which to run them
}

// InEtcd returns the command that runs etcdctl in the container of a node's etcd, or on the node if a
// systemd unit runs etcd.
func InEtcd(r *topology.Report, args string) string {
	if !r.Etcd.Runner().InPod() {
		client := nodesetup.Certificate{CA: r.Etcd.Client["cacert"], Cert: r.Etcd.Client["cert"], Key: r.Etcd.Client["key"]}
		return nodesetup.Etcd{Endpoint: r.Health.Endpoint, InPod: client}.Etcdctl(args)
	}
	var id string
	for _, c := range r.Manifests.Components {
		if c.Name == "etcd" && c.Container != nil {
			id = fmt.Sprintf("%.13s", c.Container.ID)
		}
	}
	return r.Setup.InEtcd(id, args)
}

// MemberRole returns the role of a member in its cluster.
func MemberRole(h topology.Health) string {
	switch {
	case h.IsLeader:
		return "leader"
	case h.Learner:
		return "learner"
	}
	return "follower"
}

// Words adds the verdict to the page.
func (v Verdict) Words(p *output.Page) {
	p.Section("")
	p.Fold("", "  ", strings.ToUpper(v.State)+": "+v.Message)
	if len(v.Next) == 0 {
		return
	}
	p.Line("next:")
	for _, c := range v.Next {
		p.Command(c)
	}
}
