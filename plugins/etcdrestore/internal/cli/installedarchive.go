package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// ErrNoArchive is returned if the cluster has no archive, or if it is not known.
var ErrNoArchive = errors.New("the installed archive is not known")

// errNoArchivers is the ErrNoArchive of a cluster whose API server has answered.
var errNoArchivers = fmt.Errorf("the cluster has no archivers%.0w", ErrNoArchive)

// IsMoment reports whether an argument is only a point in time, as @MOMENT, which stands for the installed archive.
func IsMoment(arg string) bool { return strings.HasPrefix(arg, "@") && !strings.Contains(arg, "/") }

// OnlyOnNodes reports whether an archive is in a directory that this machine does not have. Commands that open the
// archive do not work here then.
func OnlyOnNodes(url string) bool {
	directory, err := bucket.Directory(url)
	if err != nil || directory == "" {
		return false
	}
	_, _, here := archivecmd.Named(directory)
	return !here
}

// ConnectArchivers returns a client for the archivers of the control plane. It does not contact the API server yet.
func (o *ClusterOptions) ConnectArchivers() (*archivepods.Cluster, error) {
	config, err := o.RESTConfig()
	if err != nil {
		return nil, err
	}
	return archivepods.Connect(config)
}

// installedTimeout limits the request to an API server that may be down.
const installedTimeout = 5 * time.Second

// InstalledURL asks the API server for the URL of the archivers that connect returns, and prints it.
func (o *ClusterOptions) InstalledURL(ctx context.Context, connect func() (*archivepods.Cluster, error)) (string, error) {
	url, server, err := o.askInstalled(ctx, connect)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		return "", fmt.Errorf("%w: %w", ErrNoArchive, err)
	case url == "":
		return "", errNoArchivers
	}
	fmt.Fprintln(o.Streams.ErrOut, output.Clean(fmt.Sprintf("using %s, the archive of the cluster at %s", url, server)))
	return url, nil
}

// askInstalled returns the URL of the installed archive, or "", and the API server that has reported it.
func (o *ClusterOptions) askInstalled(ctx context.Context, connect func() (*archivepods.Cluster, error)) (url, server string, err error) {
	config, err := o.RESTConfig()
	if err != nil {
		return "", "", err
	}
	cluster, err := connect()
	if err != nil {
		return "", "", err
	}
	ctx, cancel := context.WithTimeout(ctx, installedTimeout)
	defer cancel()
	url, err = helperpod.Within(ctx, func() (string, error) { return cluster.URL(ctx) })
	return url, config.Host, PlainError(config.Host, err)
}

// FindArchive returns the archive of the cluster for a command that was given none, and prints which one it is. If that
// is on the nodes, it connects to them, and returns NODE:/DIRECTORY. Without an API server, it asks the nodes over ssh.
func FindArchive(cmd *cobra.Command, streams Streams, opts *Options) (string, error) {
	ctx := cmd.Context()
	o, err := nodeOptionsOf(cmd, streams, opts)
	if err != nil {
		return "", err
	}

	url, unknown := o.InstalledURL(ctx, o.ConnectArchivers)
	directory, _ := bucket.Directory(url) // Open reports an invalid URL
	switch {
	case unknown == nil && directory == "":
		return url, nil
	case unknown != nil && len(o.SSH) == 0:
		return "", unknown
	}

	archives, err := ConnectArchives(cmd, streams, opts)
	if err == nil {
		archives.Plane, err = archives.Fleet.Preview(ctx)
	}
	isMounted := unknown == nil && !OnlyOnNodes(url) // this machine has the directory, and needs no node
	switch {
	case err != nil && isMounted:
		return url, ctx.Err()
	case err != nil:
		return "", err
	}

	known := archives.archiversBackup()
	switch {
	case len(known.Archives) > 0:
		return archives.choose(ctx, known)
	case unknown != nil && known.Location == "":
		return "", unknown
	case unknown != nil:
		o.Say("using %s, the archive that the nodes report", known.Location)
	case isMounted || archivepods.NormalURL(known.URL) != archivepods.NormalURL(url):
		return url, nil
	}
	return archives.Attach(ctx, known.Location)
}

// archiversBackup returns the archive that the nodes report for their archivers, or the zero value.
func (n *NodeArchives) archiversBackup() inventory.KnownBackup {
	if n.Plane != nil {
		if known := n.Plane.KnownBackups(); len(known) > 0 && known[0].By == inventory.ByArchiver {
			return known[0]
		}
	}
	return inventory.KnownBackup{}
}

// choose attaches the chosen one of the nodes' archives, and prints its location.
func (n *NodeArchives) choose(ctx context.Context, known inventory.KnownBackup) (string, error) {
	if err := n.CheckChoice(ctx); err != nil {
		return "", err
	}
	n.Fleet.Say("using %s, one of %d archives on the nodes", known.Location, len(known.Archives))
	return n.Attach(ctx, known.Location)
}

// CheckChoice returns an error if the nodes have separate archives, and the user has to choose one. The nodes can only
// compare the ends of their archives, because they have no reading key. So CheckChoice also compares the changes at
// the last revision that two archives have in common. An archive that cannot be read contradicts no other.
func (n *NodeArchives) CheckChoice(ctx context.Context) error {
	known := n.archiversBackup()
	switch {
	case len(known.Archives) == 0:
		return nil
	case !known.Usable():
		return known.Err()
	case !known.Emptied.IsZero(): // their newest timelines are not restored
		return nil
	}

	current := known.Current()
	for _, other := range current[1:] {
		revision := min(current[0].Revision, other.Revision)
		chosen := n.fingerprint(ctx, current[0].Location, revision)
		if theirs := n.fingerprint(ctx, other.Location, revision); chosen != "" && theirs != "" && chosen != theirs {
			return inventory.Disagreement(current)
		}
	}
	return ctx.Err()
}

// fingerprint returns the fingerprint of a revision in an archive, or "" if it cannot be read.
func (n *NodeArchives) fingerprint(ctx context.Context, location string, revision int64) string {
	a, err := n.Open(ctx, location)
	if err != nil {
		return ""
	}
	hash, _ := a.Fingerprint(ctx, revision) // a command that reads the archive reports the error
	return hash
}

// Open opens an archive for reading.
func (n *NodeArchives) Open(ctx context.Context, location string) (*archive.Archive, error) {
	location, err := n.Attach(ctx, location)
	if err != nil {
		return nil, err
	}
	return n.Access.Open(ctx, location)
}
