package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
)

// partSuffix ends the name of an unfinished download, which is in scratch.Download and has the name of its loan.
const partSuffix = ".part"

// Fetch downloads the snapshot into a new file. The file gets its final name when it is complete and inspect has
// accepted it. from is the name of the node for the user.
func (l *Loan) Fetch(ctx context.Context, from, path string, inspect func(part string) error) error {
	return l.fetch(ctx, from, path, func(file *durable.NewFile) error {
		syncErr := file.Sync()
		closeErr := file.OS().Close() // Windows does not rename the open file
		if syncErr != nil {
			return syncErr
		}
		if closeErr != nil {
			return closeErr
		}

		if err := inspect(file.Part()); err != nil {
			return err
		}
		return file.Publish(false)
	})
}

// Save downloads the snapshot into the file of a save command. from is the name of the node for the user.
func (l *Loan) Save(ctx context.Context, from string, to savefile.Target) (saved savefile.Result, err error) {
	path := to.Path
	if !hasDownload(filepath.Dir(path)) { // otherwise it is continued there
		path = filepath.Join(to.WorkDir(l.File.Size), filepath.Base(path))
	}

	err = l.fetch(ctx, from, path, func(file *durable.NewFile) (err error) {
		if err := file.OS().Close(); err != nil {
			return file.Explain(err)
		}
		saved, err = to.Move(ctx, file.Part())
		return err
	})
	return saved, to.Explain(err)
}

// hasDownload reports whether dir has an unfinished download.
func hasDownload(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, scratch.Download))
	return err == nil
}

// fetch downloads the snapshot into a temporary file next to path, and passes it to publish. If the link stays down or
// this process is killed, the next download into the same directory reuses the received part.
func (l *Loan) fetch(ctx context.Context, from, path string, publish func(*durable.NewFile) error) error {
	shared := filepath.Join(filepath.Dir(path), scratch.Download)
	dir, err := scratch.Reopen(shared)
	if err != nil {
		if cause := errors.Unwrap(err); cause != nil {
			err = cause
		}
		err = fmt.Errorf("cannot create a file in %s: %w", filepath.Dir(path), err)
		return hint.New(err, "choose a directory that you may write to")
	}

	part := filepath.Join(dir.Path, l.name+partSuffix)
	l.takeOver(ctx, part)
	err = l.download(ctx, from, path, part, publish)

	if errors.Is(err, transport.ErrConnection) && ctx.Err() == nil && dir.Path == shared {
		dir.Keep()
		l.fleet.Say("the partial download contains secrets, and stays in %s until the next download into that directory", dir.Path)
		return err
	}
	dir.Discard()
	return err
}

// takeOver renames the file of an earlier download to part, and removes that snapshot from its node.
func (l *Loan) takeOver(ctx context.Context, part string) {
	dir := filepath.Dir(part)
	entries, _ := os.ReadDir(dir) // after an error, the download begins at byte 0
	for _, e := range entries {
		if name, is := strings.CutSuffix(e.Name(), partSuffix); is && os.Rename(filepath.Join(dir, e.Name()), part) == nil {
			limited, cancel := context.WithTimeout(ctx, dropTimeout)
			nodeapi.All(limited, l.fleet.All, func(c nodeapi.Client, ctx context.Context) (struct{}, error) { return struct{}{}, c.Drop(ctx, name) })
			cancel()
		}
	}
}

func (l *Loan) download(ctx context.Context, from, path, part string, publish func(*durable.NewFile) error) error {
	file, have, err := durable.Continue(path, part)
	if err != nil {
		return err
	}
	defer file.OS().Close()
	if err := file.Begin(l.File.Size - have); err != nil {
		return err
	}
	if err := l.receive(ctx, from, file.OS()); err != nil {
		return file.Explain(err)
	}
	return publish(file)
}

// receive corrects the blocks of part that have changed since an earlier download, and appends the rest.
func (l *Loan) receive(ctx context.Context, from string, part *os.File) error {
	progress, over := l.fleet.ShowCopy("fetch from "+from, l.File.Size)
	defer over()
	err := transport.UpdateBlocks(part, l.File.Size, func(s transport.BlockSums) (transport.BlockChanges, error) {
		if progress != nil {
			progress.Sent(from, s.Offset, l.File.Size)
		}
		return nodeapi.On(l.Node).Compare(ctx, nodeapi.CompareRequest{Name: l.name, Sums: s})
	})
	if err != nil {
		return err
	}
	return transport.Fetch(ctx, l.Node, l.File.Path, l.File.Size, l.File.SHA256, part, progress)
}
