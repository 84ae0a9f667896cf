package results

import (
	"encoding/json"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// RejoinPlan is the output of a dry run of rejoin.
type RejoinPlan struct{ Plan *noderejoin.Plan }

// MarshalJSON encodes the plan.
func (r RejoinPlan) MarshalJSON() ([]byte, error) { return json.Marshal(r.Plan) }

// Words returns the result as text for the user.
func (r RejoinPlan) Words() string {
	var p output.Page
	p.Section("Member %s rejoins cluster %s", r.Plan.Node.Member, r.Plan.ClusterID)
	p.Fact("Peer URL:", "%s", strings.Join(r.Plan.PeerURLs, ", "))
	p.Fact("Endpoints:", "%s", strings.Join(r.Plan.Endpoints, ", "))

	p.Fact("New data:", "%s, as a learner at first", r.Plan.Node.DataDir())
	if r.Plan.Node.Mode == noderun.ModeSwap {
		p.Fact("Old data:", "%s moves to %s", r.Plan.Node.OldData, r.Plan.Node.NewData)
	} else {
		p.Fact("Old data:", "%s moves aside at the end, and a barrier keeps etcd from starting there", r.Plan.Node.OldData)
	}
	if r.Plan.Aside != "" {
		p.Fact("Older data:", "etcd's files in %s move to %s", r.Plan.Node.NewData, r.Plan.Aside)
	}
	p.Fact("Other files:", "%s", ForeignWords(&r.Plan.Node))

	p.Fact("Old member:", "is removed, and is not added back if the rejoin fails")
	if service := r.Plan.Node.Service(); service != "" {
		p.Fact(service, "unchanged")
	} else {
		p.Fact("etcd.yaml:", "--initial-cluster and --initial-cluster-state=existing")
	}
	for _, e := range r.Plan.Node.Edits {
		p.Fact("", "volume %s: hostPath %s becomes %s", e.Volume, e.From, e.To)
	}

	for _, note := range r.Plan.Notes {
		p.Line("Note: %s", note)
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

// NewRejoinReport returns the report of a finished run. plan is nil if it cannot be read.
func NewRejoinReport(run, outcome string, plan *nodeapi.RunPlan) RejoinReport {
	r := RejoinReport{TypeMeta: cli.Kind("NodeRejoin"), Run: run, Outcome: outcome}
	if plan != nil {
		r.Member = plan.Member
		r.ClusterID = plan.ClusterID
		r.DataDir, r.OldDataDir = plan.DataDirs(outcome)
	}
	return r
}

// Words returns the result as text for the user.
func (r RejoinReport) Words() string {
	var p output.Page
	if r.Outcome == string(journal.RolledBack) {
		p.Section("Rolled back: run %s", r.Run)
		p.Fact("Data:", "%s, as before", r.DataDir)
		return p.String()
	}
	p.Section("Rejoined: run %s", r.Run)
	p.Fact("Member:", "%s, a voting member of cluster %s", r.Member, r.ClusterID)
	p.Fact("Data:", "%s", r.DataDir)
	p.Fact("Old data:", "%s, if there was any", r.OldDataDir)
	return p.String()
}
