package archivers

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
)

// PlanProgram sets the image and the settings of etcd for archivers that run this program. It changes no node.
func (in *Installation) PlanProgram(ctx context.Context, nodes *fleet.Nodes) (err error) {
	if in.Config.Image, err = in.Cluster.Image(ctx); err != nil {
		return err
	}
	return in.fitToNodes(ctx, nodes)
}

// CopyProgram copies this program to all nodes, so that the archivers need no image of their own. Nodes that are down
// can get it later.
func (in *Installation) CopyProgram(ctx context.Context, nodes *fleet.Nodes) error {
	if err := in.PlanProgram(ctx, nodes); err != nil {
		return err
	}
	if err := in.placeProgram(ctx, nodes); err != nil {
		return err
	}

	for _, n := range nodes.Failed {
		in.workstation.Say("warning: %s cannot be reached, and will not archive: %v. When it is back, run this command again", n.Name, n.Err)
	}
	return nil
}

// placeProgram gives each node's build the same path, and sets it in the configuration.
func (in *Installation) placeProgram(ctx context.Context, nodes *fleet.Nodes) error {
	paths, err := in.installProgram(ctx, nodes, nodeapi.ArchiverRequest{})
	if err != nil {
		return err
	}
	if builds := slices.Compact(slices.Sorted(slices.Values(paths))); len(builds) > 1 {
		// A DaemonSet has one path for all processors. It must change if any of the builds does.
		name := fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(builds, "\n"))))[:16]
		if paths, err = in.installProgram(ctx, nodes, nodeapi.ArchiverRequest{Name: name}); err != nil {
			return err
		}
	}
	in.Config.Program = paths[0]
	return nil
}

// RemoveOlderPrograms removes the programs that no pod uses any more after Run.
func (in *Installation) RemoveOlderPrograms(ctx context.Context, nodes *fleet.Nodes) error {
	_, err := in.installProgram(ctx, nodes, nodeapi.ArchiverRequest{Name: path.Base(path.Dir(in.Config.Program)), Only: true})
	return err
}

func (in *Installation) installProgram(ctx context.Context, nodes *fleet.Nodes, r nodeapi.ArchiverRequest) (paths []string, err error) {
	r.Needs = in.Config.Etcd.CertFile
	paths, errs := nodeapi.All(ctx, nodes.All, func(c nodeapi.Client, ctx context.Context) (string, error) {
		return c.InstallArchiver(ctx, r)
	})
	return paths, errors.Join(errs...)
}
