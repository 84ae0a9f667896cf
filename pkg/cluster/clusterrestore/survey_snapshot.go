package clusterrestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
)

// OnNode reports whether the snapshot is on a node. Then SurveyAndPlan needs no open file.
func (r *Choices) OnNode() bool { return r.Loan != nil || notation.IsNodePath(r.Snapshot) }

// OpenSnapshot opens the snapshot and checks it completely, before it is copied to the nodes. The caller has to close it.
func OpenSnapshot(ctx context.Context, r Choices, progress snapshot.Progress) (*snapshot.File, error) {
	file, err := snapshot.OpenContext(ctx, r.Snapshot)
	if err != nil {
		return nil, r.explainMissing(err)
	}

	if err := r.verify(ctx, file, progress); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// verify returns an error if the snapshot is damaged, or is not the one in the stored plan.
func (r *Choices) verify(ctx context.Context, file *snapshot.File, progress snapshot.Progress) error {
	report, err := file.Verify(ctx, progress)
	if err != nil {
		return err
	}
	if err := report.Verdict(r.skipsHashCheck()); err != nil {
		return err
	}
	return r.checkPlanned(report.SHA256)
}

// OpenRemote lets the node that has the snapshot call OpenSnapshot, and returns its description.
func OpenRemote(ctx context.Context, f *fleet.Fleet, plane *topology.ControlPlane, r Choices) (s *nodeapi.Remote, err error) {
	if r.Described != nil {
		return r.Described, nil
	}

	s = &nodeapi.Remote{}
	at, _ := notation.ParseNodePath(r.Snapshot)
	if r.Loan != nil {
		s.Node = r.Loan.Node
		at = notation.NodePath{Node: r.Loan.Node.Name(), File: r.Loan.File.Path}
	} else if s.Node, err = f.Holder(plane, at); err != nil {
		return nil, err
	}

	s.Name = at.String()
	plannedDowngrade := r.Stored != nil && r.Stored.Decision.Downgrade != ""
	s.Description, err = nodeapi.On(s.Node).Describe(ctx, nodeapi.DescribeRequest{
		Path:          at.File,
		SkipHashCheck: r.skipsHashCheck(),
		Downgrade:     r.Downgrade || plannedDowngrade,
		Hashed:        r.Loan.Sums(),
	})
	if !errors.Is(err, snapshot.ErrNoTrailer) { // its hint is a flag of this command
		err = fleet.HintOnNode(err)
	}
	if err != nil {
		return nil, r.explainMissing(err)
	}

	s.Excerpt.File = s.Name
	return s, r.checkPlanned(s.SHA256)
}

func (r *Choices) skipsHashCheck() bool {
	skippedInPlan := r.Stored != nil && r.Stored.Decision.Snapshot.SkipHashCheck
	return r.SkipHashCheck || skippedInPlan
}

// explainMissing improves the hint for a snapshot that does not exist.
func (r *Choices) explainMissing(err error) error {
	node, _, found := strings.Cut(r.Snapshot, ":")
	switch {
	case !errors.Is(err, fs.ErrNotExist):
	case r.Stored != nil:
		return hint.New(err, "if it was moved, give its new path: --snapshot FILE")
	case found && !r.OnNode() && notation.IsNodePath(node+":/"):
		return hint.New(err, "a file on a node needs its absolute path, as in NODE:/root/snapshot.db; for a local file, %s", hint.Of(err))
	}
	return err
}

// checkPlanned returns an error if the stored plan was made for a database with another SHA-256.
func (r *Choices) checkPlanned(sum string) error {
	if r.Stored == nil || sum == r.Stored.Decision.Snapshot.SHA256 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: the SHA-256 of %s is %s, but %s in the plan", restore.ErrOther, r.Snapshot, sum, r.Stored.Decision.Snapshot.SHA256),
		"give the snapshot for which the plan was made: --snapshot FILE")
}

// ForUpload is like AsFile, but describes the decompressed copy of a compressed snapshot, so that no node has to
// decompress it again.
func ForUpload(ctx context.Context, f *snapshot.File) (transport.File, error) {
	kept := wrapping.FindUnpacked(ctx, f.Name())
	if kept == nil {
		return transport.AsFile(ctx, f)
	}
	defer kept.Release()

	sum, _, err := f.Digest(ctx)
	if err != nil {
		return transport.File{}, err
	}
	if f.HasTrailer() {
		sum = wrapping.FileSum(ctx, sum)
	}

	if sum == "" {
		return transport.AsFile(ctx, f)
	}
	return transport.File{Path: f.Name(), Size: kept.Info.Size(), SHA256: sum}, nil
}
