package noderestore

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Request contains the user's choices for a restore.
type Request struct {
	Snapshot    *snapshot.Input
	Members     []string     // the other members, each as NAME=URL
	Destroyed   []string     // old members that the user asserts will never run again
	Mode        noderun.Mode // default: the mode with which a later upgrade of kubeadm keeps the new data directory
	Downgrade   bool         // the manifests return to the version of the snapshot
	ManifestsOf string       // ID of an earlier restore: the manifests that it has replaced return
	RollbackOf  string       // ID of the restore whose old data is the snapshot
	Now         time.Time
}

// Make returns a plan for the node with these facts. It reads the whole snapshot once to compute its hash,
// and changes nothing.
func Make(ctx context.Context, facts *node.Facts, request Request) (*Plan, error) {
	initial, err := initialCluster(facts, request)
	if err != nil {
		return nil, err
	}

	version := targetVersion(facts)
	decided, err := Decide(ctx, request.Snapshot, Basis{
		InitialCluster: initial, Seen: Seen(facts), Old: oldVoters(facts), Destroyed: request.Destroyed,
		TargetVersion: version, Downgrade: request.Downgrade, ManifestsOf: request.ManifestsOf, Now: request.Now,
	})
	if err != nil {
		return nil, err
	}
	d := decided.Decision
	d.RollbackOf = request.RollbackOf
	d.StartedEmpty = facts.Live.Anew && d.Proof.Highest > d.Proof.Snapshot

	plan := NewPlan(d, request.Now)
	plan.Notes = append(plan.Notes, decided.Notes...)
	if plan.Node, err = d.newPart(ctx, facts, request.Mode); err != nil {
		return nil, err
	}
	if err := plan.planReplacements(ctx, facts, request.Snapshot, nil); err != nil {
		return nil, err
	}

	if request.Downgrade && len(request.Members) == 0 && len(plan.Node.Replacements) == 0 {
		return nil, downgrade.NothingToDo(d.Downgrade)
	}

	plan.Decision.TargetVersion = restore.VersionFor(cmp.Or(plan.Node.NextEtcd(), version, d.TargetVersion))
	return plan, nil
}

// newPart returns the part of the node with these facts.
func (d *Decision) newPart(ctx context.Context, facts *node.Facts, mode noderun.Mode) (noderun.Part, error) {
	omitted := d.DataDirOmitted || d.Snapshot.DataDirOmitted
	return noderun.NewPart(ctx, facts, mode, d.ID, noderun.Configured{DataDir: d.Snapshot.DataDir, Omitted: omitted, ClusterAPI: d.ClusterAPI != nil})
}

// NewPlan returns a plan with a decision, but without a part for a node.
func NewPlan(d Decision, now time.Time) *Plan {
	return &Plan{APIVersion: APIVersion, Kind: Kind, Notes: []string{}, Created: now.UTC().Truncate(time.Second), Decision: d}
}

// initialCluster returns this member and the members of the request, in the form of etcd's flag
// --initial-cluster.
func initialCluster(facts *node.Facts, request Request) (string, error) {
	if facts.Etcd.Err != nil {
		return "", facts.Etcd.Err
	}
	if err := facts.Etcd.FlagsErr; err != nil {
		return "", err
	}
	var parts []string
	for _, url := range facts.Etcd.PeerURLs {
		parts = append(parts, facts.Etcd.Name+"="+url)
	}
	return strings.Join(append(parts, request.Members...), ","), nil
}

// oldVoters returns the voting members of the old cluster from this node's database.
func oldVoters(facts *node.Facts) []Voter {
	var voters []Voter
	for id, name := range facts.Data.Source.Voters() {
		voters = append(voters, Voter{notation.IDField(id), name})
	}
	slices.SortFunc(voters, func(a, b Voter) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return voters
}

// Basis contains the facts for a decision besides the snapshot. They can be collected from other hosts.
type Basis struct {
	Name           string              // of the snapshot in the decision; "": its absolute path
	InitialCluster string              // all members, in the form of etcd's flag --initial-cluster
	Seen           []revision.Evidence // revisions of the old cluster, from all available sources
	Old            []Voter             // voters of the old cluster, from all available sources
	Destroyed      []string            // old members that the user asserts will never run again
	TargetVersion  string              // minor version of the etcd that will use the data, such as "3.6"; "": the snapshot's version
	Downgrade      bool                // the manifests return to the version of the snapshot
	ManifestsOf    string              // ID of an earlier restore: the manifests that it has replaced return
	Now            time.Time

	ReadElsewhere bool // the user reads the notes on a machine that does not have the snapshot
}

// Decided is a decision with its notes, which describe the chosen defaults and the loss of a partial salvage.
type Decided struct {
	Decision Decision            `json:"decision"`
	Notes    []string            `json:"notes"`
	Routine  safety.RoutineNotes `json:"routine,omitzero"` // the notes that are not warnings
}

// Decide returns the decision that all members share. It needs the hash of the snapshot.
func Decide(ctx context.Context, in *snapshot.Input, b Basis) (Decided, error) {
	f, err := in.Open(ctx)
	if err != nil {
		return Decided{}, err
	}
	defer f.Close()
	path, err := filepath.Abs(in.Path) // the run may be resumed from another directory
	if err != nil {
		return Decided{}, err
	}

	d := Decision{InitialCluster: b.InitialCluster, Old: b.Old, Destroyed: b.Destroyed, ManifestsOf: b.ManifestsOf}
	if d.Snapshot, err = identify(ctx, f, cmp.Or(b.Name, path), in.SkipHashCheck); err != nil {
		return Decided{}, err
	}
	if err := d.chooseTarget(b.TargetVersion); err != nil {
		return Decided{}, err
	}

	if d.Snapshot.Kubernetes != "" { // otherwise the search would read all keys in vain
		d.ClusterAPI = managedCluster(ctx, f)
	}
	if b.Downgrade {
		if err := d.chooseVersions(ctx, f); err != nil {
			return Decided{}, err
		}
	}

	cluster, err := identity.New(d.InitialCluster, nil)
	if err != nil {
		return Decided{}, err
	}
	d.Token = cluster.Token
	d.ClusterID = notation.IDField(cluster.ID)
	d.ID = notation.NewRunID(b.Now, d.Token[len(d.Token)-4:])
	notes, err := d.chooseRevision(f, cluster, path, in.AllowCorrupt, b)
	if err != nil {
		return Decided{}, err
	}
	routine, err := b.routineNotes(f, notes)
	if err != nil {
		return Decided{}, err
	}

	if len(d.Proof.Missing) > 0 && d.Revision < revision.ShortEnd {
		note := b.digitsNote(path)
		notes = append(notes, note)
		if b.hasSeenAllVoters() { // only replaced members are missing
			routine.IfOwn = slices.Insert(routine.IfOwn, 0, note)
		}
	}

	loss, err := d.Snapshot.describeLoss(ctx, f)
	return Decided{d, append(loss, notes...), routine}, err
}

// chooseVersions sets the versions of a downgrade. TargetVersion is provisional until the nodes have found their manifests.
func (d *Decision) chooseVersions(ctx context.Context, f *snapshot.File) error {
	past, err := downgrade.Read(ctx, f)
	if err != nil {
		return err
	}
	if slices.Contains(restore.Versions(), past.Etcd) {
		d.TargetVersion = noderun.OlderEtcd(d.TargetVersion, past.Etcd)
	}
	d.Downgrade, err = past.Version()
	return err
}

// chooseRevision chooses the first revision of the new cluster, by the same rule as all restores (I5).
func (d *Decision) chooseRevision(f *snapshot.File, cluster *membership.Cluster, path string, allowCorrupt bool, b Basis) (notes []string, err error) {
	r, err := restore.Decide(f, restore.Config{
		Path: path, Cluster: cluster, SkipHashCheck: d.Snapshot.SkipHashCheck, AllowCorrupt: allowCorrupt,
		Bump:          restore.Bump{Mode: restore.BumpByData},
		MarkCompacted: true,
		Seen:          b.Seen,
		TargetVersion: d.TargetVersion,
	}, b.Now)
	if err != nil {
		return nil, err
	}

	d.Snapshot.Corrupt = r.Snapshot.Corrupt
	d.Proof = r.Revision.Proof
	d.Revision = r.Revision.Restored
	d.Compacted = r.Revision.Compacted
	return r.Notes, d.Snapshot.compare(f, b.Seen)
}

// digitsNote returns the note about a short revision that may be too low. path is that of the snapshot.
func (b Basis) digitsNote(path string) string {
	how := hint.SnapshotX("save", "safe.db").Flag("from", path).Flag("bump-revision=", "auto").WithSource()
	if b.ReadElsewhere {
		how = hint.Help("revisions").String()
	}
	return "the data is not from Kubernetes, so the new revision is kept at 14 digits or fewer, for clients in Lua. If this " +
		"cluster ever had a revision of 16 digits, restore a copy with such a revision instead: " + how
}

// hasSeenAllVoters reports whether the revision of each voter of the old cluster is known.
func (b Basis) hasSeenAllVoters() bool {
	unseen := func(v Voter) bool {
		return !slices.ContainsFunc(b.Seen, func(e revision.Evidence) bool { return notation.IDField(e.MemberID) == v.ID })
	}
	return len(b.Old) > 0 && !slices.ContainsFunc(b.Old, unseen)
}

// routineNotes returns those notes that only explain the snapshot.
func (b Basis) routineNotes(f *snapshot.File, notes []string) (routine safety.RoutineNotes, err error) {
	source, err := evidence.Of(f)
	if err != nil {
		return routine, err
	}

	routine.IfOwn = evidence.Unlisted(source, b.Seen)
	for _, note := range []string{source.Raised(), schema.LockRemoved} {
		if slices.Contains(notes, note) {
			routine.Always = append(routine.Always, note)
		}
	}
	return routine, nil
}

// compare compares the last change in the snapshot with the old data, and sets Later and Ahead.
func (s *Snapshot) compare(f *snapshot.File, seen []revision.Evidence) error {
	view, err := f.Keyspace()
	if err != nil {
		return err
	}

	changed := cmp.Or(view.RaisedFrom(), view.Revision())
	var highest int64
	for _, e := range seen {
		highest = max(highest, e.Revision)
	}

	s.Ahead = len(seen) > 0 && highest < changed
	if highest < view.Revision() { // else its revision was not raised, or the old cluster was restored from it
		s.Later = max(0, highest-changed)
	}
	return nil
}

// identify returns the properties that identify a snapshot. It does not check whether the snapshot is
// intact.
func identify(ctx context.Context, f *snapshot.File, name string, skipHashCheck bool) (Snapshot, error) {
	info, err := os.Stat(f.Name())
	if err != nil {
		return Snapshot{}, err
	}
	sum, _, err := f.Digest(ctx)
	if err != nil {
		return Snapshot{}, err
	}

	s := Snapshot{Path: name, Size: f.Size(), SHA256: sum, SkipHashCheck: skipHashCheck && !f.HasTrailer()}
	s.Taken, s.Undated = contents.TimeOf(f, info)

	config := kubeadm.StoredConfig().Read(ctx, f)
	s.DataDir, _ = kubeadm.DataDir(config) // "" without a valid configuration of a local etcd
	s.DataDirOmitted = kubeadm.OmitsDataDir(config)
	s.Kubernetes = kubeadm.Version(config)

	if facts, err := f.Facts(); err == nil { // callers that need the facts report the error
		s.Etcd = notation.VersionOfData(facts.ClusterVersion, facts.StorageVersion)
		for _, m := range facts.Members {
			s.Members = append(s.Members, notation.IDField(m.ID))
		}
	}
	return s, nil
}

// minRaise is the minimum by which a restore raises the revision: a million for each second since the
// previous restore, assuming at least a minute between them. If the members have changed, such a difference counts as
// a restore, and not as lost writes.
const minRaise = 60_000_000

// minShortRaise is that minimum between two revisions from the slower clock of revision.Short, which are above shortClock.
const minShortRaise, shortClock = 100_000, 1_000_000_000_000

// Lost returns how many revisions the old cluster has written after the snapshot, as far as is known. The
// number is unknown if a restore has raised the revision in between. That is assumed if the revision has
// risen by more than clients can write, or by at least minRaise and the members have changed. It is also unknown
// if etcd has started empty.
func (d *Decision) Lost() (revisions int64, known bool) {
	revisions = d.Proof.Highest - d.Proof.Snapshot + d.Snapshot.Later
	same := slices.ContainsFunc(d.Old, func(v Voter) bool { return slices.Contains(d.Snapshot.Members, v.ID) })
	least := int64(minRaise)
	if d.Proof.Snapshot > shortClock && d.Proof.Highest < revision.ShortEnd {
		least = minShortRaise
	}
	restored := !same && len(d.Old) > 0 && len(d.Snapshot.Members) > 0 && revisions >= least
	return revisions, !datacopy.IsRaise(revisions) && !restored && !d.StartedEmpty
}

// EarlierMembers returns the IDs of the members in the snapshot and of the old voters. The new members replace both.
func (d *Decision) EarlierMembers() []string {
	ids := slices.Clone(d.Snapshot.Members)
	for _, v := range d.Old {
		ids = append(ids, v.ID)
	}
	return ids
}

// checkCleared checks that the plan's revision is above the current revision of a source, which may have
// risen since the decision was made.
func (d *Decision) checkCleared(source evidence.Source) error {
	return hint.New(source.Evidence().ClearedBy(d.Revision), "make a new plan")
}
