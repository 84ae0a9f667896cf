package results

import (
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Verdict summarizes the state and contains the next steps.
type Verdict struct {
	State   string   `json:"state"`
	Message string   `json:"message"`
	Next    []string `json:"next"` // commands in the order in which to run them

	Unchecked []string `json:"unchecked,omitempty"` // the checks of the command node check that have no result, if etcd is healthy
}

// Unchecked names the checks without a result, and the command that runs them. It returns "" if there are none.
func Unchecked(names []string, command string) string {
	if len(names) == 0 {
		return ""
	}
	return strings.Join(names, ", ") + "; see " + command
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
	p.Fact("Not checked:", "%s", Unchecked(v.Unchecked, "node check"))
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
