package node

import (
	"cmp"
	"context"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// running returns the control plane's etcd with the flags of its running process, or nil if no process is
// found. In that case, holder describes another etcd that has its port, or is "".
func (l *inspector) running(ctx context.Context) (best *Etcd, holder string) {
	known := portsOf(l.facts.Etcd.ListenClientURLs)
	if servers, err := l.facts.Manifests.EtcdServers(); err == nil {
		known = append(known, portsOf(servers)...)
	}

	highest := 0
	for _, p := range service.FindProcesses("etcd", l.node.Root) {
		e := startedAs(&p)
		rank := 1
		switch {
		case !e.flagsKnown():
			continue
		case l.facts.Etcd.Runner().BySystemd() && l.facts.Etcd.Unit == e.Unit:
			rank = 3
		case l.isOtherEtcd(&e):
			holder = cmp.Or(holder, l.portHolder(&p, &e))
			continue
		case slices.ContainsFunc(portsOf(e.ListenClientURLs), func(port string) bool { return slices.Contains(known, port) }):
			rank = 2
		case len(known) > 0: // another etcd, such as the one for events
			continue
		}

		if rank < 3 && l.isForEvents(ctx, &e) {
			continue
		}
		if rank > highest {
			best = &e
			highest = rank
		}
	}

	if best != nil {
		return best, ""
	}
	return nil, holder
}

func portsOf(urls []string) (ports []string) {
	for _, raw := range urls {
		if u, err := url.Parse(raw); err == nil {
			ports = append(ports, u.Port())
		}
	}
	return ports
}

// startedAs returns an etcd with the flags of its process. Paths are as this program sees them.
func startedAs(p *service.Process) Etcd {
	pod, err := service.PodOfProcess(kubeadm.Node{Root: strings.TrimSuffix(p.File("/"), "/")}, p.Args[1:], p.Env, p.Dir)
	if err != nil {
		return Etcd{Err: err}
	}

	name := cmp.Or(p.Unit, "process "+p.Args[0])
	e := EtcdOf(staticpod.File{Name: name, Path: name, Manifest: pod}).InUnit(p.Unit, nil)
	e.FromProcess = true
	for i := range e.Files {
		f := &e.Files[i]
		f.Cert = p.File(f.Cert)
		f.Key = p.File(f.Key)
		f.CA = p.File(f.CA)
	}

	if e.StorageErr != nil {
		return e
	}
	for _, l := range []*staticpod.Location{&e.Storage.Data, e.Storage.WAL} {
		if l == nil {
			continue
		}
		if l.VolumePath, e.StorageErr = p.HostPath(filepath.Clean(l.Path)); e.StorageErr != nil {
			return e
		}
		l.Below = ""
	}
	return e
}

// complete adds the values that are only known from the running process. FlagsErr and StorageErr are not
// cleared, because the next process will be started from the same manifest or unit.
func (e *Etcd) complete(running *Etcd) {
	if running != nil && !e.flagsKnown() {
		e.ForceNewCluster = e.ForceNewCluster || running.ForceNewCluster
	}
	if running == nil || e.FlagsErr == nil {
		return
	}

	e.Name = running.Name
	e.InitialCluster = running.InitialCluster
	e.Quota = running.Quota
	e.PeerURLs = running.PeerURLs
	e.ListenPeerURLs = running.ListenPeerURLs
	e.ClientURLs = running.ClientURLs
	e.ListenClientURLs = running.ListenClientURLs
	if len(e.Files) == 0 && !e.Runner().LikeKubeadm() {
		e.Files = running.Files
	}
}
