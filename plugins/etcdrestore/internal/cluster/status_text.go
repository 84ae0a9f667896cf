package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Words returns the result as text that fits one screen. The verdict comes last, because the end of the
// output is always visible.
func (s clusterStatus) Words() string {
	var p output.Page
	s.headWords(&p)
	s.nodeWords(&p)
	printProblems(&p, s.Verdict.State, s.Unquoted())
	results.FailureWords(&p, s.failures(), s.Verdict.Message)

	p.Section("")
	p.Fold("", "  ", strings.ToUpper(s.Verdict.State)+": "+s.Verdict.Message)
	if len(s.Next) > 0 {
		p.Line("next:")
		if s.Recover != "" && s.Next[0] != s.Recover {
			p.Command(s.Recover)
			p.Command("# or step by step:")
		}
		for _, c := range s.Next {
			p.Command(c)
		}
	}
	return p.String()
}

func (s clusterStatus) headWords(p *output.Page) {
	title := "CONTROL PLANE"
	if s.onlyEtcd {
		title = output.Joined(" ", "ETCD", s.StatefulSet)
	} else if s.Kubernetes != nil {
		title = output.Joined(" ", title, s.Kubernetes.Cluster)
	}
	p.Section("%s, %s", title, s.Time.Format("2006-01-02 15:04:05 MST"))

	k := s.Kubernetes
	switch {
	case s.onlyEtcd:
	case k != nil && len(k.Nodes) == 0:
		p.Fact("API server:", "%s answers%s", k.Server, output.Prefixed(" through ", k.Through))
	case k != nil:
		ready := 0
		for _, n := range k.Nodes {
			if n.Ready {
				ready++
			}
		}
		p.Fact("API server:", "%s answers%s, %d of %s ready", k.Server, output.Prefixed(" through ", k.Through), ready, output.Count(len(k.Nodes), "node"))
	case s.KubernetesErr != "":
		p.Fact("API server:", "%s", clip(s.KubernetesErr, 2*(output.Columns-output.LabelWidth)))
	}

	p.Fact("Not checked:", "%s", results.Unchecked(s.Verdict.Unchecked, "check"))
	if s.ClusterID != "" {
		p.Fact("etcd:", "cluster %s", s.ClusterID)
	}
	p.Fact("Members:", "%s", strings.Join(s.memberNames(), ", "))
	s.backupWords(p)
}

// backupWords adds the known backups.
func (s clusterStatus) backupWords(p *output.Page) {
	if a := archivers.StatusOf(s.ControlPlane); a != nil {
		p.Fact("Archive:", "%s", clip(results.ArchiveSummary(a), 3*(output.Columns-output.LabelWidth)))
	} else if url := archivers.EndedURL(s.ControlPlane); url != "" {
		p.Fact("Archive:", "NOT ARCHIVING: no archiver runs. The last one wrote to %s. If you no longer need the archive: %s", url, hint.Plugin("archive remove").For(s.hints))
	} else if len(s.Backups) == 0 && s.lacksBackup() {
		p.Fact("Backup:", "NONE KNOWN: no archiver runs. See %s", hint.Plugin("ready").For(s.hints))
	}

	for _, k := range s.Backups {
		besidesArchive := k.Unsure && s.Backups[0].By == inventory.ByArchiver
		if k.By == inventory.ByCron && !besidesArchive {
			p.Fact("Backup:", "%s", clip(results.CronSummary(k, s.Time), 3*(output.Columns-output.LabelWidth)))
		}
	}
}

// lacksBackup reports whether a cluster that serves has no known backup. During an outage, other lines matter more.
func (s clusterStatus) lacksBackup() bool {
	serves := s.Verdict.State == topology.StateHealthy || s.Verdict.State == topology.StateDegraded
	silent := slices.ContainsFunc(s.Nodes, func(n topology.Node) bool { return n.Report == nil })
	return serves && !silent && s.StatefulSet == "" && len(s.Verdict.Snapshots) == 0
}

// memberNames returns the nodes of members whose names differ from their nodes. Plans contain the names
// of the members.
func (s clusterStatus) memberNames() (words []string) {
	for _, n := range s.Nodes {
		ownName := n.Report != nil && !n.Report.Etcd.Runner().LikeKubeadm()
		if ownName && n.Member != nil && n.Member.Name != n.Name {
			words = append(words, n.Member.Name+" on "+n.Name)
		}
	}
	return words
}

// clip shortens text from other programs, so that it cannot fill the screen.
func clip(text string, width int) string {
	return output.Shorten(strings.Join(strings.Fields(text), " "), width)
}

// nodeWords adds the table of the nodes. If the only node is this machine, it adds the output of node
// status.
func (s clusterStatus) nodeWords(p *output.Page) {
	switch {
	case len(s.Nodes) == 0:
		return
	case s.onlyThisNode():
		results.NodeWords(p, s.Nodes[0].Report)
		return
	}

	rows := make([][]string, 1+len(s.Nodes))
	for _, c := range s.columns() {
		rows[0] = append(rows[0], c.title)
		for i := range s.Nodes {
			cell := dash
			if n := &s.Nodes[i]; n.Report != nil || c.always {
				cell = c.cell(n)
			}
			rows[1+i] = append(rows[1+i], cell)
		}
	}

	p.Raw("")
	p.Table(rows)
}

// onlyThisNode reports whether the only node is this machine, and has answered.
func (s clusterStatus) onlyThisNode() bool {
	return s.here && len(s.Nodes) == 1 && s.Nodes[0].Report != nil
}

func (s clusterStatus) failures() []results.NodeFailure {
	if s.onlyThisNode() {
		return results.OwnFailure(s.Nodes[0].Report)
	}
	return results.Failures(s.Nodes)
}

// column is a column of the table of the nodes.
type column struct {
	title  string
	always bool // cell does not need the report of the node
	cell   func(*topology.Node) string
}

func (s clusterStatus) columns() []column {
	columns := []column{
		{"NODE", true, func(n *topology.Node) string { return n.Name }},
		{"ETCD", true, stateCell},
		{"ROLE", false, roleCell},
		{"REVISION", false, revisionCell},
		{"DB", false, func(n *topology.Node) string { return sizeCell(n.Report.Data.DBSize, n.Report.Data.DBSize > 0) }},
		{"FREE", false, func(n *topology.Node) string { return sizeCell(n.Report.Data.FreeSpace()) }},
		{"CERTS", false, func(n *topology.Node) string { return s.expiry(n.Report) }},
	}
	if s.onlyEtcd {
		return columns
	}
	return append(columns,
		column{"KUBELET", false, func(n *topology.Node) string { return kubeletWord(n.Report) }},
		column{"API", false, s.apiServer},
	)
}

func stateCell(n *topology.Node) string {
	if n.Excluded {
		return "excluded"
	}
	return stateWord(n.State)
}

func roleCell(n *topology.Node) string {
	switch {
	case n.Member == nil:
		return "none"
	case n.State == topology.Serving:
		return results.MemberRole(n.Report.Health)
	case n.Member.Learner:
		return "learner"
	}
	return dash
}

func revisionCell(n *topology.Node) string {
	if v := n.Report.Revision(); v > 0 && n.State != topology.NoEtcd {
		return fmt.Sprint(v)
	}
	return dash
}

func sizeCell(bytes int64, known bool) string {
	if !known {
		return dash
	}
	return output.Size(bytes)
}

// stateWord returns the text for a state in the table. JSON contains the original state.
func stateWord(s topology.State) string {
	switch s {
	case topology.Serving:
		return "serving"
	case topology.Hanging:
		return "hanging"
	case topology.Foreign:
		return "wrong data"
	case topology.Unseen:
		return "no access"
	}
	return string(s)
}

// dash is shown for a missing or unknown value.
const dash = "-"

// expiry returns the time until the first certificate expires.
func (s clusterStatus) expiry(r *topology.Report) string {
	var first *time.Time
	for _, c := range r.Certificates {
		if c.State == "bad" {
			return "BAD"
		}
		if c.Expires != nil && (first == nil || c.Expires.Before(*first)) {
			first = c.Expires
		}
	}
	if first == nil {
		return dash
	}
	return notation.Period(first.Sub(s.Time))
}

func kubeletWord(r *topology.Report) string {
	k := r.Kubelet
	switch {
	case r.Bare():
		return dash
	case !k.Running:
		return "down"
	case !k.Healthy:
		return "failing"
	}
	return "ok"
}

func (s clusterStatus) apiServer(n *topology.Node) string {
	r := n.Report
	etcdFails := n.State != topology.Serving && n.State != topology.NoEtcd
	noAnswer := s.Kubernetes == nil && s.KubernetesErr != "" && r.APIServer.Ready == nil
	for _, c := range r.Manifests.Components {
		switch {
		case c.Name != "kube-apiserver":
		case c.Container == nil && r.Runtime.Error != "":
			return "?"
		case c.Container == nil:
			return "none"
		case r.APIServer.Unready():
			return "unready"
		case c.Container.State == "running" && r.APIServer.ReadyError != "":
			return "up?" // it could not be asked
		case c.Container.State == "running" && (etcdFails || noAnswer):
			return "up?"
		case c.Container.State == "running":
			return "up" // short, to leave room for the names of the nodes
		default:
			return cmp.Or(c.Container.State, "?")
		}
	}
	return dash
}
