package archivecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// stdin as the name of a snapshot means standard input.
const stdin = "-"

// PipeUse is what a command does with standard input and pipes among its arguments.
type PipeUse int

// The uses of standard input and pipes.
const (
	// AsSnapshot replaces them by temporary snapshots.
	AsSnapshot PipeUse = iota
	// AsSnapshotOrPlan leaves a plan on standard input to the command. It needs [Peekable].
	AsSnapshotOrPlan
	// AsStream leaves standard input to the command.
	AsStream
	// AsRemains is like AsSnapshot, but keeps what is left of a damaged snapshot.
	AsRemains
)

// ServePipes lets the commands with these paths below root take a snapshot from standard input or from a pipe.
func (f *Fetcher) ServePipes(root *cobra.Command, use PipeUse, paths ...string) {
	for _, path := range paths {
		cmd, _, err := root.Find(strings.Fields(path))
		command.Must(err)

		check := cmd.Args
		if check == nil {
			check = cobra.ArbitraryArgs
		}
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return err
			}
			if !slices.ContainsFunc(args, isPipe) {
				return nil
			}
			if err := f.replacePipes(cmd.Context(), args, use); err != nil {
				return err
			}
			return check(cmd, args) // some commands store their arguments there
		}
	}
}

func (f *Fetcher) replacePipes(ctx context.Context, args []string, use PipeUse) error {
	for i, arg := range args {
		if !isPipe(arg) || (arg == stdin && use == AsStream) {
			continue
		}
		if arg == stdin && use == AsSnapshotOrPlan && !f.stdinHasSnapshot(ctx) {
			f.piped = append(f.piped, arg)
			continue
		}

		path, err := f.receive(ctx, arg, use == AsRemains)
		if err != nil {
			return err
		}
		args[i] = path
	}
	return nil
}

// isPipe reports whether arg can only be read once.
func isPipe(arg string) bool {
	if arg == stdin {
		return true
	}
	info, err := os.Stat(arg)
	return err == nil && info.Mode()&fs.ModeNamedPipe != 0
}

// peekable is standard input, whose beginning can be read twice.
type peekable struct{ io.Reader }

// Peekable returns the standard input for a program with commands that use [AsSnapshotOrPlan].
func Peekable(in io.Reader) io.Reader {
	if in == nil || output.IsTerminal(in) {
		return in
	}
	return &peekable{in}
}

// stdinHasSnapshot reports whether standard input has something else than the text of a plan.
func (f *Fetcher) stdinHasSnapshot(ctx context.Context) bool {
	in, can := f.streams.In.(*peekable)
	if !can {
		return false
	}

	whole := snapshot.Interruptible(ctx, in.Reader)
	var head bytes.Buffer
	wrapped := WrapsSnapshot(io.TeeReader(whole, &head))
	in.Reader = io.MultiReader(&head, whole) // whole repeats its error
	return wrapped || bytes.IndexByte(bounded.DecodeText(head.Bytes()), 0) >= 0
}

// WrapsSnapshot reports whether r has a snapshot or a packed file, although it may begin like a plan: with a log in JSON, or as
// a Secret. It only reads the beginning.
func WrapsSnapshot(r io.Reader) bool {
	in, err := snapshot.NewStream(r)
	if err != nil {
		return errors.Is(err, snapshot.ErrWrongFile) || errors.Is(err, snapshot.ErrCorrupt)
	}
	defer in.Close()
	return wrapping.StatedSize(in.Reader) > 0
}

// receive writes the snapshot from a pipe to a temporary file, without its wrappings, and returns the path.
func (f *Fetcher) receive(ctx context.Context, arg string, damaged bool) (string, error) {
	name := arg
	if arg == stdin {
		name = "standard input"
	}

	if slices.Contains(f.piped, arg) {
		return "", exitcode.Usage(output.WithHint(fmt.Errorf("%s can only be read once", name), "give a file for one of its two uses"))
	}
	f.piped = append(f.piped, arg)

	source, err := f.openPipe(arg)
	if err != nil {
		return "", err
	}
	defer source.Close()

	in, err := snapshot.NewStream(wrapping.Input{Reader: snapshot.Interruptible(ctx, source), Name: name, Damaged: damaged})
	if err != nil {
		return "", err
	}
	defer in.Close()

	path, err := f.reservePipe(arg)
	if err != nil {
		return "", err
	}

	err = writeStream(path, in)
	switch {
	case damaged && errors.Is(err, snapshot.ErrCorrupt): // the command finds the damage in the file
		return path, nil
	case durable.DiskFull(err):
		err = fmt.Errorf("read %s into %s: %w", name, os.TempDir(), err)
		return "", output.WithHint(err, "set TMPDIR to a directory with enough space for the whole snapshot")
	}
	return path, err
}

// reservePipe returns the path for the snapshot from a pipe. The output shows arg instead.
func (f *Fetcher) reservePipe(arg string) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.makeDir(); err != nil {
		return "", err
	}

	path := filepath.Join(f.dir.Path, fmt.Sprintf("pipe-%d.db", len(f.piped)))
	if output.Quote(arg) == arg { // otherwise the name would not work in every command and document
		f.names = append(f.names, path, arg)
	}
	return path, nil
}

func writeStream(path string, in snapshot.Stream) error {
	if err := wrapping.CheckSpace(filepath.Dir(path), in.Reader); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	_, err = io.Copy(file, in)
	if err != nil {
		file.Close()
		return err
	}
	return file.Close()
}

func (f *Fetcher) openPipe(arg string) (io.ReadCloser, error) {
	if arg == stdin && output.IsTerminal(f.streams.In) {
		return nil, exitcode.Usage(output.WithHint(errors.New("standard input is a terminal"), "give a snapshot file, or pipe one into the command"))
	}
	if arg == stdin {
		return io.NopCloser(f.streams.In), nil
	}

	file, err := bounded.Open(arg)
	if errors.Is(err, bounded.ErrNoWriter) {
		return nil, exitcode.Usage(err)
	}
	return file, err
}
