package fleet

import (
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/newfile"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// Send copies a file to a node, and returns its path there.
func (f *Fleet) Send(ctx context.Context, to transport.Node, file transport.File) (string, error) {
	progress, over := f.ShowCopy("to "+to.Name(), file.Size)
	defer over()
	return transport.Send(ctx, to, file, progress)
}

// SendSecret copies a text to a node, and returns its path there. It is on the local disk only during the transfer.
func SendSecret(ctx context.Context, to transport.Node, text []byte) (string, error) {
	dir, err := os.MkdirTemp("", "etcd-restore-") // only readable for the owner
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "files")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return "", err
	}
	file, err := transport.OpenFile(ctx, path)
	if err != nil {
		return "", err
	}
	return transport.Send(ctx, to, file, nil)
}

// Loan is a snapshot that a node makes for this workstation. The workstation chooses its name, so that it can remove
// the snapshot even if the answer of the node is lost.
type Loan struct {
	nodeapi.Saved // set by Make
	Node          transport.Node

	fleet *Fleet
	name  string
}

// NewLoan returns a loan from a node. The caller has to call Drop.
func (f *Fleet) NewLoan(from transport.Node) *Loan {
	return &Loan{Node: from, fleet: f, name: strings.ToLower(rand.Text())}
}

// Make lets the node make the snapshot. warnings may be nil.
func (l *Loan) Make(ctx context.Context, r nodeapi.SaveRequest, warnings io.Writer) (err error) {
	r.Name = l.name
	l.Saved, err = nodeapi.On(l.Node).Save(ctx, r, warnings)
	return err
}

// Fetch downloads the snapshot into a new file. The file gets its final name when it is complete and inspect has
// accepted it. from is the name of the node for the user.
func (l *Loan) Fetch(ctx context.Context, from, path string, inspect func(part string) error) error {
	file, err := newfile.Create(path)
	if err != nil {
		return err
	}
	defer file.Discard()
	if err := file.Begin(l.File.Size); err != nil {
		return err
	}
	progress, over := l.fleet.ShowCopy("fetch from "+from, l.File.Size)
	err = transport.Fetch(ctx, l.Node, l.File.Path, l.File.Size, l.File.SHA256, file.OS(), progress)
	over()
	if err != nil {
		return file.Explain(err)
	}
	if err := file.Sync(); err != nil {
		return err
	}
	if err := inspect(file.Part()); err != nil {
		return err
	}
	return file.Publish(false)
}

// dropTimeout limits how long the removal of a snapshot from a node may delay the exit after Ctrl-C.
const dropTimeout = 15 * time.Second

// Drop removes the snapshot from the node, even after Ctrl-C.
func (l *Loan) Drop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	if err := nodeapi.On(l.Node).Drop(ctx, l.name); err != nil {
		l.fleet.Say("warning: a copy of the snapshot may be left on %s: %v; remove it on that node: rm -f %s/*%s*",
			l.Node.Name(), err, transport.Uploads, l.name)
	}
}
