package archivers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Seed copies the end of an archive into the directory of the archivers on new machines, and returns the nodes that have got
// it. Their archivers then continue that archive, so it remains a valid destination for archive copy. Seed changes no directory that
// has an archive.
func Seed(ctx context.Context, nodes *fleet.Fleet, from *archive.Archive, path string) (seeded []string, err error) {
	defer nodes.Waiting("the archive to be copied to " + path)()
	dir, err := InspectDirectory(ctx, nodes, path)
	if err != nil {
		return nil, err
	}
	if err := dir.Check(); err != nil {
		return nil, err
	}
	if _, outermost := dir.Lacking(); outermost != "" && outermost != path {
		return nil, hint.New(fmt.Errorf("%s does not exist", outermost), "mount or create it on the machines")
	}
	if err := dir.Probe(ctx); err != nil {
		return nil, err
	}

	for i, node := range dir.Nodes {
		if i > 0 && !dir.Separate {
			break
		}
		copied, err := seedNode(ctx, node, from, path, dir.States[i].Missing != "")
		if err != nil {
			return seeded, fleet.OnNode(node.Name(), err)
		}
		if copied {
			seeded = append(seeded, node.Name())
		}
	}
	return seeded, nil
}

// seedNode copies the end of an archive to a node. A missing directory only gets its name when it is complete, because an
// archiver that the snapshot has brought back may be waiting for it.
func seedNode(ctx context.Context, node transport.Node, from *archive.Archive, path string, missing bool) (copied bool, err error) {
	if !missing {
		return copyEnd(ctx, from, nodeapi.OpenBucket(node, path, path), false)
	}

	partial := path + ".part"
	if _, err := nodeapi.On(node).Directory(ctx, nodeapi.DirectoryRequest{Path: partial, Create: true}); err != nil {
		return false, err
	}
	if _, err := copyEnd(ctx, from, nodeapi.OpenBucket(node, partial, partial), true); err != nil {
		return false, err
	}
	_, err = nodeapi.On(node).Directory(ctx, nodeapi.DirectoryRequest{Path: partial, Become: path})
	return err == nil, err
}

// copyEnd copies the last snapshot of an archive with its changes into a directory, and closes that. Its URL must be a
// plain path, as for any new archive. Unless copyEnd resumes, the directory must have no archive.
func copyEnd(ctx context.Context, from *archive.Archive, directory *nodeapi.Bucket, resumes bool) (copied bool, err error) {
	defer directory.Close()
	to := &archive.Archive{Bucket: directory, Key: from.Key}
	if _, err := to.Outline(ctx); !resumes && !errors.Is(err, archive.ErrEmpty) {
		return false, err
	}
	return true, from.CopyEnd(ctx, to, time.Now())
}
