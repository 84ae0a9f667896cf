package collect

import (
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// NewReport returns the report of a node from its facts.
func NewReport(f *node.Facts, evidence []revision.Evidence) topology.Report {
	kubeletErr := f.Kubelet.Err
	if kubeletErr == nil {
		kubeletErr = f.Kubelet.State.Healthy
	}

	r := topology.Report{
		Time:      f.Time.UTC().Truncate(time.Second),
		Hostname:  f.Hostname,
		Root:      f.Root,
		Setup:     f.Setup,
		Manifests: manifestsOf(f),
		Etcd:      etcdOf(f.Etcd),
		APIServer: apiServerOf(f),
		Data:      dataOf(f),
		Health:    healthOf(f),
		Kubelet: topology.Kubelet{
			Running:        f.Kubelet.Err == nil,
			Healthy:        f.Kubelet.Err == nil && f.Kubelet.State.Healthy == nil,
			PID:            f.Kubelet.State.PID,
			Started:        notation.TimeField(f.Kubelet.State.Started),
			Error:          notation.ErrorField(kubeletErr),
			Reason:         reason.Of(kubeletErr),
			ConfigError:    notation.ErrorField(f.Kubelet.ConfigErr),
			FormerHostname: f.Kubelet.FormerHostname,
		},
		Runtime:      topology.Runtime{Endpoint: f.Runtime.Endpoint, Name: f.Runtime.Name, Version: f.Runtime.Version, Error: notation.ErrorField(f.Runtime.Err)},
		Certificates: []topology.Certificate{},
		Backups:      notation.ListField(f.Backups.Paths),
		BackupData:   othersOf(f.Backups.Found, ""),
		Evidence:     evidence,
		RunsError:    notation.ErrorField(f.Runs.Err),
		Archiver:     archiverOf(f),
		Archive:      f.Archiver.Last,
		PKIDigest:    f.PKIDigest,
		PKIContent:   f.PKIContent,
		Unmounted:    unmountedOf(f),
		Reset:        f.Reset,
		Busy:         f.Runs.Busy,
		PortHolder:   f.PortHolder,
		GoneFiles:    f.GoneFiles,
		Failure:      f.Failure,
		Repairs:      f.Repairs,
		Events:       eventsOf(f),
		System:       f.System,
		Authorities:  f.Authorities,

		PeerAuthorities: f.PeerAuthorities,
		BackupTargets:   f.BackupTargets,
	}
	if r.Evidence == nil {
		r.Evidence = []revision.Evidence{}
	}

	role := f.Role()
	r.Role = &role
	if !role.Etcd {
		r.Etcd.Error = "no etcd runs here: the API server uses etcd on other hosts"
		r.Etcd.Reason = reason.Other
		// Without the API server's URLs, only kubeadm's default address was asked, where no etcd of this cluster listens.
		if r.APIServer.Error != "" {
			r.Health = topology.Health{Error: "the external etcd endpoints are not known: " + r.APIServer.Error, Reason: reason.Other, Alarms: []string{}}
		}
	}

	if f.Layout.Name != "" {
		r.Layout = &f.Layout
	}

	for _, c := range f.Certificates {
		reported := certificateOf(c, f.Time)
		reported.LacksHost = lackedHost(c, r.Etcd)
		if reported.LacksHost != "" {
			reported.ExtraHosts = nodesetup.ExtraHosts(c.Certificate.Leaf)
		}
		r.Certificates = append(r.Certificates, reported)
	}
	addInvalid(&r, f)
	return r
}

// archiverOf returns the status of the archiver on the node, even if it does not answer, or nil if
// there is none.
func archiverOf(f *node.Facts) *inventory.ArchiverStatus {
	if f.Archiver.Err == nil && f.Archiver.Status.URL != "" {
		return &f.Archiver.Status
	}

	for _, p := range f.Runtime.Pods {
		if !strings.HasPrefix(p.Name, "etcd-archive-") || !p.Ready {
			continue
		}

		state := "has no container"
		if len(p.Containers) > 0 {
			state = "is " + string(p.Containers[0].State)
		}
		return &inventory.ArchiverStatus{Pod: true, Trouble: "the archiver does not answer; it " + state + ": see kubectl -n kube-system logs " + p.Name}
	}

	if err := f.Archiver.Err; err != nil && f.Archiver.Last != "" && !errors.Is(err, syscall.ECONNREFUSED) {
		return &inventory.ArchiverStatus{URL: f.Archiver.Last, Trouble: "it is not known whether an archiver runs: " + err.Error()}
	}
	return nil
}

func apiServerOf(f *node.Facts) topology.APIServer {
	urls, err := f.Manifests.EtcdServers()
	s := topology.APIServer{
		EtcdServers: notation.ListField(urls),
		Error:       notation.ErrorField(err),
		ReadyError:  notation.ErrorField(f.Readiness.Err),
		ReadyHint:   hint.Of(f.Readiness.Err),
		Links:       f.Links,
		Tried:       f.Tried,
		Endpoint:    f.Readiness.Endpoint,
		Version:     serverVersion(f),
		BindAddress: bindAddress(f),
		Stale:       f.Readiness.Stale,
		StaleError:  notation.ErrorField(f.Readiness.StaleErr),
	}
	if file, _, err := f.Component(nodesetup.APIServerComponent); err == nil {
		s.Safeguards = kubeadm.SafeguardsOf(file.Manifest)
	}

	if f.Readiness.Known {
		s.Ready = new(f.Readiness.Err == nil)
	}
	return s
}

// bindAddress returns the API server's flag --bind-address, or "".
func bindAddress(f *node.Facts) string {
	file, _, err := f.Component(nodesetup.APIServerComponent)
	if err != nil {
		return ""
	}
	address, _ := file.Manifest.FlagValue(nodesetup.APIServerComponent, "bind-address") // "" if it is not known
	return address
}

// serverVersion returns the version of the image in the API server's manifest, or "".
func serverVersion(f *node.Facts) string {
	file, _, err := f.Component(nodesetup.APIServerComponent)
	if err != nil {
		return ""
	}
	container, err := file.Manifest.Program(nodesetup.APIServerComponent)
	if err != nil {
		return ""
	}
	version, err := kubeadm.ImageVersion(container.Image)
	if err != nil {
		return ""
	}
	return version.String()
}

func unmountedOf(f *node.Facts) (all []topology.Unmounted) {
	for _, m := range f.Unmounted {
		all = append(all, topology.Unmounted{Path: m.Path, Source: m.Source, From: m.From, Command: m.Command, Manual: m.Manual, Unknown: m.Unknown})
	}
	return all
}
