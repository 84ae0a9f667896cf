package archivers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Fit returns cfg with the endpoints and the certificates of etcd from kubeadm's configuration in the cluster. With an image,
// no node is asked later, so Fit prefers the flags in the mirror pods of the control plane.
func Fit(ctx context.Context, cluster *archivepods.Cluster, cfg archivepods.Config) (_ archivepods.Config, err error) {
	if cfg.PKI, err = cluster.PKI(ctx); err != nil {
		return cfg, err
	}
	if cfg.Etcd, err = cluster.External(ctx); err != nil {
		return cfg, err
	}
	if cfg.Image == "" {
		return cfg, nil
	}
	if etcd, known := common(inMirrorPods(ctx, cluster)); known {
		cfg.Etcd = etcd
	}
	return cfg, nil
}

// inMirrorPods returns the access to the etcd of each node that has a mirror pod of it. It returns nil if the pods cannot be
// read, because an installation does not need that permission.
func inMirrorPods(ctx context.Context, cluster *archivepods.Cluster) (all []archivepods.External) {
	pods, err := cluster.ControlPlanePods(ctx)
	if err != nil {
		return nil
	}

	nodes := map[string]map[string]*staticpod.Manifest{}
	for _, pod := range pods {
		pod.APIVersion = "v1"
		pod.Kind = "Pod"
		text, err := json.Marshal(pod)
		if err != nil {
			return nil
		}
		manifest, err := staticpod.Parse(text)
		if err != nil {
			return nil
		}

		if nodes[pod.Spec.NodeName] == nil {
			nodes[pod.Spec.NodeName] = map[string]*staticpod.Manifest{}
		}
		nodes[pod.Spec.NodeName][pod.Labels["component"]] = manifest
	}

	for _, manifests := range nodes {
		if manifests["etcd"] != nil {
			all = append(all, inStaticPod(kubeadm.EtcdOf(manifests)))
		}
	}
	return all
}

// fitToNodes sets the endpoints and the certificates of etcd that the nodes report. If they have their certificates at
// different paths, those in kubeadm's configuration stay, because a DaemonSet has the same paths on all nodes.
func (in *Installation) fitToNodes(ctx context.Context, nodes *fleet.Nodes) error {
	cfg := &in.Config
	reports, errs := nodeapi.All(ctx, nodes.All, nodeapi.Client.Status)
	if cfg.PKI == "" { // kubeadm-config is missing, so kubeadm may not have created this cluster
		if err := errors.Join(errs...); err != nil {
			return err
		}
		if etcd := inUnits(reports); len(etcd.Endpoints) > 0 {
			cfg.Etcd = etcd
			return nil
		}
		if err := refuseManaged(reports); err != nil {
			return err
		}
	}

	var all []archivepods.External
	stacked := false
	for _, r := range reports { // the report of a node that has not answered is empty
		switch {
		case r.Setup == nil || r.Role == nil || !r.Role.APIServer:
		case r.Role.Etcd && r.Etcd.Runner().InPod():
			stacked = true
			if r.Etcd.Error == "" {
				all = append(all, inStaticPod(r.Setup.Etcd))
			}
		case r.Setup.Versions.Kubernetes != "" && len(r.APIServer.EtcdServers) > 0: // Setup has the flags of its manifest
			all = append(all, access(r.Setup.Etcd, r.Setup.Etcd.APIServer, r.APIServer.EtcdServers...))
		}
	}

	if etcd, known := common(all); known {
		cfg.Etcd = etcd
	} else if len(cfg.Etcd.Endpoints) == 0 { // each node checks that it has this certificate
		cfg.Etcd.CertFile = nodesetup.DefaultEtcd(cmp.Or(cfg.PKI, nodesetup.DefaultCertificates)).HealthCheck.Cert
	}

	if stacked || len(cfg.Etcd.Endpoints) == 0 {
		return nil
	}
	return dropEtcdHosts(ctx, nodes)
}

// usualEndpoint is the client URL of an etcd whose Endpoint is "".
const usualEndpoint = "https://127.0.0.1:2379"

// inStaticPod returns the access to the etcd in a node's static pod. It uses the API server's certificate if etcd does not
// accept the one that kubeadm has created for health checks.
func inStaticPod(etcd nodesetup.Etcd) archivepods.External {
	return access(etcd, cmp.Or(etcd.HealthCheck, etcd.APIServer), cmp.Or(etcd.Endpoint, usualEndpoint))
}

// access returns the access to an etcd with a client certificate.
func access(etcd nodesetup.Etcd, client nodesetup.Certificate, endpoints ...string) archivepods.External {
	return archivepods.External{Endpoints: endpoints, CAFile: etcd.Server.CA, CertFile: client.Cert, KeyFile: client.Key}
}

// common returns an access with the endpoints of all nodes, and without endpoints if archivers find etcd by themselves.
// known is false if there are no nodes, or if their files have different paths.
func common(nodes []archivepods.External) (etcd archivepods.External, known bool) {
	if len(nodes) == 0 {
		return etcd, false
	}

	etcd = nodes[0]
	var endpoints []string
	for _, n := range nodes {
		if n.CAFile != etcd.CAFile || n.CertFile != etcd.CertFile || n.KeyFile != etcd.KeyFile {
			return archivepods.External{}, false
		}
		endpoints = append(endpoints, n.Endpoints...)
	}

	etcd.Endpoints = slices.Compact(slices.Sorted(slices.Values(endpoints)))
	if slices.Equal(etcd.Endpoints, []string{usualEndpoint}) {
		etcd.Endpoints = nil
	}
	return etcd, true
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
				"run an archiver on a machine that can access etcd: %s",
				hint.SnapshotX("archive", "URL").Flag("endpoints", "URL").Flag("cacert", "FILE").Flag("cert", "FILE").Flag("key", "FILE"))
		}
	}
	return nil
}
