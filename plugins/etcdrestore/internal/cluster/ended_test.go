package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// TestEndedArchive checks that status reports a healthy cluster that is no longer archived, with the
// command that installs archivers. A node that does not answer may have an archiver.
func TestEndedArchive(t *testing.T) {
	t.Parallel()
	const url = "s3://backups/prod"
	was, never := &topology.Report{Archive: url}, &topology.Report{}
	for name, tc := range map[string]struct {
		reports []*topology.Report
		ended   bool
	}{
		"after a rebuild":      {[]*topology.Report{was, was, never}, true},
		"there never was one":  {[]*topology.Report{never, never}, false},
		"an archiver runs":     {[]*topology.Report{was, {Archive: url, Archiver: &inventory.ArchiverStatus{URL: url}}}, false},
		"one does not answer":  {[]*topology.Report{was, {Archive: url, Archiver: &inventory.ArchiverStatus{Pod: true, Trouble: "it does not answer"}}}, false},
		"a node is unreached":  {[]*topology.Report{was, nil}, false},
		"no nodes are reached": {nil, false},
	} {
		plane := &topology.ControlPlane{}
		plane.Verdict.State = topology.StateHealthy
		for _, r := range tc.reports {
			plane.Nodes = append(plane.Nodes, topology.Node{Name: "cp", Report: r})
		}
		o := &StatusOptions{}
		o.Options = cli.NewOptions()
		o.Program = cli.Plugin
		install := cli.Plugin + " archive install " + url
		if said := slices.Contains(o.Commands(plane), install); said != tc.ended {
			t.Errorf("%s: status prints %q", name, o.Commands(plane))
		}
		var p output.Page
		clusterStatus{ControlPlane: plane}.headWords(&p)
		if said := strings.Contains(p.String(), "NOT ARCHIVING: no archiver runs"); said != tc.ended {
			t.Errorf("%s:\n%s", name, p.String())
		}
	}
}
