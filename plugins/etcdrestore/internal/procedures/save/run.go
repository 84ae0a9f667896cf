package save

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/base/nodepath"
	"github.com/etcd-restore/etcd-restore/internal/base/reason"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
)

// Result describes a saved snapshot.
type Result struct {
	nodeapi.Saved
	Hash uint32 // as in etcdutl snapshot status
	Kept bool   // the node keeps a copy for the restore
}

// Run saves the snapshot into a new file, which is local or NODE:PATH. If the cluster is down, the node keeps a copy of
// a download, so that the restore need not upload it.
func (p *Plan) Run(ctx context.Context, f *fleet.Fleet, path string) (*Result, error) {
	var to transport.Node
	at, onNode := nodepath.Parse(path)
	if onNode {
		var err error
		if to, err = f.Holder(p.plane, at); err != nil {
			return nil, err
		}
	}
	r := &Result{}
	defer func() {
		if uploaded := p.SendsBase() || onNode && to != f.Named(p.Node.Host); uploaded && !r.Kept {
			f.Sweep(context.WithoutCancel(ctx))
		}
	}()
	f.Say("source: %s; %s", p.Node.Name, p.Why)
	loan, err := p.Make(ctx, f)
	if err != nil {
		return nil, err
	}
	defer loan.Drop(ctx)
	r.Saved = loan.Saved
	if onNode {
		r.Hash, err = p.export(ctx, loan, to, at.File)
		return r, err
	}
	err = loan.Fetch(ctx, p.Node.Name, path, func(part string) error {
		status, err := ReadStatus(ctx, part)
		if err == nil {
			r.Hash, r.TotalKey = status.Hash, status.TotalKey
		}
		return err
	})
	if err == nil && f.Set == nil && p.precedesRestore() {
		if _, failed := loan.Keep(ctx); failed != nil {
			f.Say("warning: a restore may have to upload the snapshot again: %v", failed)
		} else {
			r.Kept = true
		}
	}
	return r, err
}

// SendsBase reports whether Make leaves an upload on the node.
func (p *Plan) SendsBase() bool { return p.base != "" || p.baseFrom != nil }

// precedesRestore reports whether the cluster has no quorum, and this program can restore it.
func (p *Plan) precedesRestore() bool {
	v, r := p.plane.Verdict, p.Node.Report
	return v.Serving < max(v.Quorum, 1) && r != nil && !r.Health.Serves && !fleet.Managed(p.plane)
}

// Make lets the node make the snapshot, which stays there. The caller has to drop it.
func (p *Plan) Make(ctx context.Context, f *fleet.Fleet) (_ *fleet.Loan, err error) {
	n := f.Named(p.Node.Host)
	if n == nil {
		return nil, hint.New(fmt.Errorf("%w: %s", fleet.ErrNotConnected, p.Node.Name), "check the status: %s", f.Command("status"))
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
			err = hint.New(err, "an etcd that starts without a quorum does not answer; see the next steps: %s", f.Command("status"))
		}
		return nil, err
	}
	if s := loan.Salvage; s != nil { // the node has only seen its own log
		s.Complete = s.Complete || p.complete && !s.V2Keys && s.Loss == nil && s.Lost == ""
		if s.Named = p.Request.Path != ""; s.Named {
			s.Complete = false
		}
		loan.Complete = s.Complete
	}
	return loan, nil
}

// export writes the snapshot into a new file on a node, and returns its hash.
func (p *Plan) export(ctx context.Context, loan *fleet.Loan, to transport.Node, path string) (hash uint32, err error) {
	request := nodeapi.ExportRequest{File: *loan.File, To: path}
	if request.File.Path, err = loan.CopyTo(ctx, p.plane, to); err != nil {
		return 0, err
	}
	hash, err = nodeapi.On(to).Export(ctx, request)
	if reason.Has(err, reason.NoConnection) { // the same command would refuse a file that the node has written
		other := strings.TrimSuffix(path, ".db") + "-again.db"
		again := hint.Command(func(t hint.Target) string { return strings.Replace(hint.Again()(t), ":"+path, ":"+other, 1) })
		return 0, hint.New(err, "%s may have written %s; when the connection works, choose another name and %s", to.Name(), hint.Path(path), again)
	}
	return hash, fleet.HintOnNode(err)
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
	if at, onNode := nodepath.Parse(p.base); onNode {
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

// ReadStatus reads the status of a snapshot whose hash was already checked.
func ReadStatus(ctx context.Context, file string) (*snapshot.Status, error) {
	f, err := snapshot.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.ReadStatus(ctx, snapshot.StatusOptions{})
}
