package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
)

// Directories on a node. Only root can write to them.
const (
	Dir      = "/var/lib/etcd-restore" // the runs, and the other directories
	Programs = Dir + "/bin"            // this program, in a directory named by its SHA-256
	Uploads  = Dir + "/uploads"        // snapshots and plans, named by their SHA-256
	Logs     = Dir + "/log"            // logs of detached jobs
)

// HostRoot is the environment variable with the root directory of the node, for the program in a pod. The program
// changes its root to that directory. The variable is empty in a confined pod, which only has its mounts.
const HostRoot = disk.ViewVariable

// Command is a command of this program, with its streams.
type Command struct {
	Args   []string
	Stdin  io.Reader // nil for none
	Stdout io.Writer // nil discards it
	Stderr io.Writer // progress, without the error at the end; nil discards it

	Hints hint.Target // for the commands in the hints of the node
	Once  Once        // identifies the attempts of a command that must not run twice
}

// Job is a command that keeps running on a node when the connection ends.
type Job struct {
	Name string   // [a-z0-9-]+, at most 40 characters; only one job of a name runs at a time
	Args []string // of this program
}

// StopTime is the time that a command has to stop after its caller has gone. Then the
// connection is cut.
const StopTime = 5 * time.Second

// Node is a machine of a control plane with this program on it. Its methods may be
// called concurrently.
type Node interface {
	// Name is the name of the Kubernetes node if the transport knows it, or else the
	// host's.
	Name() string
	// Run runs a command and waits for it. The error is an *ExitError if the program
	// failed, and ErrConnection if its outcome is unknown.
	Run(ctx context.Context, c Command) error
	// Leave starts a job that outlives the connection, this process, the API server and
	// a restart of the kubelet: it leaves the job behind on the node. It does not end the
	// connection, which Close does. If a job of that name is running, Leave does nothing.
	Leave(ctx context.Context, j Job) error
	// Close ends the connection, and deletes the helper pod, if there is one.
	Close() error
}

// Program is this program, in the build for the nodes.
type Program struct {
	File   string // local path
	Size   int64  // bytes
	SHA256 string // hex

	Machine string // as printed by uname -m

	// Builds replaces the other fields if it is set. Each node then gets the build for its processor.
	Builds *nodeprogram.Set
	// Progress may be nil. When the copy to a node ends, complete or not, it is called with the size 0.
	Progress Progress
}

// OpenProgram reads a program for the nodes. "" is the running one.
func OpenProgram(file string) (Program, error) {
	if file == "" {
		var err error
		if file, err = os.Executable(); err != nil {
			return Program{}, fmt.Errorf("%w: %w", ErrProgram, err)
		}
	}
	b, err := nodeprogram.Open(file)
	if err != nil {
		return Program{}, err
	}
	return Program{File: b.File, Size: b.Size, SHA256: b.SHA256, Machine: b.Machine}, nil
}

// Set returns Builds, or else a set with only File.
func (p Program) Set() (*nodeprogram.Set, error) {
	if p.Builds != nil {
		return p.Builds, nil
	}
	b, err := nodeprogram.Open(p.File)
	if err != nil {
		return nil, err
	}
	b.SHA256 = cmp.Or(p.SHA256, b.SHA256)
	b.Machine = cmp.Or(p.Machine, b.Machine)
	return &nodeprogram.Set{Given: b}, nil
}

// Path returns the path of the program on a node.
func (p Program) Path() string { return path.Join(Programs, p.SHA256, nodeprogram.Name) }

// Detach implements Leave for transports that can start processes on the host. It runs the
// command "node leave", see package agent.
func Detach(ctx context.Context, n Node, j Job) error {
	return n.Run(ctx, Command{Args: append([]string{"node", "leave", "--name", j.Name, "--"}, j.Args...), Once: OnceOf(ctx)})
}

// ErrFolder is returned if other users can write to a directory.
var ErrFolder = errors.New("the directory is not safe")

// MakeFolder creates a directory in Dir on this node, and Dir itself. If they exist, it
// checks that they belong to this user, and that no other user can write to them.
func MakeFolder(path string) error {
	if err := makeOwn(filepath.Dir(path)); err != nil {
		return err
	}
	return makeOwn(path)
}

func makeOwn(path string) error {
	var fsys durable.FS
	if err := fsys.Mkdir(path); err == nil {
		return fsys.SyncDir(filepath.Dir(path))
	} else if !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("create a directory: %w", err)
	}

	dir, err := durable.OpenOwnDir(path)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrFolder, err)
	}
	defer dir.Close()

	why, err := durable.OnlyMine(dir)
	if why != "" {
		err = hint.NotSafe(fmt.Errorf("%w: %s", ErrFolder, why), path)
	}
	return err
}
