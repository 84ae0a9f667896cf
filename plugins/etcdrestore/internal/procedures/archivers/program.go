package archivers

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
)

// CopyProgram copies this program to all nodes, so that the archivers need no image of their own. Nodes that are down
// can get it later.
func (in *Installation) CopyProgram(ctx context.Context, nodes *fleet.Nodes) (err error) {
	cfg := &in.Config
	if cfg.Image, err = in.Cluster.Image(ctx); err != nil {
		return err
	}
	if len(cfg.Etcd.Endpoints) > 0 {
		if err := dropEtcdHosts(ctx, nodes); err != nil {
			return err
		}
	}
	if cfg.PKI == "" { // the note is missing if kubeadm did not create this cluster
		reports, errs := nodeapi.All(ctx, nodes.All, nodeapi.Client.Status)
		if err := errors.Join(errs...); err != nil {
			return err
		}
		cfg.Etcd = inUnits(reports)
		if len(cfg.Etcd.Endpoints) == 0 {
			if err := refuseManaged(reports); err != nil {
				return err
			}
		}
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

// dropEtcdHosts closes the connections to hosts that only run etcd, because no pod runs there. It returns an error
// if no other node is left.
func dropEtcdHosts(ctx context.Context, nodes *fleet.Nodes) error {
	roles, errs := nodeapi.All(ctx, nodes.All, nodeapi.Client.Role)
	var kept []transport.Node
	for i, n := range nodes.All {
		if errs[i] != nil || roles[i].APIServer {
			kept = append(kept, n)
		} else {
			_ = n.Close() // nothing was changed on it
		}
	}
	nodes.All = kept
	if len(kept) > 0 {
		return nil
	}
	causes := []error{errors.New("only etcd hosts were reached, but archivers run on the control-plane nodes")}
	for _, n := range nodes.Failed {
		causes = append(causes, fleet.OnNode(n.Name, n.Err))
	}
	return hint.New(errors.Join(causes...), "add these nodes: --ssh root@HOST,root@HOST ...")
}

// inUnits returns the endpoints and certificates of an etcd that systemd units run on these nodes.
func inUnits(nodes []nodeapi.Status) (etcd archivepods.External) {
	for _, n := range nodes {
		if !n.Etcd.Runner().InPod() {
			etcd.Endpoints = append(etcd.Endpoints, n.Etcd.ClientURLs...)
			etcd.CAFile = n.Etcd.Client["cacert"]
			etcd.CertFile = n.Etcd.Client["cert"]
			etcd.KeyFile = n.Etcd.Client["key"]
		}
	}
	return etcd
}

// refuseManaged returns an error if a distribution manages etcd on these nodes, and it is not known where pods find
// its certificates.
func refuseManaged(nodes []nodeapi.Status) error {
	for i := range nodes {
		plane := topology.ControlPlane{Nodes: []topology.Node{{Report: &nodes[i].Report}}}
		if fleet.Managed(&plane) {
			return hint.New(fmt.Errorf("archivers cannot run in this cluster: %s manages etcd, and its certificates may be anywhere", nodes[i].Layout.Name),
				"run an archiver on a machine that can access etcd: etcdctl-snapshot-x archive URL --endpoints URL --cacert FILE --cert FILE --key FILE")
		}
	}
	return nil
}
