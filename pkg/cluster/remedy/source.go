package remedy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/save"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Source is data for a restore.
type Source struct {
	Name     string    `json:"name"` // a member, a directory of a node, a file or an archive
	Revision int64     `json:"revision"`
	Time     time.Time `json:"time,omitzero"`     // of a backup
	Undated  bool      `json:"undated,omitempty"` // time is only that of the backup's file, so the data can be older
	Backup   bool      `json:"backup"`            // false: the current data of a member
	Base     string    `json:"base,omitempty"`    // backup or other member on whose data the member's log was replayed
	Complete bool      `json:"complete"`          // it has every acknowledged write
	OtherCA  bool      `json:"otherCA,omitempty"` // it has none of the nodes' CAs, so it is from another cluster, or from before they were replaced

	Salvage *nodeapi.Salvage `json:"salvage,omitempty"` // if it was read from a data directory

	Path    string      `json:"-"` // local, or NODE:PATH
	Loan    *fleet.Loan `json:"-"` // instead of Path
	Corrupt bool        `json:"-"` // it has the alarm CORRUPT; for the data of a member, only the plan of the restore shows that

	argument bool
	known    bool            // it is one of the backups that the nodes know
	stranger bool            // no CA is known, and none of its members has the name or address of a node
	listed   []schema.Member // the members in a backup or a directory
	data     data

	snapshot *clusterrestore.Source // nil before Snapshot
}

// Partial reports whether a part of the database or the log is lost.
func (s *Source) Partial() bool {
	return s.Salvage != nil && (s.Salvage.Loss != nil || s.Salvage.Lost != "")
}

// Replaced reports whether the source is a directory that an earlier restore or rejoin has taken out of use.
func (s *Source) Replaced() bool { return s.data.directory != nil && s.data.directory.Replaced }

// Archives reads archives with the user's keys.
type Archives interface {
	// End returns the highest revision and the last time in an archive, without downloading it.
	End(ctx context.Context, url string) (revision int64, last time.Time, err error)
	// File returns the path of a snapshot for a moment of an archive.
	File(ctx context.Context, moment string) (string, error)
}

// Search finds the source that loses least. It changes no member. The caller has to call Close.
type Search struct {
	*Remedy
	Fleet    *fleet.Fleet
	Archives Archives
	Argument string                 // a local path, NODE:PATH, or ""
	Given    *clusterrestore.Source // Argument, if the caller has already read it; may be nil

	Passed   []string // describes the sources that were not chosen
	Older    []string // those of Passed that have nothing that the chosen source lacks, and that the user has not named
	Uploaded bool     // a node has received a base; a run removes it itself

	loans  []*fleet.Loan
	opened []*clusterrestore.Source
	read   []data // of the backups of this cluster
	unread []unread
}

// Close closes the snapshots except Given, and removes those that the nodes have made.
func (s *Search) Close(ctx context.Context) {
	for _, source := range s.opened {
		if source != s.Given {
			source.Close()
		}
	}
	for _, l := range s.loans {
		l.Drop(ctx)
	}
	if s.Uploaded {
		s.Fleet.Sweep(context.WithoutCancel(ctx))
	}
}

// Best returns the source that loses least. It tells the user about backups that may be better, and cannot be read.
// It completes the effect of the remedy.
func (s *Search) Best(ctx context.Context) (*Source, error) {
	best, err := s.best(ctx)
	if best != nil {
		s.reportUnread(best)
		s.Choose(best)
	}
	return best, err
}

func (s *Search) best(ctx context.Context) (*Source, error) {
	given, err := s.given(ctx)
	if err != nil {
		return given, err
	}
	if s.deleted() {
		return given, nil
	}

	var own *Source
	if s.Plane.Verdict.Salvage != nil {
		if own, err = s.readableMember(ctx); err != nil {
			return nil, err
		}
	}
	if own != nil && own.Complete {
		if v := s.Plane.Verdict; len(v.Salvage.Nodes) < v.Quorum { // only a backup may show that the log is an old copy
			if given, err = s.newestKnown(ctx, given, own); err != nil {
				return nil, err
			}
		}
		return s.better(own, given), nil
	}

	backup, err := s.newestBackup(ctx, given, own)
	if err != nil {
		return nil, err
	}

	if backup != nil && !backup.facts().OtherCA && s.needsBase(own) && (own == nil || !backup.isLastResort()) {
		replayed, err := s.replayOnBackup(ctx, backup)
		switch {
		case err != nil:
			s.pass("the WAL after "+backup.Name, err)
		case own != nil && replayed.Revision < s.Plane.Node(own.Name).Report.Data.Revision: // the log lacks writes that its database has
		case !replayed.Partial() && replayed.Revision > backup.Revision:
			return replayed, nil
		case !replayed.Partial():
			return backup, nil
		case own != nil: // the backup has filled holes
			own = replayed
		}
		backup.data.LastIndex = backup.data.Committed // no replay shows that the later entries of a log are not writes
	}

	if best := s.better(own, backup); best != nil {
		return best, ctx.Err()
	}
	return nil, s.noSource()
}

// NoSource returns the error for nodes without any data. Such nodes do not know the other members either. passed describes the
// data that was tried.
func NoSource(f *fleet.Fleet, plane *topology.ControlPlane, passed ...string) error {
	advice := "give your newest snapshot or archive: " + hint.Plugin("recover", "SNAPSHOT").For(f)
	if f.Set == nil {
		advice = "if there are other members, add their hosts with --ssh; otherwise " + advice
	}
	if on, found := plane.UnprovenData(); on != "" {
		dir := directoryData(on, found).name
		advice += "; if you know that " + dir + " has this cluster's data, make that snapshot from it: " +
			hint.Plugin("save", "SNAPSHOT").Flag("tail", "include").Flag("node", dir).For(f)
	}

	text := "no member has usable data, and no backup is known."
	if len(plane.KnownBackups()) > 0 {
		text = "no member has usable data, and no backup could be read."
	}
	text += plane.SearchResult()
	for _, sentence := range passed {
		text += " " + sentence + "."
	}
	return hint.New(fmt.Errorf("%w: %s", ErrManual, strings.TrimSuffix(text, ".")), "%s", advice)
}

// Choose makes a source that of the restore.
func (s *Search) Choose(from *Source) {
	s.Source = from
	s.sourceRisks = s.risksOf(from)
	s.Effect = Effect{Serves: &Copy{Name: from.Name, Revision: from.Revision}, SetAside: s.setAsideBy(from), Complete: from.Complete && !from.Partial()}
}

// risksOf returns the risks of a restore from a source.
func (s *Search) risksOf(from *Source) []Risk {
	var r Remedy
	r.risk(Backup, from.Backup)
	r.risk(Repair, from.Base != "")
	r.risk(Repair, from.Salvage != nil && from.Salvage.Damage != "")
	r.risk(Repair, !from.Backup && slices.Contains(s.Risks, Repair))
	r.risk(Loss, from.Partial())
	r.risk(Loss, slices.ContainsFunc(s.unread, func(u unread) bool { return u.isRisk(from) }))
	r.risk(Unproven, !from.Backup && !from.Complete && (!from.Partial() || slices.Contains(s.Risks, Unproven)))
	r.risk(OtherSource, s.Argument != "" && !from.argument)
	r.risk(Divergent, from.OtherCA)
	r.addRisks(s.setAsideBy(from))
	return r.Risks
}

func isDamage(err error) bool {
	return errors.Is(err, snapshot.ErrCorrupt) || errors.Is(err, datadir.ErrCorrupt)
}

func (s *Search) pass(what string, why error) {
	s.Passed = append(s.Passed, fmt.Sprintf("%s cannot be used: %v", what, why))
}

// isLastResort reports whether any other data of the cluster is preferred: a restore would refuse the source, and the user
// has not named it.
func (s *Source) isLastResort() bool { return s.Corrupt && !s.argument }

// better returns the newer of two sources, or else the first. Both may be nil.
func (s *Search) better(a, b *Source) *Source {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if datacopy.BestCopy([]*Source{a, b}, (*Source).facts) == b {
		a, b = b, a
	}
	if a.isLastResort() && !b.Corrupt && !b.facts().OtherCA {
		s.Passed = append(s.Passed, fmt.Sprintf("%s has revision %d and the alarm CORRUPT, and is not used; to restore it anyway: %s",
			a.Name, a.Revision, hint.Plugin("restore", a.Name).Switch(soundness.AllowFlag).For(s.Fleet)))
		return b
	}

	text := fmt.Sprintf("%s has revision %d, and is not used", b.Name, b.Revision)
	switch {
	case a.Base == b.Name:
		s.Passed = append(s.Passed, s.alone(b))
		return a
	case b.OtherCA:
		text = b.Name + " has the CA of another cluster, and is not used"
	}
	s.Passed = append(s.Passed, text)
	if a.covers(b.Revision) && !b.argument && !b.OtherCA {
		s.Older = append(s.Older, text)
	}
	return a
}

// alone returns a note that offers a base without the log that was replayed on it.
func (s *Search) alone(base *Source) string {
	text := fmt.Sprintf("%s alone has exactly the state of revision %d, and none of the later writes", base.Name, base.Revision)
	if !base.Backup || base.Loan != nil {
		return text
	}
	return text + "; to restore that instead: " + hint.Plugin("restore", base.Name).For(s.Fleet)
}

// facts returns what is known about the source, now that it has been read.
func (s *Source) facts() datacopy.Copy {
	c := s.data.Copy
	c.Revision = s.Revision
	c.OtherCA = s.OtherCA || s.stranger
	c.Damage = datacopy.Intact
	if s.Partial() {
		c.Damage = datacopy.Partial
	}
	return c
}

// crashTime is how long an etcd that crashes at its start may lock its data.
const crashTime = 15 * time.Second

// save lets a node make a snapshot with all that it can read. The user decides afterwards.
func (s *Search) save(ctx context.Context, r save.Request) (*Source, error) {
	r.Tail = string(salvage.TailInclude)
	r.AllowPartial = true
	r.AllowDataLoss = true
	r.Quiet = true
	plan, err := save.NewPlan(s.Fleet, s.Plane, r)
	if err != nil {
		return nil, err
	}

	s.Uploaded = s.Uploaded || plan.SendsBase()
	defer s.Fleet.Waiting(plan.Node.Name + " to read its data")()
	loan, err := plan.Make(ctx, s.Fleet)
	for begun := time.Now(); errors.Is(err, datadir.ErrInUse) && time.Since(begun) < crashTime; {
		time.Sleep(time.Second)
		loan, err = plan.Make(ctx, s.Fleet)
	}
	if err != nil {
		return nil, err
	}

	s.loans = append(s.loans, loan)
	return &Source{Name: cmp.Or(r.From, plan.Node.Name), Revision: loan.Revision, Complete: loan.Complete, Salvage: loan.Salvage, Loan: loan}, nil
}
