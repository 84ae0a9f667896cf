package archivers

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// ErrDirectory is returned if a directory on the nodes is not a safe place for the archive.
var ErrDirectory = errors.New("cannot archive to")

// Directory is the directory of an archive on the control-plane nodes.
type Directory struct {
	Path      string
	Nodes     []transport.Node // the control-plane nodes that were reached; at least one
	Unreached int              // number of the other control-plane nodes

	inventory.DirState // on the first node, before Create

	states []inventory.DirState // one for each node
}

// InspectDirectory asks the nodes about a directory. It changes nothing.
func InspectDirectory(ctx context.Context, nodes *fleet.Fleet, path string) (*Directory, error) {
	if nodes.Why != nil {
		return nil, nodes.Why
	}

	answers, errs := nodeapi.All(ctx, nodes.All, func(c nodeapi.Client, ctx context.Context) (nodeapi.Directory, error) {
		return c.Directory(ctx, nodeapi.DirectoryRequest{Path: path, Inspect: true})
	})
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}

	d := &Directory{Path: path}
	for i, a := range answers {
		if a.ControlPlane {
			d.Nodes = append(d.Nodes, nodes.All[i])
			d.states = append(d.states, a.DirState)
		}
	}
	if len(d.Nodes) == 0 {
		return nil, errors.New("no control-plane node was reached")
	}
	d.DirState = d.states[0]

	d.Unreached = len(nodes.Failed)
	if cluster, err := nodes.AskKubernetes(ctx); err == nil && len(cluster.Nodes) > 0 { // it also knows nodes that --ssh leaves out
		d.Unreached = max(0, len(cluster.Nodes)-len(d.Nodes))
	}
	return d, nil
}

// Check returns an ErrDirectory if the directory is not safe on one of the nodes, or if only some of them have it.
func (d *Directory) Check() error {
	var with, without []string
	for i, s := range d.states {
		name := d.Nodes[i].Name()
		switch {
		case s.Problem != "":
			return hint.New(fmt.Errorf("%w %s on %s: %s", ErrDirectory, d.Path, name, s.Problem), "%s", s.Fix)
		case s.Missing == "":
			with = append(with, name)
		default:
			without = append(without, name)
		}
	}

	if len(with) > 0 && len(without) > 0 {
		return d.notShared(fmt.Sprintf("it exists on %s, but not on %s", notation.List(with), notation.List(without)))
	}
	return nil
}

// notShared returns the error for nodes with separate directories. Each would begin an archive of its own, and the CronJobs
// would only prune one of them.
func (d *Directory) notShared(evidence string) error {
	return hint.New(fmt.Errorf("%w %s: the control-plane nodes do not share it: %s", ErrDirectory, d.Path, evidence),
		"mount one network file system on all of them, and give a directory in it, or give the URL of a bucket. A cron job needs neither: %s", hint.Help("backup"))
}

// Create creates the missing directory on the first node, and calls Prove. If that fails, it removes the directory again.
func (d *Directory) Create(ctx context.Context) error {
	first := nodeapi.On(d.Nodes[0])
	_, err := first.Directory(ctx, nodeapi.DirectoryRequest{Path: d.Path, Create: true})
	if err == nil {
		err = d.Prove(ctx)
	}
	if err == nil {
		return nil
	}

	_, left := first.Directory(context.WithoutCancel(ctx), nodeapi.DirectoryRequest{Path: d.Path, Uncreate: d.Missing})
	return errors.Join(err, left)
}

// Prove returns an ErrDirectory unless all nodes can write to the directory, and read what the others have written. It
// removes these files afterwards.
func (d *Directory) Prove(ctx context.Context) (err error) {
	token := rand.Text()
	marks := make([]string, len(d.Nodes))
	for i := range marks {
		marks[i] = token + "-" + strconv.Itoa(i)
	}
	defer func() { err = errors.Join(err, d.unmark(context.WithoutCancel(ctx), marks)) }()

	// A node reads before it writes, so that a missing directory is reported as one that is not shared.
	if err := d.mark(ctx, 0, marks[0]); err != nil {
		return err
	}

	for i := 1; i < len(marks); i++ {
		if err := d.read(ctx, i, marks[:i]); err != nil {
			return err
		}
		if err := d.mark(ctx, i, marks[i]); err != nil {
			return err
		}
	}
	return d.read(ctx, 0, marks)
}

// mark lets a node write a mark.
func (d *Directory) mark(ctx context.Context, node int, mark string) error {
	_, err := nodeapi.On(d.Nodes[node]).Directory(ctx, nodeapi.DirectoryRequest{Path: d.Path, Mark: mark})
	if errors.As(err, new(*transport.ExitError)) {
		return hint.New(fmt.Errorf("%w %s: %w", ErrDirectory, d.Path, err), "let root write to it on all control-plane nodes, or give another directory")
	}
	return err
}

// read returns an error unless a node can read the marks, which are in the order of the nodes that have written them.
func (d *Directory) read(ctx context.Context, node int, marks []string) error {
	answer, err := nodeapi.On(d.Nodes[node]).Directory(ctx, nodeapi.DirectoryRequest{Path: d.Path, Read: marks})
	if err != nil {
		return err
	}

	for writer, mark := range marks {
		if slices.Contains(answer.Unread, mark) {
			return d.notShared(fmt.Sprintf("%s cannot read a file that %s has written there", d.Nodes[node].Name(), d.Nodes[writer].Name()))
		}
	}
	return nil
}

// unmark lets each node remove its mark. It ignores a node that refuses, because such a node has not written one either.
func (d *Directory) unmark(ctx context.Context, marks []string) error {
	errs := make([]error, len(d.Nodes))
	var all sync.WaitGroup
	for i, n := range d.Nodes {
		all.Go(func() {
			_, err := nodeapi.On(n).Directory(ctx, nodeapi.DirectoryRequest{Path: d.Path, Unmark: marks[i]})
			if !errors.As(err, new(*transport.ExitError)) {
				errs[i] = err
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// NodeWith returns a node whose archiver uses the directory at url, preferably the active one, or nil.
func NodeWith(nodes *fleet.Nodes, plane *topology.ControlPlane, url string) (found transport.Node) {
	for _, n := range plane.Nodes {
		if n.Report == nil || n.Report.Archiver == nil {
			continue
		}

		archiver := n.Report.Archiver
		sameArchive := archivepods.NormalURL(archiver.URL) == archivepods.NormalURL(url)
		if sameArchive && (found == nil || archiver.Writing) {
			found = nodes.Named(n.Host)
		}
	}
	return found
}

// FirstInstall returns the command that starts to archive a control plane. Only a single node has a location that is known
// to work: the directory in the manual.
func FirstInstall(plane *topology.ControlPlane) hint.Command {
	if len(plane.Nodes) != 1 {
		return hint.Plugin("archive install", "URL")
	}
	return hint.Plugin("archive install", "/var/backups/etcd").Flag("keep", "14d").Switch("keep-pki")
}
