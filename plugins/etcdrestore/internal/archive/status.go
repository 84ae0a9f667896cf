package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchiveStatus returns the command "archive status".
func NewCmdArchiveStatus(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchiveStatusOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams, Pods: cli.PodOptions{Clients: true}}}
	cmd := &cobra.Command{
		Use:         "status [URL]",
		Short:       "List the backups, and show whether they are up to date",
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.Itself: "", archivecmd.OnNodes: ""},
		Long: `Lists the time, size and location of each snapshot. The list needs no key.

Without a URL, the command asks the nodes for their archivers and their nightly
cron job. If the API servers are down, add --ssh with all nodes. It warns if a
prune or copy CronJob fails or is overdue. Without a prune CronJob, it estimates
the archive's growth.

With a bucket or a directory of this machine, it needs no cluster.

The exit code is 4 if the output says NOT ARCHIVING or OVERDUE, or if the newest
state of a backup cannot be restored.`,
		Example: `  kubectl etcd-restore archive status
  kubectl etcd-restore archive status s3://backups/prod
  kubectl etcd-restore archive status cp1:/var/backups/etcd
  kubectl etcd-restore archive status --statefulset milvus/etcd`,
		Args: optional(oneURL),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.URL = strings.Join(args, "")
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	o.StatefulSet.AddFlags(cmd.Flags())
	return cmd
}

// ArchiveStatusOptions contains the flags of archive status.
type ArchiveStatusOptions struct {
	*cli.ClusterOptions
	URL string // "": the backups that the cluster knows
}

// Run prints the status.
func (o *ArchiveStatusOptions) Run(ctx context.Context) error {
	s, err := o.status(ctx)
	if err != nil {
		return err
	}
	s.hints = o.Hints()
	s.restoreHints = o.Hints()
	s.restoreHints.Flags = o.Way(s.etcdLogins...)
	s.estimate(s.URL, s.sample())
	return cmp.Or(o.Print(o.Streams.Out, s), s.verdict(), s.undecided())
}

func (o *ArchiveStatusOptions) status(ctx context.Context) (*archiveStatus, error) {
	if o.URL == "" {
		return targetOf(o.ClusterOptions).status(ctx, o)
	}
	if err := o.StatefulSet.RefuseNodePaths(o.URL); err != nil {
		return nil, err
	}

	archives := &cli.NodeArchives{Access: &o.Archives}
	if notation.IsNodePath(o.URL) {
		nodes, err := cli.Open(ctx, o.ClusterOptions)
		if err != nil {
			return nil, err
		}
		defer o.Disconnect(nodes.Nodes)
		archives.Fleet = nodes
	}
	defer archives.Close()
	return statusOfList([]listedBackup{list(ctx, archives, o.URL)}, time.Now().UTC().Truncate(time.Second))
}

func (onHosts) status(ctx context.Context, o *ArchiveStatusOptions) (*archiveStatus, error) {
	nodes, err := cli.Open(ctx, o.ClusterOptions)
	if err != nil {
		return nil, err
	}
	defer o.Disconnect(nodes.Nodes)

	plane, err := nodes.Survey(ctx, fleet.SurveyRequest{})
	if err != nil {
		return nil, err
	}

	archive := archiveOf(plane)
	known := plane.KnownBackups()
	hasCron := slices.ContainsFunc(known, func(k inventory.KnownBackup) bool { return k.By == inventory.ByCron })
	if archive == nil && !hasCron {
		if len(known) > 0 && o.Format == cli.Text {
			o.Say("To list what the last archiver has stored:")
			fmt.Fprintln(o.Streams.ErrOut, "  "+output.Clean(hint.Plugin("archive status", known[0].Location).For(o)))
		}
		if err := fleet.Unasked(nodes.Nodes); err != nil { // another node may have an archiver
			return nil, err
		}
		return nil, o.noArchiver(plane)
	}

	archives := &cli.NodeArchives{Access: &o.Archives, Fleet: nodes, Plane: plane}
	defer archives.Close()
	backups := listKnown(ctx, archives, withChoice(ctx, archives, known))
	if archive == nil {
		return statusOfList(backups, plane.Time)
	}

	useRecords(plane, backups)
	archive = archiveOf(plane)
	archive.Backups = backups
	archive.etcdLogins = o.EtcdLogins(plane)
	archive.JobsUnknown = "the archivers are not pods, and systemd timers are not checked"
	if slices.ContainsFunc(archive.Nodes, func(n archivers.Archiver) bool { return n.Pod }) {
		archive.Jobs, archive.JobsUnknown = o.JobStates(ctx, plane)
	}
	return archive, nil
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
		asked = asked || archivers.MayRunOn(n)
	}

	switch unmounted := archivers.UnmountedOn(plane); {
	case len(unmounted) > 0:
		return fmt.Errorf("%w: NOT ARCHIVING on %s: %s", archivers.ErrNotCurrent, unmounted[0].Node, unmounted[0].Error)
	case archivers.LastURL(plane) != "":
		return output.WithHint(fmt.Errorf("%w: NOT ARCHIVING: %w", archivers.ErrNotCurrent, errNoArchive), "%s", o.begin(plane))
	case asked:
		return output.WithHint(errNoArchive, "%s", o.begin(plane))
	case len(silent) > 0:
		return output.WithHint(fmt.Errorf("it is not known whether this cluster is archived: no answer from %s", notation.List(silent)), ssh)
	}
	return output.WithHint(errors.New("it is not known whether this cluster is archived: only etcd hosts were asked, and they run no archiver"), "%s; %s", ssh, withoutKubernetes())
}

// begin returns how to install archivers, or how to repair the cluster first.
func (o *ArchiveStatusOptions) begin(plane *topology.ControlPlane) string {
	url := archivers.LastURL(plane)
	if url == "" {
		return "to archive this cluster: " + archivers.FirstInstall().For(o)
	}
	if state := plane.Verdict.State; state != topology.StateHealthy && state != topology.StateExternal {
		return fmt.Sprintf("the last archiver wrote to %s; first repair the cluster: %s", output.Quote(url), hint.Plugin("status").For(o))
	}
	return "to archive this cluster: " + hint.Plugin("archive install", url).For(o)
}

// archiveStatus is the output of archive status -o json.
type archiveStatus struct {
	cli.TypeMeta
	archivers.Status
	archiveOutlook
	Backups []listedBackup `json:"backups,omitempty"` // the archive of the archivers first

	hints        hint.Target
	restoreHints hint.Target // hints, with etcdLogins
	etcdLogins   []string    // of an external etcd that this command has not reached
	setLogs      string      // command for the log of a StatefulSet's archiver; "" for a control plane
}

// archiveOf returns the state of the cluster's archive, or nil if there is no archiver.
func archiveOf(plane *topology.ControlPlane) *archiveStatus {
	s := archivers.StatusOf(plane)
	if s == nil {
		return nil
	}
	return &archiveStatus{TypeMeta: cli.Kind("ArchiveStatus"), Status: *s}
}

// late adds a warning if the archive is behind, with what is known about the cause.
func (a *archiveStatus) late(p *output.Page) {
	if !a.Late {
		return
	}
	warning := "NOT ARCHIVING" + output.Prefixed(" on ", notation.List(a.Behind)) + ": "
	if slices.ContainsFunc(a.Nodes, func(n archivers.Archiver) bool { return n.Trouble != "" }) {
		p.Fact("Warning:", "%sthe errors of the archivers are below", warning)
		return
	}
	lacksArchive := len(a.Behind) > 0 && len(a.Missing) > 0
	if lacksArchive || len(a.Unmounted) > 0 {
		p.Fact("Warning:", "%sthe cause is below", warning)
		return
	}

	cause := "no archiver reports an error"
	if i := slices.IndexFunc(a.Nodes, func(n archivers.Archiver) bool { return n.Spooled > 0 }); i >= 0 {
		cause = fmt.Sprintf("the backup storage has not confirmed %s from %s, so it is slow or does not answer", output.Size(a.Nodes[i].Spooled), a.Nodes[i].Node)
	} else if a.Until == nil {
		cause = "the first snapshot is not stored yet"
	}

	p.Fact("Warning:", "%s%s. See the logs of the archivers:", warning, cause)
	switch {
	case a.setLogs != "":
		p.Command(a.setLogs)
	case a.Nodes[0].Pod:
		p.Command("kubectl -n " + archivepods.Namespace + " logs --prefix -l app.kubernetes.io/name=" + archivepods.Name)
	default:
		p.Command("journalctl -u etcd-archive")
	}
}

// location returns the archive of the archivers as an argument for this machine.
func (a *archiveStatus) location() string {
	if len(a.Backups) == 0 {
		return a.URL
	}
	return cmp.Or(a.Backups[0].Location, a.URL)
}

func (a *archiveStatus) Words() string {
	var p output.Page
	if len(a.Nodes) > 0 {
		a.describeArchivers(&p)
	}

	a.describeChoice(&p)

	for i, b := range a.Backups {
		if b.spare {
			b.describeBeyond(&p)
			continue
		}
		if i > 0 || len(a.Nodes) > 0 {
			p.Raw("")
		}
		if b.Writer != nil && b.Writer.By == inventory.ByArchiver && len(a.Nodes) == 0 {
			listFact(&p, "Archive:", "NOT ARCHIVING: no archiver runs. The last one wrote to "+b.Location)
		}
		b.describe(&p, a.Time, a.restoreHints, len(a.Nodes) == 0)
	}
	return p.String()
}

func (a *archiveStatus) describeArchivers(p *output.Page) {
	p.Fact("Archive:", "%s", cmp.Or(a.URL, "unknown: no archiver answers"))
	p.Fact("Latest data:", "revision %d, %s", a.Revision, results.ArchiveLag(&a.Status))
	a.late(p)
	if a.Proven != nil {
		p.Fact("Verification:", "the archive matched a snapshot from another member %s ago", notation.Period(a.Time.Sub(*a.Proven)))
	}
	a.describeRecords(p)
	a.describe(p, a.URL, a.Time)

	for _, r := range a.Risks {
		switch {
		case r.Fix != "":
			p.Fact("Risk:", "%s. To fix this:", r.Text)
			p.Command(r.Fix)
		default:
			p.Fact("Risk:", "%s", r.Text) // nothing, if it is unknown
		}
	}

	a.tabulateArchivers(p)
	a.describeErrors(p)
}

func (a *archiveStatus) tabulateArchivers(p *output.Page) {
	rows := [][]string{{"NODE", "ARCHIVER", "NOT STORED"}}
	if a.setLogs != "" {
		rows[0] = []string{"POD", "STATE", "NOT STORED"}
	}
	for _, n := range a.Nodes {
		does := "standby"
		switch {
		case n.Writing && a.Late && (a.Behind == nil || slices.Contains(a.Behind, n.Node)):
			does = "lagging"
		case n.Writing:
			does = "active"
		case n.URL == "":
			does = "no answer"
		}
		rows = append(rows, []string{n.Node, does, output.Size(n.Spooled)})
	}
	for _, node := range a.Missing {
		if !slices.ContainsFunc(a.Nodes, func(n archivers.Archiver) bool { return n.Node == node }) {
			rows = append(rows, []string{node, "none", "-"})
		}
	}
	for _, node := range a.Unreached {
		rows = append(rows, []string{node, "unknown", "-"})
	}

	p.Raw("")
	p.Table(rows)
}

// describeErrors adds why the archivers of single nodes do not work.
func (a *archiveStatus) describeErrors(p *output.Page) {
	for _, u := range a.Unmounted {
		p.Fold("", "  ", u.Node+": "+u.Error)
	}
	for _, n := range a.Nodes {
		if n.Trouble != "" {
			p.Fold("", "  ", n.Node+": "+n.Trouble)
		}
		if n.HeartbeatError != "" {
			p.Fold("", "  ", n.Node+": "+n.HeartbeatError)
		}
	}

	if len(a.Unreached) > 0 {
		p.Line("No answer from %s, so the archive there is not listed, and commands do not use it.", notation.List(a.Unreached))
	}
	if nodes := a.WithoutPod(); len(nodes) > 0 {
		p.Line("No archiver runs on %s. If a node is new, install its archiver:", notation.List(nodes))
		p.Command(hint.Plugin("archive install", a.URL).For(a.hints))
	}
}
