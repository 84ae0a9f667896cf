package remedy

import (
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// given returns the argument, or nil.
func (s *Search) given(ctx context.Context) (*Source, error) {
	if s.Argument == "" {
		return nil, nil
	}
	from := &Source{Name: s.Argument, Path: s.Argument, argument: true, snapshot: s.Given}
	if err := s.describe(ctx, from); err != nil {
		return nil, err
	}
	return s.offer(from), nil
}

// HasOtherCA reports whether a local backup is known to have none of the nodes' CAs.
func HasOtherCA(ctx context.Context, plane *topology.ControlPlane, in *snapshot.Input) (bool, error) {
	s := &Search{Remedy: &Remedy{Plane: plane}}
	if len(s.authorities()) == 0 {
		return false, nil
	}

	excerpt, err := preflight.TakeExcerpt(ctx, in)
	if err != nil {
		return false, err
	}

	return datacopy.Disjoint(excerpt.Authorities, s.authorities()), nil
}

// Snapshot returns the snapshot for a restore from the source. Search.Close closes it.
func (s *Source) Snapshot() *clusterrestore.Source {
	switch {
	case s.snapshot != nil:
	case s.Loan != nil:
		s.snapshot = clusterrestore.LoanSource(s.Loan)
	default:
		s.snapshot = clusterrestore.NewSource(snapshot.Input{Path: s.Path}, nil)
	}
	return s.snapshot
}

// describe sets the facts of a backup from its snapshot.
func (s *Search) describe(ctx context.Context, from *Source) error {
	s.opened = append(s.opened, from.Snapshot())
	read := s.readLocal
	if from.snapshot.OnNode() {
		read = s.readRemote
	}

	found, authorities, err := read(ctx, from.snapshot)
	if err != nil {
		return err
	}

	from.Backup = true
	from.Revision = found.Revision
	from.Time = found.Time
	from.Undated = found.Undated
	from.Corrupt = found.Corrupt
	from.data = data{Copy: found.Copy(), name: from.Name}
	for _, m := range found.Listed {
		from.listed = append(from.listed, schema.Member{Name: m.Name, PeerURLs: m.PeerURLs})
	}

	from.OtherCA = datacopy.Disjoint(authorities, s.authorities())
	from.stranger = len(authorities) == 0 && len(found.Listed) > 0 && !slices.ContainsFunc(found.Listed, s.isHere)
	return nil
}

// isHere reports whether a member of a backup has the name or the address of a node, or is in the list of one.
func (s *Search) isHere(m topology.Member) bool {
	same := func(other topology.Member) bool {
		return m.Name == other.Name || !datacopy.Disjoint(m.PeerURLs, other.PeerURLs)
	}
	return slices.ContainsFunc(s.Plane.Nodes, func(n topology.Node) bool {
		r := n.Report
		return r != nil && (same(topology.Member{Name: r.Etcd.Name, PeerURLs: r.Etcd.PeerURLs}) || slices.ContainsFunc(r.Data.Members, same))
	})
}

// offer returns a backup, and records it for SetAsideBy. The writes of another cluster are no loss.
func (s *Search) offer(from *Source) *Source {
	if !from.OtherCA {
		s.read = append(s.read, from.data)
	}
	return from
}

// authorities returns the digests of the CAs on all nodes.
func (s *Search) authorities() (all []string) {
	for _, n := range s.Plane.Nodes {
		if n.Report != nil {
			all = append(all, n.Report.Authorities...)
		}
	}
	return all
}

func (s *Search) readLocal(ctx context.Context, from *clusterrestore.Source) (found topology.Snapshot, authorities []string, err error) {
	found = fleet.ReadSnapshot(ctx, &from.Input)
	if found.Err != nil {
		return found, nil, found.Err
	}
	if len(s.authorities()) == 0 {
		return found, nil, nil
	}

	excerpt, err := preflight.TakeExcerpt(ctx, &from.Input)
	if isDamage(err) { // the plan refuses the file, if the members have nothing better
		return found, nil, nil
	} else if err != nil {
		return found, nil, err
	}
	return found, excerpt.Authorities, nil
}

func (s *Search) readRemote(ctx context.Context, from *clusterrestore.Source) (found topology.Snapshot, authorities []string, err error) {
	if err := from.OpenOnNode(ctx, s.Fleet, s.Plane, false); err != nil {
		return found, nil, err
	}
	remote := from.Described
	found = topology.Snapshot{Revision: remote.Revision, Index: remote.Index, Time: remote.Taken, Undated: remote.Undated}
	found.Corrupt = soundness.State{Alarms: remote.Alarms}.Corrupt()
	for _, m := range remote.Members {
		found.Listed = append(found.Listed, topology.Member{Name: m.Name, PeerURLs: m.PeerURLs})
		if m.ID != 0 {
			found.Members = append(found.Members, notation.IDField(m.ID))
		}
	}
	return found, remote.Excerpt.Authorities, nil
}

// newestBackup returns the newest of the argument, the known backups and the older data on the nodes, or nil. It only reads
// those that can improve on own, the members' data. given and own may be nil.
func (s *Search) newestBackup(ctx context.Context, given, own *Source) (*Source, error) {
	best, err := s.newestKnown(ctx, given, own)
	if err != nil {
		return nil, err
	}
	if s.Fleet.Set != nil {
		return best, nil
	}

	dirs := slices.DeleteFunc(s.promisingDirectories(own, improves(best, own)), best.supersedes)
	best = s.better(best, s.firstUsable(ctx, dirs, given))
	if own == nil {
		best = s.better(best, s.firstUsable(ctx, s.damagedDirectories(), given))
		best = s.better(best, s.movedLog(ctx, given))
	}
	return best, nil
}
