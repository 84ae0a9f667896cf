package remedy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/base/nodepath"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/restore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/save"
)

// Source is data for a restore.
type Source struct {
	Name     string    `json:"name"` // a member, a directory of a node, a file or an archive
	Revision int64     `json:"revision"`
	Time     time.Time `json:"time,omitzero"`  // of a backup
	Backup   bool      `json:"backup"`         // false: the current data of a member
	Base     string    `json:"base,omitempty"` // backup on which the member's log was replayed
	Complete bool      `json:"complete"`       // it has every acknowledged write

	Salvage *nodeapi.Salvage `json:"salvage,omitempty"` // if it was read from a data directory

	Path string      `json:"-"` // local, or NODE:PATH
	Loan *fleet.Loan `json:"-"` // instead of Path

	argument bool
	foreign  bool // it has none of the cluster's members, so its revision says nothing
}

// Partial reports whether a part of the database or the log is lost.
func (s *Source) Partial() bool {
	return s.Salvage != nil && (s.Salvage.Loss != nil || s.Salvage.Lost != "")
}

// Archives reads archives with the user's keys.
type Archives interface {
	// Highest returns the last revision in an archive, without downloading it.
	Highest(ctx context.Context, url string) (int64, error)
	// File returns the path of a snapshot for a moment of an archive.
	File(ctx context.Context, moment string) (string, error)
}

// Search finds the source that loses least. It changes no member. The caller has to call Close.
type Search struct {
	*Remedy
	Fleet    *fleet.Fleet
	Archives Archives
	Argument string // a local path, NODE:PATH, or ""

	Passed   []string // describes the sources that were not chosen
	Uploaded bool     // a node has received a base; a run removes it itself

	loans []*fleet.Loan
}

// Close removes the snapshots that the nodes have made.
func (s *Search) Close(ctx context.Context) {
	for _, l := range s.loans {
		l.Drop(ctx)
	}
	if s.Uploaded {
		s.Fleet.Sweep(context.WithoutCancel(ctx))
	}
}

// Best returns the source that loses least.
func (s *Search) Best(ctx context.Context) (*Source, error) {
	given, err := s.given(ctx)
	if err != nil || s.Deleted() {
		return given, err
	}
	var own *Source
	if s.Plane.Verdict.Salvage != nil {
		if own, err = s.members(ctx, nil); isDamage(err) {
			s.pass("the members' data", err)
		} else if err != nil {
			return nil, err
		}
	}
	if own != nil && own.Complete {
		return s.better(own, given), nil
	}
	backup, err := s.newestBackup(ctx, given, own)
	if err != nil {
		return nil, err
	}
	if backup != nil && (own == nil || own.Partial()) && s.hasLog() {
		replayed, err := s.members(ctx, backup)
		switch {
		case err != nil:
			s.pass("the log after "+backup.Name, err)
		case !replayed.Partial() && replayed.Revision > backup.Revision:
			return replayed, nil
		case !replayed.Partial():
			return backup, nil
		case own != nil: // the backup has filled holes
			own = replayed
		}
	}
	if best := s.better(own, backup); best != nil {
		return best, ctx.Err()
	}
	return nil, hint.New(fmt.Errorf("%w: no member has usable data, and no backup is known", ErrManual),
		"give your newest snapshot or archive: %s", s.Fleet.Command("recover SNAPSHOT"))
}

// RisksOf returns the risks of a restore from a source.
func (s *Search) RisksOf(from *Source) []Risk {
	var r Remedy
	r.risk(Backup, from.Backup)
	r.risk(Repair, from.Base != "" || from.Salvage != nil && from.Salvage.Damage != "" || !from.Backup && slices.Contains(s.Risks, Repair))
	r.risk(Loss, from.Partial())
	r.risk(Unproven, !from.Backup && !from.Complete && (!from.Partial() || slices.Contains(s.Risks, Unproven)))
	r.risk(OtherSource, s.Argument != "" && !from.argument)
	return r.Risks
}

func isDamage(err error) bool {
	return errors.Is(err, snapshot.ErrCorrupt) || errors.Is(err, datadir.ErrCorrupt)
}

func (s *Search) pass(what string, why error) {
	s.Passed = append(s.Passed, fmt.Sprintf("%s cannot be used: %v", what, why))
}

// better returns the newer of two sources, or else the first. Both may be nil.
func (s *Search) better(a, b *Source) *Source {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if newer := b.Revision > a.Revision || b.Revision == a.Revision && a.Partial(); newer && (a.Backup || !b.foreign) {
		a, b = b, a
	}
	s.Passed = append(s.Passed, fmt.Sprintf("%s has revision %d", b.Name, b.Revision))
	return a
}

// hasLog reports whether a member without a usable database has a log.
func (s *Search) hasLog() bool {
	return slices.ContainsFunc(s.Plane.Nodes, func(n topology.Node) bool {
		return n.State == topology.Damaged && n.Report.Data.Remains != nil && n.Report.Data.Log != nil
	})
}

// members returns the data of the best member. base is a backup for a damaged database, or nil.
func (s *Search) members(ctx context.Context, base *Source) (*Source, error) {
	if base == nil {
		return s.save(ctx, save.Request{})
	}
	path := base.Path
	if l := base.Loan; l != nil {
		path = nodepath.Path{Node: l.Node.Name(), File: l.File.Path}.String()
	}
	from, err := s.save(ctx, save.Request{Base: path})
	if err == nil {
		from.Base = base.Name
	}
	return from, err
}

// crashTime is how long an etcd that crashes at its start may lock its data.
const crashTime = 15 * time.Second

// save lets a node make a snapshot with all that it can read. The user decides afterwards.
func (s *Search) save(ctx context.Context, r save.Request) (*Source, error) {
	r.Tail, r.AllowPartial, r.AllowDataLoss = string(salvage.TailInclude), true, true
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

// given returns the argument, or nil.
func (s *Search) given(ctx context.Context) (*Source, error) {
	if s.Argument == "" {
		return nil, nil
	}
	found, err := s.describe(ctx, s.Argument)
	if err != nil {
		return nil, err
	}
	ours := slices.ContainsFunc(s.Plane.Nodes, func(n topology.Node) bool { return n.Member != nil && slices.Contains(found.Members, n.Member.ID) })
	return &Source{Name: s.Argument, Path: s.Argument, Revision: found.Revision, Time: found.Time, Backup: true, argument: true, foreign: !ours}, nil
}

func (s *Search) describe(ctx context.Context, path string) (found topology.Snapshot, err error) {
	if !nodepath.Is(path) {
		found = fleet.ReadSnapshots(path)[0]
		return found, found.Err
	}
	remote, err := restore.OpenRemote(ctx, s.Fleet, s.Plane, restore.Request{Snapshot: path})
	if err != nil {
		return found, err
	}
	found.Revision, found.Time = remote.Revision, remote.Taken
	for _, m := range remote.Members {
		found.Members = append(found.Members, fmt.Sprintf("%x", m.ID))
	}
	return found, nil
}

// newestBackup returns the newest of the argument, the installed archive and the older data on the nodes, or nil. It only reads
// those that can improve on own, the members' data. given and own may be nil.
func (s *Search) newestBackup(ctx context.Context, given, own *Source) (*Source, error) {
	best := given
	useful := func(revision int64) bool {
		return (best == nil || revision > best.Revision) && (own == nil || own.Partial() || revision > own.Revision)
	}
	if url := s.Plane.Verdict.Archive; url != "" {
		archived, err := s.archived(ctx, url, useful)
		if err != nil && given == nil && own == nil { // all else may be months older
			return nil, err
		} else if err != nil {
			s.pass("the archive may be newer, but", err)
		}
		best = s.better(best, archived)
	}
	if old := s.Plane.Verdict.Older; old != nil && useful(old.Revision) && s.Fleet.Set == nil {
		dir := nodepath.Path{Node: s.Plane.Verdict.OlderOn, File: old.Path}.String()
		copied, err := s.save(ctx, save.Request{From: dir})
		if err != nil {
			s.pass(dir, err)
			return best, nil
		}
		copied.Backup, copied.Time, copied.foreign = true, old.Written, copied.Loan.ClusterID != s.Plane.ClusterID
		best = s.better(best, copied)
	}
	return best, nil
}

// archived returns the state of an archive, or nil if its revision is not useful.
func (s *Search) archived(ctx context.Context, url string, useful func(int64) bool) (*Source, error) {
	highest, err := s.Archives.Highest(ctx, url)
	if err != nil || !useful(highest) {
		return nil, err
	}
	path, err := s.Archives.File(ctx, url)
	if err != nil {
		return nil, err
	}
	found, err := s.describe(ctx, path)
	if err != nil {
		return nil, err
	}
	return &Source{Name: url, Path: path, Revision: found.Revision, Time: found.Time, Backup: true}, nil
}
