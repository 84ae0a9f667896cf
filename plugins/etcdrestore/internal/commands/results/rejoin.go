package results

import (
	"encoding/json"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/page"
)

// RejoinPlan is the output of a dry run of rejoin.
type RejoinPlan struct{ Plan *noderejoin.Plan }

// MarshalJSON encodes the plan.
func (r RejoinPlan) MarshalJSON() ([]byte, error) { return json.Marshal(r.Plan) }

// Words returns the result as text for the user.
func (r RejoinPlan) Words() string {
	var p page.Page
	p.Section("Member %s rejoins cluster %s", r.Plan.Node.Member, r.Plan.ClusterID)
	p.Fact("peer URL", "%s", strings.Join(r.Plan.PeerURLs, ", "))
	p.Fact("through", "%s", strings.Join(r.Plan.Endpoints, ", "))
	p.Fact("new data", "%s, as a learner at first", r.Plan.DataDir())
	if r.Plan.Node.Mode == noderestore.ModeSwap {
		p.Fact("old data", "%s moves to %s", r.Plan.Node.OldData, r.Plan.Node.NewData)
	} else {
		p.Fact("old data", "%s moves aside at the end, and a barrier keeps etcd from starting there", r.Plan.Node.OldData)
	}
	p.Fact("other files", "%s", ForeignWords(&r.Plan.Node))
	p.Fact("old member", "leaves the cluster, and does not come back if this fails")
	if service := r.Plan.Node.Service(); service != "" {
		p.Fact(service, "stays as it is")
	} else {
		p.Fact("etcd.yaml", "--initial-cluster and --initial-cluster-state=existing")
	}
	for _, e := range r.Plan.Node.Edits {
		p.Fact("", "volume %s: hostPath %s becomes %s", e.Volume, e.From, e.To)
	}
	for _, note := range r.Plan.Notes {
		p.Line("note: %s", note)
	}
	return p.String()
}

// RejoinReport is the output of rejoin -o json.
type RejoinReport struct {
	cli.TypeMeta
	Run        string `json:"run"`
	Outcome    string `json:"outcome"` // complete, rolled back
	Member     string `json:"member"`
	ClusterID  string `json:"clusterID"`
	DataDir    string `json:"dataDir"`    // of the new data
	OldDataDir string `json:"oldDataDir"` // of the old data
}

// NewRejoinReport returns the result of a rejoin.
func NewRejoinReport(run *journal.Run) RejoinReport {
	r := RejoinReport{TypeMeta: cli.Kind("NodeRejoin"), Run: run.Name, Outcome: string(run.State().Outcome)}
	plan, err := noderejoin.Decode(run.Plan())
	if err != nil { // a run with an invalid plan cannot be opened
		return r
	}
	r.Member = plan.Node.Member
	r.ClusterID = plan.ClusterID
	r.DataDir = plan.DataDir()
	r.OldDataDir = plan.OldDataDir()
	if r.Outcome == string(journal.RolledBack) {
		r.DataDir = plan.Node.OldData
		r.OldDataDir = ""
	}
	return r
}

// Words returns the result as text for the user.
func (r RejoinReport) Words() string {
	var p page.Page
	if r.Outcome == string(journal.RolledBack) {
		p.Section("Rolled back: run %s", r.Run)
		p.Fact("data", "%s, as before", r.DataDir)
		return p.String()
	}
	p.Section("Rejoined: run %s", r.Run)
	p.Fact("member", "%s of cluster %s, with a vote", r.Member, r.ClusterID)
	p.Fact("data", "%s", r.DataDir)
	p.Fact("old data", "%s, if there was any", r.OldDataDir)
	return p.String()
}
