package results

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// CheckReport is the output of check -o json.
type CheckReport struct {
	cli.TypeMeta
	*proof.Report
}

// Words returns the result as text for the user.
func (r CheckReport) Words() string {
	var p output.Page
	if r.Run != "" {
		p.Section("After restore %s", r.Run)
	} else {
		p.Section("No restore is recorded: checks that need one are skipped")
	}
	for _, result := range r.Results {
		p.Fold(fmt.Sprintf("  %-8s %-12s ", result.State, result.Check), "                        ", result.Evidence)
	}
	if r.Err() == nil { // otherwise the error follows
		made := slices.DeleteFunc(slices.Clone(r.Results), func(c proof.Result) bool { return c.State == proof.NotRun })
		p.Section("All %s passed.", output.Count(len(made), "check"))
	}
	return p.String()
}
