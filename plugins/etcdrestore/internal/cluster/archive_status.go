package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/archiverstatus"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchiveStatus returns the command "archive status".
func NewCmdArchiveStatus(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &ArchiveStatusOptions{&shared.ClusterOptions{Options: opts, Streams: streams, Pods: shared.PodOptions{Clients: true}}}
	cmd := &cobra.Command{
		Use:         "status",
		Short:       "Show whether this cluster is archived",
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Long: `Show the state of the archive, as reported by the archivers on the nodes. This
also works without an API server, with --ssh HOST for each node.

It also shows the CronJobs that prune and copy the archive, and warns if one
fails or is overdue. If none prunes, it estimates how much the archive grows.

To inspect the content of the archive without the cluster, use
"etcdctl-snapshot-x status URL".

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Interrupted),
		Example: `  kubectl etcd-restore archive status`,
		Args:    command.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return command.Run(cmd, o) },
	}
	o.AddFlags(cmd.Flags())
	return cmd
}

// ArchiveStatusOptions contains the flags of archive status.
type ArchiveStatusOptions struct{ *shared.ClusterOptions }

// Run asks the archivers.
func (o *ArchiveStatusOptions) Run(ctx context.Context) error {
	nodes, err := connect(ctx, o.ClusterOptions)
	if err != nil {
		return err
	}
	defer o.Leave(nodes)
	plane, err := survey(ctx, o.ClusterOptions, nodes, shared.NodeTimeout, topology.Choice{})
	if err != nil {
		return err
	}
	archive := archiveOf(plane)
	if archive == nil {
		return o.noArchiver(plane)
	}
	archive.program, archive.way = o.Program, o.Way()
	archive.JobsUnknown = "the archivers are not pods, and timers of systemd are not checked"
	if slices.ContainsFunc(archive.Nodes, func(n nodeArchiver) bool { return n.Pod }) {
		archive.Jobs, archive.JobsUnknown = jobStates(ctx, o.ClusterOptions, plane)
	}
	archive.estimate(archive.URL, archive.sample())
	return o.Print(o.Streams.Out, archive)
}

// noArchiver returns the error if no node has reported an archiver. It only advises to install archivers if the
// nodes on which they would run have answered.
func (o *ArchiveStatusOptions) noArchiver(plane *topology.ControlPlane) error {
	const ssh = "add the control-plane nodes, where archivers run: --ssh root@HOST,root@HOST ..."
	var silent []string
	asked := false
	for _, n := range plane.Nodes {
		if n.Report == nil {
			silent = append(silent, n.Name)
		}
		asked = asked || mayArchive(n)
	}
	switch {
	case asked || lastArchive(plane) != "":
		return output.WithHint(errNoArchive, "%s", o.begin(plane))
	case len(silent) > 0:
		return output.WithHint(fmt.Errorf("it is not known whether this cluster is archived: no answer from %s", shared.AndList(silent)), ssh)
	}
	return output.WithHint(errors.New("it is not known whether this cluster is archived: only hosts of etcd were asked, and they run no archiver"), ssh+withoutKubernetes)
}

// mayArchive reports whether a node has answered, and gets a pod from archive install. Hosts that only run etcd do
// not, because they are not nodes in Kubernetes.
func mayArchive(n topology.Node) bool { return n.Report != nil && n.Report.Role.HasAPIServer() }

// lastArchive returns the URL of the archive that an archiver on the nodes has last used, or "".
func lastArchive(plane *topology.ControlPlane) (url string) {
	for _, n := range plane.Nodes {
		if n.Report != nil {
			url = cmp.Or(n.Report.Archive, url)
		}
	}
	return url
}

// begin returns how to install archivers, or how to repair the cluster first.
func (o *ArchiveStatusOptions) begin(plane *topology.ControlPlane) string {
	url := "URL"
	if last := lastArchive(plane); last != "" {
		url = output.Quote(last)
	}
	if state := plane.Verdict.State; url != "URL" && state != topology.StateHealthy && state != topology.StateExternal {
		return fmt.Sprintf("the last archiver wrote to %s; first repair the cluster: %s", url, o.Command("status"))
	}
	return "to archive this cluster: " + o.Command("archive install "+url)
}

// archiveStatus is the output of archive status -o json.
type archiveStatus struct {
	shared.TypeMeta
	URL      string         `json:"url"`
	Time     time.Time      `json:"time"` // of the answers
	Until    *time.Time     `json:"until,omitempty"`
	Revision int64          `json:"revision"`
	Late     bool           `json:"late"` // the archive is older than it should be
	Proven   *time.Time     `json:"proven,omitempty"`
	Drilled  *time.Time     `json:"drilled,omitempty"` // when a restore was last tested
	PKI      *pkiStatus     `json:"pki,omitempty"`     // certificates and keys for new machines; nil if the archive cannot contain them
	Nodes    []nodeArchiver `json:"nodes"`
	Missing  []string       `json:"missing,omitempty"` // nodes where no archiver answers; they may be new
	Risks    []bucket.Risk  `json:"risks,omitempty"`   // settings of the store with which the archive can be lost, or that could not be read
	archiveOutlook

	program string
	way     string // flags that connect to the same cluster
}

type nodeArchiver struct {
	Node string `json:"node"`
	archiverstatus.Status
}

// archiveOf returns the state of the cluster's archive, or nil if there is no archiver. The archivers
// can have different information, so the newest is used.
func archiveOf(plane *topology.ControlPlane) *archiveStatus {
	var a *archiveStatus
	if plane == nil {
		return nil
	}
	for _, n := range plane.Nodes {
		if n.Report == nil || n.Report.Archiver == nil {
			continue
		}
		s := *n.Report.Archiver
		if a == nil {
			a = &archiveStatus{TypeMeta: shared.Kind("ArchiveStatus"), Time: plane.Time}
		}
		a.URL = cmp.Or(a.URL, s.URL)
		if a.Until == nil || s.Until != nil && s.Until.After(*a.Until) {
			a.Until, a.Revision = s.Until, s.Revision
		}
		if a.Proven == nil || s.Proven != nil && s.Proven.After(*a.Proven) {
			a.Proven = s.Proven
		}
		if a.Drilled == nil || s.Drilled != nil && s.Drilled.After(*a.Drilled) {
			a.Drilled = s.Drilled
		}
		for _, r := range s.Risks {
			if !slices.Contains(a.Risks, r) {
				a.Risks = append(a.Risks, r)
			}
		}
		a.Nodes = append(a.Nodes, nodeArchiver{n.Name, s})
	}
	if a != nil {
		for _, n := range plane.Nodes {
			if a.Nodes[0].Pod && mayArchive(n) && (n.Report.Archiver == nil || n.Report.Archiver.URL == "") {
				a.Missing = append(a.Missing, n.Name)
			}
		}
		a.Late = archiverstatus.Status{Until: a.Until}.Late(a.Time)
		a.PKI = pkiOf(plane)
	}
	return a
}

// endedArchive returns the URL of the last archive if no archiver runs any more. It returns "" if an
// archiver may be running on a node that did not answer.
func endedArchive(plane *topology.ControlPlane) (url string) {
	for _, n := range plane.Nodes {
		if n.Report == nil || n.Report.Archiver != nil {
			return ""
		}
		url = cmp.Or(url, n.Report.Archive)
	}
	return url
}

// unarchived returns the URL of an archive whose archivers a restore has removed, because the snapshot
// is older than their pods. It returns "" if there are archivers, or if that is not known.
func unarchived(ctx context.Context, o *shared.ClusterOptions, before *topology.ControlPlane) string {
	a := archiveOf(before)
	if a == nil || !a.Nodes[0].Pod {
		return ""
	}
	config, err := o.RESTConfig()
	if err != nil {
		return ""
	}
	pods, err := archivepods.Connect(shared.ForManyRequests(config))
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, shared.NodeTimeout)
	defer cancel()
	if installed, err := pods.Installed(ctx); err != nil || installed {
		return ""
	}
	return a.URL
}

// summary returns one line for the output of status.
func (a *archiveStatus) summary() string {
	text := cmp.Or(a.URL, "installed") + ", " + a.behind()
	if a.Late {
		text += ": NOT ARCHIVING"
		for _, n := range a.Nodes {
			if n.Trouble != "" {
				return text + ", " + n.Node + ": " + n.Trouble
			}
		}
	}
	if slices.ContainsFunc(a.Risks, func(r bucket.Risk) bool { return r.Kind == bucket.RiskExpiry && r.Text != "" }) {
		text += "; a rule of the store deletes its objects: see archive status"
	}
	if todo := a.PKI.todo(); todo != "" {
		text += "; " + todo + ": see archive status"
	}
	return text
}

func (a *archiveStatus) behind() string {
	if a.Until == nil {
		return "nothing yet"
	}
	return shared.Ago(max(0, a.Time.Sub(*a.Until))) + " behind"
}

// late adds a warning if the archive is behind, with what is known about the cause.
func (a *archiveStatus) late(p *shared.Page) {
	if !a.Late {
		return
	}
	const warning = "NOT ARCHIVING: "
	if slices.ContainsFunc(a.Nodes, func(n nodeArchiver) bool { return n.Trouble != "" }) {
		p.Fact("warning", warning+"the errors of the archivers are below")
		return
	}
	cause := "no archiver reports an error"
	if i := slices.IndexFunc(a.Nodes, func(n nodeArchiver) bool { return n.Spooled > 0 }); i >= 0 {
		cause = fmt.Sprintf("the store has not confirmed %s from %s, so it is slow or does not answer", output.Size(a.Nodes[i].Spooled), a.Nodes[i].Node)
	} else if a.Until == nil {
		cause = "the first snapshot is not stored yet"
	}
	p.Fact("warning", warning+"%s. See the logs of the archivers:", cause)
	if a.Nodes[0].Pod {
		p.Command("kubectl -n " + archivepods.Namespace + " logs --prefix -l app.kubernetes.io/name=" + archivepods.Name)
	} else {
		p.Command("journalctl -u etcd-archive")
	}
}

// drillEvery is the maximum age of the last restore test, before archive status recommends a new one.
const drillEvery = 31 * 24 * time.Hour

// drilled adds when a restore was last tested.
func (a *archiveStatus) drilled(p *shared.Page) {
	if a.URL == "" {
		return
	}
	said := "no restore was tested yet"
	if a.Drilled != nil {
		said = "a restore worked " + shared.Ago(max(0, a.Time.Sub(*a.Drilled))) + " ago"
	}
	switch {
	case a.Drilled != nil && a.Time.Sub(*a.Drilled) <= drillEvery:
	case onlyOnNodes(a.URL):
		said += ". This machine does not have the directory of the archive: mount it here, or run archive drill on a machine that has it"
	default:
		said += ". To check that you still have the right key, test a restore:"
		defer p.Command(a.program + " archive drill " + output.Quote(a.URL))
	}
	p.Fact("restore test", "%s", said)
}

func (a *archiveStatus) Words() string {
	var p shared.Page
	p.Fact("archive", "%s", cmp.Or(a.URL, "unknown: no archiver answers"))
	p.Fact("up to", "revision %d, %s", a.Revision, a.behind())
	a.late(&p)
	if a.Proven != nil {
		p.Fact("proof", "it matched a snapshot of another member %s ago", shared.Ago(a.Time.Sub(*a.Proven)))
	}
	a.drilled(&p)
	a.keptPKI(&p)
	a.describe(&p, a.URL, a.Time)
	for _, r := range a.Risks {
		switch {
		case r.Fix != "":
			p.Fact("at risk", "%s. To fix this:", r.Text)
			p.Command(r.Fix)
		default:
			p.Fact("at risk", "%s", r.Text) // nothing, if it is unknown
		}
	}
	rows := [][]string{{"NODE", "ARCHIVER", "NOT STORED"}}
	for _, n := range a.Nodes {
		does := "stands by"
		switch {
		case n.Writing && a.Late:
			does = "tries to write"
		case n.Writing:
			does = "writes"
		case n.URL == "":
			does = "no answer"
		}
		rows = append(rows, []string{n.Node, does, output.Size(n.Spooled)})
	}
	p.Raw("")
	p.Table(rows)
	for _, n := range a.Nodes {
		if n.Trouble != "" {
			p.Fold("", "  ", fmt.Sprintf("%s: %s", n.Node, n.Trouble))
		}
	}
	if len(a.Missing) > 0 {
		p.Line("no archiver answers on %s. If a node is new, install its archiver:", strings.Join(a.Missing, ", "))
		url := "URL"
		if a.URL != "" {
			url = output.Quote(a.URL)
		}
		p.Command(a.program + " archive install " + url + a.way)
	}
	return p.String()
}
