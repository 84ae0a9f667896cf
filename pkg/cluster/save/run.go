package save

import (
	"context"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
)

// Result describes a saved snapshot.
type Result struct {
	nodeapi.Saved
	Hash    uint32          // as in etcdutl snapshot status
	Written savefile.Digest // of the file, which may be compressed
	Kept    bool            // the node keeps a copy for the restore
}

// Run saves the snapshot into a file, which is local or NODE:PATH. If the cluster is down, the node keeps a copy of
// an uncompressed download, so that the restore need not upload it.
func (p *Plan) Run(ctx context.Context, f *fleet.Fleet, file string) (*Result, error) {
	var to transport.Node
	at, onNode := notation.ParseNodePath(file)
	if onNode {
		var err error
		if to, err = f.Holder(p.plane, at); err != nil {
			return nil, err
		}
	}

	r := &Result{}
	defer func() {
		toOtherNode := onNode && to != f.Named(p.Node.Host)
		uploaded := p.SendsBase() || toOtherNode
		if uploaded && !r.Kept {
			f.Sweep(context.WithoutCancel(ctx))
		}
	}()

	loan, err := p.Make(ctx, f)
	if err != nil {
		return nil, err
	}
	defer loan.Drop(ctx)
	r.Saved = loan.Saved
	member, _ := strconv.ParseUint(loan.MemberID, 16, 64) // 0 for the copy of a file

	if onNode {
		exported, err := p.export(ctx, loan, to, nodeapi.ExportRequest{File: *loan.File, To: at.File, Force: p.force, Member: member})
		r.Hash = exported.Hash
		r.Written = savefile.Digest{Size: exported.Size, SHA256: exported.SHA256}
		return r, err
	}

	saved, err := loan.Save(ctx, p.Node.Name, savefile.Target{Path: file, Force: p.force, Input: p.base, Member: member})
	if err != nil {
		return nil, err
	}
	r.Hash = saved.Hash
	r.TotalKey = saved.TotalKey
	if saved.Converted != nil { // a restore finds the node's copy by the SHA-256 of the file, so it would not use it
		r.Written = *saved.Converted
		return r, nil
	}

	r.Written = savefile.Digest{Size: loan.File.Size, SHA256: loan.File.SHA256}
	if f.Set == nil && p.precedesRestore() {
		if _, failed := loan.Keep(ctx); failed != nil {
			f.Say("warning: a restore may have to upload the snapshot again: %v", failed)
		} else {
			r.Kept = true
		}
	}
	return r, nil
}

// SendsBase reports whether Make leaves an upload on the node.
func (p *Plan) SendsBase() bool { return p.base != "" || p.baseFrom != nil }

// precedesRestore reports whether the cluster has no quorum, and this program can restore it.
func (p *Plan) precedesRestore() bool {
	v := p.plane.Verdict
	r := p.Node.Report
	return v.Serving < max(v.Quorum, 1) && r != nil && !r.Health.Serves && !fleet.Managed(p.plane)
}

// Make lets the node make the snapshot, which stays there. The caller has to drop it.
func (p *Plan) Make(ctx context.Context, f *fleet.Fleet) (_ *fleet.Loan, err error) {
	n := f.Named(p.Node.Host)
	if n == nil {
		return nil, hint.New(fmt.Errorf("%w: %s", fleet.ErrNotConnected, p.Node.Name), "check the status: %s", hint.Plugin("status").For(f))
	}

	if p.Request.Base, err = p.sendBase(ctx, f, n); err != nil {
		return nil, err
	}

	warnings := f.Warnings()
	if p.quiet {
		warnings = io.Discard
	}
	loan := f.NewLoan(n)
	if err := loan.Make(ctx, p.Request, warnings); err != nil {
		loan.Drop(ctx)
		if reason.Has(err, reason.EtcdUnreachable) && reason.Has(err, reason.NoAnswer) { // the hint of the node is a restart, which brings no quorum
			err = hint.New(err, "an etcd that starts without a quorum does not answer; see the next steps: %s", hint.Plugin("status").For(f))
		}
		return nil, err
	}

	if s := loan.Salvage; s != nil { // the node has only seen its own log
		s.Named = p.Request.Path != ""
		lostNothing := !s.V2Keys && s.Loss == nil && s.Lost == ""
		switch {
		case s.Named:
			s.Complete = false
		case p.complete && lostNothing:
			s.Complete = true
		case s.Complete && s.Voters > 1 && !p.isProven():
			s.Complete = false
			s.Doubt = "the other members do not confirm that this WAL is current"
		}
		loan.Complete = s.Complete
	}
	return loan, nil
}

// isProven reports whether the reports of all nodes agree that the log of the node has every acknowledged write.
func (p *Plan) isProven() bool {
	if p.plane == nil {
		return false
	}
	s := p.plane.Salvage()
	return s != nil && s.From == p.Node.Name && (s.Majority || s.Provable && len(s.Nodes) == 1)
}

// export writes the snapshot into a file on a node.
func (p *Plan) export(ctx context.Context, loan *fleet.Loan, to transport.Node, request nodeapi.ExportRequest) (exported nodeapi.Exported, err error) {
	if request.File.Path, err = loan.CopyTo(ctx, p.plane, to); err != nil {
		return exported, err
	}
	exported, err = nodeapi.On(to).Export(ctx, request)
	if reason.Has(err, reason.NoConnection) && !request.Force { // the same command would refuse a file that the node has written
		extension := path.Ext(request.To)
		other := strings.TrimSuffix(request.To, extension) + "-again" + extension
		again := hint.Func(func(t hint.Target) string { return strings.Replace(hint.Again().For(t), ":"+request.To, ":"+other, 1) })
		return exported, hint.New(err, "%s may have written %s; when the connection works, choose another name and %s", to.Name(), hint.Path(request.To), again)
	}
	return exported, fleet.HintOnNode(err)
}

// sendBase copies the base to a node, and returns its path there, or "" if there is no base.
func (p *Plan) sendBase(ctx context.Context, f *fleet.Fleet, to transport.Node) (string, error) {
	if p.baseFrom != nil {
		// Later entries may differ from those in the elected log.
		base := chooser{}.stopped(p.baseFrom, "its database is the base", string(salvage.TailCommitted))
		base.quiet = p.quiet
		loan, err := base.Make(ctx, f)
		if err != nil {
			return "", err
		}
		defer loan.Drop(ctx)
		return loan.CopyTo(ctx, p.plane, to)
	}

	if p.base == "" {
		return "", nil
	}

	if at, onNode := notation.ParseNodePath(p.base); onNode {
		loan, err := chooser{plane: p.plane}.atPath(at).Make(ctx, f)
		if err != nil {
			return "", err
		}
		defer loan.Drop(ctx)
		if loan.Node != to {
			return loan.CopyTo(ctx, p.plane, to)
		}
		kept, err := loan.Keep(ctx)
		return kept.File.Path, err
	}

	file, err := transport.OpenFile(ctx, p.base)
	if err != nil {
		return "", err
	}
	return f.Send(ctx, to, file)
}
