package clusterrestore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Make creates a plan with the decision for all nodes. The parts of the nodes are empty until Check
// lets the nodes create them. Make reads the snapshot and changes nothing.
func Make(ctx context.Context, req Request) (*Plan, error) {
	if len(req.Nodes) == 0 {
		return nil, fmt.Errorf("%w: no node is left to restore", ErrNodes)
	}

	initial, err := req.initialCluster()
	if err != nil {
		return nil, err
	}
	version, err := req.targetVersion()
	if err != nil {
		return nil, err
	}

	if err := req.checkSplit(ctx); err != nil {
		return nil, err
	}
	inSnapshot, err := req.inSnapshot(ctx)
	if err != nil {
		return nil, err
	}

	decided, err := req.Source.decide(ctx, noderestore.Basis{
		Name: req.Source.Name, ReadElsewhere: req.Source.OnNode(), InitialCluster: initial,
		Seen: req.evidence(), Old: req.oldVoters(), Destroyed: slices.Sorted(slices.Values(req.Destroyed)),
		TargetVersion: version, Downgrade: req.Downgrade, ManifestsOf: req.ManifestsOf, Now: req.Now,
	})
	if err != nil {
		return nil, err
	}

	d := decided.Decision
	d.RollbackOf = req.RollbackOf
	restoredByHand := req.Split != nil || req.WasSplit
	d.AdoptsPath = restoredByHand && haveOnePath(req.Nodes)
	d.StartedEmpty = d.Proof.Highest > d.Proof.Snapshot && req.highestStartedEmpty()
	if req.Split != nil {
		d.OldClusters = req.Split.Clusters
	}

	p := &Plan{
		APIVersion: APIVersion, Kind: Kind, Created: req.Now.UTC().Truncate(time.Second), Decision: d,
		Nodes: map[string]noderun.Part{}, Excluded: append([]string{}, req.Excluded...),
		Versions: map[string]string{}, Notes: append([]string{}, decided.Notes...), Routine: req.routineNotes(&d, decided.Routine),
		Request: req,
	}
	for name, r := range req.Nodes {
		p.Nodes[name] = noderun.Part{}
		p.Versions[name] = r.Etcd.Version
	}

	warnings, err := req.oldQuorum(&d, inSnapshot)
	if err != nil {
		return nil, err
	}
	p.Notes = append(p.Notes, warnings...)

	p.Loss = req.loss(&d)
	p.Estimates = req.estimates(&d)
	return p, nil
}

func (req *Request) names() []string {
	var names []string
	for name := range req.Nodes {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// members returns the nodes that run etcd. The others run an API server that uses it.
func (req *Request) members() []string {
	return slices.DeleteFunc(req.names(), func(name string) bool { role := req.Nodes[name].Role; return role != nil && !role.Etcd })
}

// reports returns the reports of all nodes.
func (req *Request) reports() []topology.Report {
	var all []topology.Report
	for _, name := range req.names() {
		all = append(all, req.Nodes[name])
	}
	return append(all, req.Others...)
}

// initialCluster lists the members to restore, as their manifests name them.
func (req *Request) initialCluster() (string, error) {
	var parts []string
	for _, name := range req.members() {
		e := req.Nodes[name].Etcd
		switch {
		case e.Error != "":
			return "", hint.New(fmt.Errorf("%w: %s: %s", ErrNodes, name, e.Error), "restore the manifest of etcd there first; or if systemd runs etcd, let its unit start etcd directly")
		case e.FlagsError != "":
			return "", fmt.Errorf("%w: %s: %s", ErrNodes, name, e.FlagsError)
		case e.Name != name || len(e.PeerURLs) == 0:
			return "", fmt.Errorf("%w: in the manifest of %s, etcd is member %q at %q", ErrNodes, name, e.Name, e.PeerURLs)
		}

		for _, url := range e.PeerURLs {
			parts = append(parts, name+"="+url)
		}
	}
	return strings.Join(parts, ","), nil
}

// targetVersion returns the minor version of etcd. It must be the same on all nodes, because they all get the same data.
// If the restore exchanges manifests, it is the oldest one. A node that does not know its version counts with the version of
// its data, which its etcd can read. targetVersion returns "" if no node knows either.
func (req *Request) targetVersion() (string, error) {
	var version, from, ofData string
	for _, name := range req.members() {
		e := req.Nodes[name].Etcd
		minor := notation.MinorVersion(notation.ParseVersion(e.Version))
		if minor == "" {
			ofData = noderun.OlderEtcd(ofData, e.DataVersion)
			continue
		}

		if version != "" && minor != version && !req.Downgrade && req.ManifestsOf == "" {
			return "", hint.New(fmt.Errorf("%w: %s runs etcd %s, and %s runs %s", ErrNodes, from, version, name, minor),
				"finish the upgrade first, so that all etcd manifests have the same version; or undo it with a snapshot from before: --downgrade")
		}
		version = noderun.OlderEtcd(version, minor)
		from = name
	}
	return noderun.OlderEtcd(version, ofData), nil
}

// highestStartedEmpty reports whether the node with the highest revision has started an empty cluster.
func (req *Request) highestStartedEmpty() bool {
	highest := slices.MaxFunc(req.reports(), func(a, b topology.Report) int { return cmp.Compare(a.Revision(), b.Revision()) })
	return highest.StartedEmpty()
}

func (req *Request) evidence() []revision.Evidence {
	var all []revision.Evidence
	for _, r := range req.reports() {
		for _, e := range r.Evidence {
			e.Source += " on " + r.Hostname
			all = append(all, e)
		}
	}
	return append(all, req.unreadClusters()...)
}

// oldVoters returns the voting members of the old cluster that any node knows.
func (req *Request) oldVoters() []noderestore.Voter {
	voters := []noderestore.Voter{}
	for _, r := range req.reports() {
		for _, m := range r.OldMembers() {
			if !m.Learner && !isAmong(voters, m.ID) {
				voters = append(voters, noderestore.Voter{ID: m.ID, Name: m.Name})
			}
		}
	}
	slices.SortFunc(voters, func(a, b noderestore.Voter) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return voters
}

func isAmong(voters []noderestore.Voter, id string) bool {
	return slices.ContainsFunc(voters, func(v noderestore.Voter) bool { return v.ID == id })
}

// loss compares the snapshot with the newest revision that any node knows.
func (req *Request) loss(d *noderestore.Decision) Loss {
	l := Loss{
		SnapshotRevision: d.Proof.Snapshot, NewestRevision: d.Proof.Highest, NewestFrom: d.Proof.HighestFrom,
		SnapshotTime: d.Snapshot.Taken,
	}
	for _, r := range req.reports() {
		if t := lastServed(r); t.After(l.NewestTime) {
			l.NewestTime = t
		}
	}
	if l.NewestTime.After(l.SnapshotTime) {
		l.WindowSeconds = l.NewestTime.Sub(l.SnapshotTime).Seconds()
	}
	return l
}

// lastServed returns the last known time at which a node's etcd served.
func lastServed(r topology.Report) time.Time {
	if r.Health.Serves {
		return r.Time
	}
	for _, c := range r.Manifests.Components {
		if c.Name == "etcd" && c.Container != nil && c.Container.Finished != nil {
			return *c.Container.Finished
		}
	}
	return time.Time{}
}

const (
	// extraSpace is the space in bytes that etcd needs in addition to its database, for
	// preallocated WAL segments and growth in the first hours. It is an estimate; the preflight
	// check on the node decides.
	extraSpace = safety.LogSpace + safety.GrowthSpace
	// stopAndStart is the downtime of a restore with a small database: stopping
	// containers, waiting for the kubelet, starting etcd and an API server.
	stopAndStart = 20 * time.Second
	// readRate is the speed at which etcd and then an API server read the database when they start, in bytes per second.
	readRate = 50 << 20
)

func (req *Request) estimates(d *noderestore.Decision) Estimates {
	e := Estimates{
		DowntimeSeconds: (stopAndStart + time.Duration(d.Snapshot.Size/readRate)*time.Second).Seconds(),
		SpaceBytes:      2*d.Snapshot.Size + extraSpace, // the sent snapshot, and the restored database
		FreeBytes:       map[string]int64{},
	}

	for name, r := range req.Nodes {
		if free, known := r.Data.FreeSpace(); known {
			e.FreeBytes[name] = free
		}
		if r.Role.HasEtcd() || req.Downgrade {
			e.UploadBytes += d.Snapshot.Size
		}
	}
	return e
}

// configuration is a membership of the old cluster, according to one source.
type configuration struct {
	source  string
	members []schema.Member
	gone    bool // no member has old data that a rollback could restore
	alone   bool // its only member is on a node of the plan, whatever the list calls it
}

// inSnapshot returns the members in the snapshot, unless a node has a list that is at least as recent.
func (req *Request) inSnapshot(ctx context.Context) ([]schema.Member, error) {
	listing := req.withMembers()
	if len(listing) == 0 {
		return req.Source.members(ctx)
	}

	members, revision, err := req.Source.memberList()
	if err != nil {
		return nil, err
	}

	isRecent := func(r topology.Report) bool { return !r.MayLackMembers(members, revision) }
	if slices.ContainsFunc(listing, isRecent) {
		return nil, nil
	}
	return members, nil
}

// withMembers returns the reports that list members of the old cluster.
func (req *Request) withMembers() []topology.Report {
	return slices.DeleteFunc(req.reports(), func(r topology.Report) bool { return len(r.OldMembers()) == 0 })
}

// configurations returns all known memberships of the old cluster.
func (req *Request) configurations(inSnapshot []schema.Member) (all []configuration) {
	for _, r := range req.withMembers() {
		all = append(all, configuration{source: r.Data.Path + " on " + r.Hostname, members: listed(r), alone: req.isAlone(r)})
	}
	if len(inSnapshot) > 0 {
		all = append(all, configuration{source: "the snapshot", members: inSnapshot, gone: true})
	}
	return all
}

// listed returns the members in a node's database.
func listed(r topology.Report) (members []schema.Member) {
	for _, m := range r.Data.Members {
		id, _ := strconv.ParseUint(m.ID, 16, 64) // 0 if invalid; no member has that ID
		members = append(members, schema.Member{ID: id, Name: m.Name, PeerURLs: m.PeerURLs, IsLearner: m.Learner})
	}
	return members
}

// oldQuorum checks that the old members outside of the plan are not a quorum (I6), for every
// membership that the old cluster may have had. A node that is not restored counts as running,
// unless the user asserts that it is destroyed. If no membership is known, the check OldMembers refuses the plan.
func (req *Request) oldQuorum(d *noderestore.Decision, inSnapshot []schema.Member) (warnings []string, err error) {
	cluster, err := d.Cluster()
	if err != nil {
		return nil, err
	}

	var left []string
	severalClusters := len(d.OldClusters) > 0
	for _, c := range req.configurations(inSnapshot) {
		if severalClusters && c.alone {
			continue
		}

		voters, hosts := c.voters(cluster, d.Gone())
		if severalClusters { // no node is rolled back alone
			voters.Planned = 0
		}

		how := ": add --ssh " + hint.Path(strings.Join(hosts, ","))
		if c.gone && len(voters.Running) == voters.All { // their hosts may belong to another cluster
			how = " with --ssh, but only if the snapshot is from this cluster"
		}
		if req.reports()[0].Etcd.Runner().ByController() { // no pod of a StatefulSet is rolled back alone
			voters.Planned = 0
			how = ""
		}

		err := voters.Check()
		if len(voters.Running) > 0 {
			err = hint.New(err, "include these members in the restore%s; for members that you know to be permanently lost, read: %s", how, hint.Plugin("plan").Switch("help"))
		}
		if err != nil {
			return nil, err
		}
		left = append(left, voters.Running...)
	}

	slices.Sort(left)
	left = slices.Compact(left)
	if len(left) > 0 {
		warnings = append(warnings, req.bringBack(left))
	}
	return warnings, nil
}

// bringBack returns the note about old members that are not in the plan, with a line for each step.
func (req *Request) bringBack(names []string) string {
	lines := []string{"not in the plan: " + strings.Join(names, ", ") + ". An excluded node must not boot with its old data"}
	for _, name := range names {
		lines = append(lines, "# "+topology.IfStarted(name)+":", req.rejoin(name))
	}
	return strings.Join(lines, "\n")
}

func (req *Request) rejoin(name string) string {
	if req.Rejoin == nil {
		return hint.Plugin("rejoin", name).String()
	}
	return req.Rejoin(name)
}

// voters counts the members that could still vote in the old cluster while a plan is carried out. hosts are
// those of the members that may be running.
func (c configuration) voters(planned *membership.Cluster, destroyed []string) (_ preflight.OldVoters, hosts []string) {
	v, left := preflight.CountVoters(c.members, planned, destroyed)
	v.Source = c.source
	if c.gone {
		v.Planned = 0
	}
	for _, m := range left {
		v.Running = append(v.Running, m.Label())
		hosts = append(hosts, cmp.Or(firstHost(m.PeerURLs), m.Label()))
	}
	return v, hosts
}
