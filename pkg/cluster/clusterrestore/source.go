package clusterrestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Source is the snapshot of a restore, on this machine or on a node. The caller has to close it.
type Source struct {
	Name  string            // for a new plan: NODE:PATH, or the archive or pipe from which the file was written; "": its path
	Input snapshot.Input    // the file on the machine that has it, and its sums
	At    notation.NodePath // zero if the file is on this machine
	Loan  *fleet.Loan       // nil unless a node has just made the file

	File *snapshot.File // set by Open

	Node      transport.Node       // set by OpenOnNode
	Described *nodeapi.Description // set by OpenOnNode

	stored   *Plan           // was made for this snapshot; may be nil
	imported *transport.File // among the uploads of Node; nil before ForUpload
}

// NewSource returns the source for a local path or NODE:PATH. stored is a plan from a file, or nil.
func NewSource(in snapshot.Input, stored *Plan) *Source {
	if stored != nil {
		in.SkipHashCheck = in.SkipHashCheck || stored.Decision.Snapshot.SkipHashCheck
		in.AllowCorrupt = stored.Decision.Snapshot.Corrupt
	}
	at, onNode := notation.ParseNodePath(in.Path)
	if !onNode {
		return &Source{Input: in, stored: stored}
	}
	in.Path = at.File
	return &Source{Name: at.String(), Input: in, At: at, stored: stored}
}

// LoanSource returns the source for a snapshot that a node has just made. The caller still has to drop the loan.
func LoanSource(l *fleet.Loan) *Source {
	at := notation.NodePath{Node: l.Node.Name(), File: l.File.Path}
	return &Source{Name: at.String(), Input: snapshot.Input{Path: at.File, Sums: l.Sums()}, At: at, Loan: l, Node: l.Node}
}

// Downloaded returns the source for a local copy of s.
func (s *Source) Downloaded(path string) *Source {
	in := snapshot.Input{Path: path, SkipHashCheck: s.Input.SkipHashCheck, AllowCorrupt: s.Input.AllowCorrupt, Sums: s.Input.Sums}
	return &Source{Input: in, stored: s.stored}
}

// OnNode reports whether the snapshot is on a node.
func (s *Source) OnNode() bool { return s.At.Node != "" }

// argument returns the snapshot as an argument of a command.
func (s *Source) argument() string {
	if s.OnNode() {
		return s.Name
	}
	return s.Input.Path
}

// Open opens a local snapshot, and checks it completely. progress may be nil.
func (s *Source) Open(ctx context.Context, progress snapshot.Progress) (err error) {
	if s.File, err = s.Input.Verify(ctx, progress); err != nil {
		return s.explainMissing(err)
	}
	sum, _, err := s.File.Digest(ctx)
	if err != nil {
		return err
	}
	return s.checkStored(sum)
}

// OpenOnNode lets the node that has the snapshot check and describe it, unless that is already done.
func (s *Source) OpenOnNode(ctx context.Context, f *fleet.Fleet, plane *topology.ControlPlane, forDowngrade bool) (err error) {
	if s.Described != nil {
		return nil
	}
	if s.Node == nil {
		if s.Node, err = f.Holder(plane, s.At); err != nil {
			return err
		}
	}

	d, err := nodeapi.On(s.Node).Describe(ctx, nodeapi.DescribeRequest{Snapshot: s.Input, Downgrade: forDowngrade})
	if !errors.Is(err, snapshot.ErrNoTrailer) { // its hint is a flag of this command
		err = fleet.HintOnNode(err)
	}
	if err != nil {
		return s.explainMissing(err)
	}

	d.Excerpt.File = s.Name
	s.Described = &d
	s.Input.Sums = snapshot.Sums{Database: d.SHA256, File: d.File.SHA256}
	return s.checkStored(d.SHA256)
}

// CheckSound returns the error with which a restore would refuse the snapshot, which must be open.
func (s *Source) CheckSound() error {
	state := soundness.State{Name: cmp.Or(s.Name, s.Input.Path), AllowCorrupt: s.Input.AllowCorrupt}
	if s.OnNode() {
		state.Alarms = s.Described.Alarms
		return state.Check(soundness.Restore)
	}

	facts, err := s.File.Facts()
	if err != nil {
		return err
	}
	state.Alarms = facts.Alarms
	return state.Check(soundness.Restore)
}

// Close releases a local snapshot.
func (s *Source) Close() {
	if s.File != nil {
		s.File.Close()
		s.File = nil
	}
	s.Input.Close()
}

// explainMissing improves the hint for a snapshot that does not exist.
func (s *Source) explainMissing(err error) error {
	node, _, found := strings.Cut(s.Input.Path, ":")
	switch {
	case !errors.Is(err, fs.ErrNotExist):
	case s.stored != nil:
		return hint.New(err, "if it was moved, give its new path: --snapshot FILE")
	case found && !s.OnNode() && notation.IsNodePath(node+":/"):
		return hint.New(err, "a file on a node needs its absolute path, as in NODE:/root/snapshot.db; for a local file, %s", hint.Of(err))
	}
	return err
}

// checkStored returns an error if the stored plan was made for a database with another SHA-256.
func (s *Source) checkStored(sum string) error {
	if s.stored == nil || sum == s.stored.Decision.Snapshot.SHA256 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: the SHA-256 of %s is %s, but %s in the plan", restore.ErrOther, s.argument(), sum, s.stored.Decision.Snapshot.SHA256),
		"give the snapshot for which the plan was made: --snapshot FILE")
}

// members returns the members in the snapshot, including those that only Kubernetes lists.
func (s *Source) members(ctx context.Context) ([]schema.Member, error) {
	if s.OnNode() {
		return s.Described.Members, nil
	}
	return contents.Members(ctx, s.File)
}

// memberList returns etcd's own member list in the snapshot, and the revision of its last change.
func (s *Source) memberList() ([]schema.Member, int64, error) {
	if s.OnNode() {
		unlisted := func(m schema.Member) bool { return m.ID == 0 }
		return slices.DeleteFunc(slices.Clone(s.Described.Members), unlisted), s.Described.Revision, nil
	}
	facts, err := evidence.Of(s.File)
	return facts.Members, facts.Changed(), err
}

// machines returns the control-plane machines in the snapshot.
func (s *Source) machines(ctx context.Context) ([]contents.Machine, error) {
	if s.OnNode() {
		return s.Described.Machines, nil
	}
	return contents.MachinesIn(ctx, s.File)
}

// excerpts returns the parts of the snapshot with which the nodes check a plan before the upload. past is only set for
// a downgrade.
func (s *Source) excerpts(ctx context.Context, forDowngrade bool) (e *preflight.Excerpt, past *downgrade.Past, err error) {
	if s.OnNode() {
		return s.Described.Excerpt, s.Described.Past, nil
	}
	e, err = preflight.ExcerptOf(ctx, s.File)
	if err == nil && forDowngrade {
		past, err = downgrade.Read(ctx, s.File)
	}
	return e, past, err
}

// decide makes the decision on the machine that has the snapshot.
func (s *Source) decide(ctx context.Context, b noderestore.Basis) (noderestore.Decided, error) {
	if !s.OnNode() {
		return noderestore.Decide(ctx, &s.Input, b)
	}
	d, err := nodeapi.On(s.Node).Decide(ctx, nodeapi.DecideRequest{Snapshot: s.Input, Basis: b})
	if err == nil && d.Decision.Snapshot.SHA256 != s.Described.SHA256 {
		err = hint.New(fmt.Errorf("%w: %s", snapshot.ErrChanged, s.Name), "wait until the program that writes the file has finished")
	}
	return d.Decided, err
}

// ForUpload returns the file from which the nodes get the snapshot. A node first copies it to its uploads. A local
// snapshot is sent without its wrappings, so that no node has to remove them again.
func (s *Source) ForUpload(ctx context.Context, urgent bool) (fleet.UploadSource, error) {
	file, err := s.upload(ctx)
	file.Urgent = urgent
	return fleet.UploadSource{File: file, Node: s.Node}, err
}

func (s *Source) upload(ctx context.Context) (transport.File, error) {
	if s.imported != nil {
		return *s.imported, nil
	}
	if s.OnNode() {
		file, err := nodeapi.On(s.Node).Import(ctx, nodeapi.ImportRequest{File: s.Described.File, Hashed: s.Loan != nil})
		if err == nil {
			s.imported = &file
			s.Loan.Drop(ctx) // the run has its own copy
		}
		return file, err
	}

	sum := s.File.ContentSHA256()
	if sum == "" { // the file has changed, and the nodes compare it with the plan
		return transport.OpenFile(ctx, s.Input.Path)
	}
	content := s.File.Content()
	return transport.File{Path: s.Input.Path, Size: content.Size(), SHA256: sum, Content: content}, nil
}
