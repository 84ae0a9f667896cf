package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/backupscan"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// DefaultTimeout is the default of Config.Timeout.
const DefaultTimeout = 3 * time.Second

// Config selects the node to inspect. The zero value is the node on which this program runs.
type Config struct {
	Root    kubeadm.Node
	Runs    string        // directory of the runs, as a path on the node; default: DefaultRuns
	Timeout time.Duration // for each request to a running program; default: DefaultTimeout
	Now     time.Time     // default: the current time

	CheckData bool // read the complete database of a stopped member, and compare it with its log; read the metrics of a running one

	TryEtcd []string // with CheckData: client URLs that are tested like those in the flags of the API server

	Member *PodMember // in a work pod: the member of a StatefulSet, which is inspected instead of a node
}

// Look inspects all parts of the node simultaneously.
func Look(ctx context.Context, cfg Config) *Facts {
	l := newInspector(cfg)
	if cfg.Member != nil {
		l.inspectMember(ctx, cfg.Member)
	} else {
		l.inspect(ctx)
		l.spareNamed(ctx)
		l.facts.GoneFiles = l.goneFiles()
	}
	l.facts.Data.CheckErr = l.checkData(ctx)
	l.facts.Data.Remains = l.remains(ctx)
	l.findOlderData(ctx)
	l.facts.Failure = l.failure(ctx)
	l.addRepairs(ctx)
	return l.facts
}

// LookRole returns the role of the node. It is faster than Look, because it only reads how the control plane
// and etcd are started.
func LookRole(ctx context.Context, cfg Config) layout.Role {
	l := newInspector(cfg)
	l.readStarts(ctx)
	l.facts.Runs = l.runs()
	l.facts.Layout = l.layout()
	return l.facts.Role()
}

// LookKubelet returns the kubelet of the node, and its client certificate. It is faster than Look.
func LookKubelet(ctx context.Context, cfg Config) (Kubelet, Certificate) {
	l := newInspector(cfg)
	f := l.facts
	l.node = l.node.Read()
	f.Setup = l.node.Setup()
	f.Kubelet.Config, f.Kubelet.ConfigErr = l.node.Kubelet()
	f.Kubelet.State, f.Kubelet.Err = l.kubelet(ctx)

	files := l.node.Certificates()
	f.Certificates = l.certificates(files[len(files)-1:])
	f.Kubelet.FormerHostname = l.formerHostname()
	return f.Kubelet, f.Certificates[0]
}

func newInspector(cfg Config) *inspector {
	l := &inspector{cfg: cfg, node: cfg.Root, facts: &Facts{Time: cfg.Now, Root: os.Geteuid() == 0}}
	if l.facts.Time.IsZero() {
		l.facts.Time = time.Now()
	}
	if l.cfg.Runs == "" {
		l.cfg.Runs = nodesetup.DefaultRuns
	}
	if l.cfg.Timeout == 0 {
		l.cfg.Timeout = DefaultTimeout
	}
	l.facts.Hostname, _ = os.Hostname() // "" means that it is not known
	return l
}

// inspector fills in the facts. Each part is written by one goroutine.
type inspector struct {
	cfg   Config
	node  kubeadm.Node
	facts *Facts
}

// readStarts finds out how the control plane and etcd are started.
func (l *inspector) readStarts(ctx context.Context) {
	f := l.facts
	l.node = l.node.Read()
	f.Setup = l.node.Setup()
	f.Kubelet.Config, f.Kubelet.ConfigErr = l.node.Kubelet()

	f.Manifests = l.manifests()
	l.services(ctx, &f.Manifests)
	f.Etcd = l.etcd(ctx)
	f.running, f.PortHolder = l.running(ctx)
	l.distribution()
	f.Etcd.complete(f.running)

	distribution := f.Layout.Name != ""
	f.Etcd.RunBy = nodesetup.Signs{
		Found: f.Etcd.Err == nil, Unit: f.Etcd.Unit, Wrapped: errors.Is(f.Etcd.FlagsErr, staticpod.ErrWrapped), Distribution: distribution,
	}.Kind()

	needsNoManifests := !f.Etcd.Runner().HasManifest() && !distribution && !l.hasServer()
	if errors.Is(f.Manifests.Err, fs.ErrNotExist) && needsNoManifests {
		f.Manifests.Folder = &staticpod.Folder{Path: f.Manifests.Path}
		f.Manifests.Err = nil
	}
}

func (l *inspector) inspect(ctx context.Context) {
	l.readStarts(ctx)
	f := l.facts

	var parts sync.WaitGroup
	parts.Go(func() { f.Data = l.data(ctx) })
	parts.Go(func() { f.Live = l.live(ctx) })
	parts.Go(func() { f.Load = l.load(ctx) })
	parts.Go(func() { f.Links = l.links(ctx) })
	parts.Go(func() { f.Tried = l.tried(ctx) })
	parts.Go(func() { f.Events = l.events(ctx) })
	parts.Go(func() { f.Kubelet.State, f.Kubelet.Err = l.kubelet(ctx) })
	parts.Go(func() { f.Runtime = l.runtime(ctx) })
	parts.Go(func() { f.Certificates = l.certificates(l.files()) })
	parts.Go(func() { f.PKIDigest, f.PKIContent = l.pkiDigests() })
	parts.Go(func() { f.Runs = l.runs() })
	parts.Go(func() {
		f.Archiver = l.archiver(ctx)
		f.BackupTargets = l.backupTargets(ctx)
	})
	parts.Go(func() { f.Backups.Paths, f.Backups.Err = l.node.EtcdBackups() })
	parts.Wait()

	// The data and etcd were read concurrently. Read the data again if etcd may have ended or started in between.
	mayHaveEnded := f.Data.Running && f.Live.Err != nil // an etcd in a crash loop only locks its data for a moment
	mayHaveStarted := !f.Data.Running && f.Live.Err == nil && !f.Data.Assumed
	if mayHaveEnded || mayHaveStarted {
		f.Data = l.data(ctx)
	}

	f.doubtHidden()
	l.noticeHiddenHolder()
	if f.Etcd.Runner().BySystemd() && f.Live.Err != nil {
		f.Etcd.Ended = l.state(ctx, f.Etcd.Unit).Error
	}

	f.addDiskRisk(disk.Sysfs)
	f.Unmounted = l.unmounted(ctx)
	f.Kubelet.FormerHostname = l.formerHostname()
	f.Reset = l.reset()
	f.System = f.Live.system
	f.Authorities = l.authorities(l.node.PKI("ca.crt"))
	f.PeerAuthorities = l.peerAuthorities()

	f.Layout = l.layout()
	f.Live.OtherCA = f.trustsOtherCA()
	f.Readiness = l.readiness(ctx)
	l.findVersion(ctx)
}

func (l *inspector) archiver(ctx context.Context) (a Archiver) {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()
	a.Status, a.Err = inventory.AskArchiver(ctx, fmt.Sprintf("127.0.0.1:%d", inventory.StatusPort))
	a.Last = lastArchive(l.node.Path(inventory.Spool))
	return a
}

func (l *inspector) backupTargets(ctx context.Context) []inventory.Target {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()
	a := l.facts.Archiver
	return backupscan.LocalPath(l.node.Path).Find(ctx, cmp.Or(a.Status.URL, a.Last))
}

// lastArchive returns the URL of the last used archive, which archivers store in their spool directories.
func lastArchive(spools string) (url string) {
	var last time.Time
	notes, _ := filepath.Glob(filepath.Join(spools, "*", inventory.KnownFile)) // Glob only fails for an invalid pattern
	for _, note := range notes {
		info, err := os.Stat(note)
		if err != nil {
			continue
		}
		if !info.ModTime().After(last) {
			continue
		}
		if text, err := bounded.ReadFile(note, bounded.File); err == nil && len(text) > 0 {
			last = info.ModTime()
			url = string(text)
		}
	}
	return url
}

func (l *inspector) certificates(of []kubeadm.Files) []Certificate {
	var all []Certificate
	for _, files := range of {
		c := Certificate{Files: files, Foreign: files.Name != "kubelet-client" && !l.node.Manages(files)}
		if c.Certificate, c.Err = l.node.ReadCertificate(files); c.Err == nil {
			c.Bad = c.Certificate.Check(l.facts.Time)
		}
		all = append(all, c)
	}
	return all
}

// files returns the paths of the certificates that this host needs for its part of the control plane: kubeadm's, or
// those that etcd's unit or process uses. A host without etcd needs the API server's certificate for etcd. Its serving
// certificate is included, because nothing else there shows that kubeadm's certificates have expired.
func (l *inspector) files() (all []kubeadm.Files) {
	e := &l.facts.Etcd
	usual := l.node.Certificates()
	usual, kubelet := usual[:len(usual)-1], usual[len(usual)-1:]
	client := func(f kubeadm.Files) bool { return f.Name == "apiserver-etcd-client" }
	if !l.hasServer() {
		usual = slices.DeleteFunc(usual, client)
	}
	if l.facts.Bare() || !l.hasServer() { // if there is a kubelet, it does not depend on an API server of this node
		kubelet = nil
	}

	_, err := os.Stat(l.node.Path(l.facts.Setup.Etcd.Server.CA))
	switch {
	case l.facts.usesOtherHosts():
		cfg, err := l.facts.Manifests.otherHosts(l.node)
		switch {
		case err != nil: // its paths on the node are not known
			all = usual[slices.IndexFunc(usual, client):]
		case cfg.CertFile != "":
			all = []kubeadm.Files{{Name: "apiserver-etcd-client", Cert: cfg.CertFile, Key: cfg.KeyFile, CA: cfg.CAFile}}
		}
		server := kubeadm.Files{Name: "apiserver", Cert: l.node.PKI("apiserver.crt"), Key: l.node.PKI("apiserver.key"), CA: l.node.PKI("ca.crt")}
		if _, err := os.Stat(server.Cert); err == nil {
			all = append(slices.Clone(all), server)
		}
	case !e.Runner().LikeKubeadm():
		for _, f := range e.Files {
			f.Cert = l.node.Path(f.Cert)
			f.Key = l.node.Path(f.Key)
			f.CA = l.node.Path(f.CA)
			all = append(all, f)
		}
	case errors.Is(err, fs.ErrNotExist) && l.facts.running != nil: // no manifest names the files of this etcd
		all = l.facts.running.Files
	default:
		all = usual
	}

	return append(slices.Clone(all), kubelet...)
}

func (l *inspector) runs() Runs {
	r := Runs{Path: l.node.Path(l.cfg.Runs)}
	r.Runs, r.Err = journal.List(r.Path)
	r.Busy = journal.Busy(r.Path)
	return r
}

// manifests reads the kubelet's manifest directory.
func (l *inspector) manifests() Manifests {
	m := Manifests{Path: l.node.ManifestFolder()}
	if m.Folder, m.Err = l.node.ReadManifests(m.Path); m.Err == nil {
		m.Findings = m.Folder.Findings()
	}
	return m
}

// component returns the manifest of a control-plane component.
func (m *Manifests) component(name string) (staticpod.File, error) {
	if m.Err != nil {
		return staticpod.File{}, m.Err
	}
	return m.Folder.Component(name)
}

// etcd returns the etcd of a static pod, or else of a systemd unit.
func (l *inspector) etcd(ctx context.Context) Etcd {
	file, err := l.staticEtcd(ctx)
	if err == nil {
		return EtcdOf(file)
	}
	if errors.Is(err, staticpod.ErrNoEtcd) || errors.Is(err, fs.ErrNotExist) {
		if e, found := l.unit(ctx); found {
			return e
		}
	}
	return Etcd{Err: err}
}

// EtcdOf reads etcd's manifest.
func EtcdOf(file staticpod.File) (e Etcd) {
	e.File = file
	if e.Container, e.Err = e.File.Manifest.Etcd(); e.Err != nil {
		return e
	}
	e.Version, e.VersionErr = kubeadm.EtcdVersion(e.Container.Image)
	e.Storage, e.StorageErr = e.File.Manifest.Storage()
	e.readFlags()
	return e
}

func (e *Etcd) readFlags() {
	if e.Flags, e.FlagsErr = e.Container.EtcdFlags(); e.FlagsErr != nil {
		return
	}

	var errs []error
	get := func(name string) string {
		flag, err := e.Flags.Get(name)
		errs = append(errs, err)
		return flag.Value
	}
	urls := func(name string) (all []string) {
		if value := get(name); value != "" {
			for url := range strings.SplitSeq(value, ",") {
				all = append(all, strings.TrimSpace(url)) // etcd accepts blanks there
			}
		}
		return all
	}

	e.Name = get("name")
	e.PeerURLs = urls("initial-advertise-peer-urls")
	e.ListenPeerURLs = urls("listen-peer-urls")
	e.ClientURLs = urls("advertise-client-urls")
	e.ListenClientURLs = urls("listen-client-urls")
	e.InitialCluster = get("initial-cluster")
	e.ForceNewCluster = e.Flags.IsTrue("force-new-cluster")

	quota, err := parseQuota(get("quota-backend-bytes"))
	e.Quota = quota
	e.FlagsErr = errors.Join(append(errs, err)...)
}

// parseQuota parses the flag like etcd does: 0 is the default, and a negative value means no limit.
func parseQuota(s string) (int64, error) {
	if s == "" { // the flag's value is not known
		return 0, nil
	}
	n, err := strconv.ParseInt(s, 0, 64)
	switch {
	case err != nil:
		return 0, fmt.Errorf("--quota-backend-bytes=%s is not a number", s)
	case n == 0:
		return staticpod.DefaultQuota, nil
	}
	return n, nil
}

func (l *inspector) kubelet(ctx context.Context) (controlplane.KubeletState, error) {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()

	k := l.facts.Kubelet
	address := k.Config.Healthz
	if address == "" { // not known, or disabled
		address = controlplane.DefaultHealthz
	}

	state, err := controlplane.FindKubelet(ctx, address)
	for err == nil && state.Healthy != nil && time.Since(state.Started) < l.cfg.Timeout { // the user may just have started it
		time.Sleep(l.cfg.Timeout / 20)
		if again, err := controlplane.FindKubelet(ctx, address); err == nil && again.Healthy == nil {
			state = again
		} else if ctx.Err() != nil {
			break
		}
	}

	if k.ConfigErr == nil && k.Config.Healthz == "" {
		state.Healthy = hint.New(fmt.Errorf("%w: its health port is disabled in its configuration", controlplane.ErrKubeletUnhealthy),
			"remove healthzPort: 0 from %s and restart the kubelet", hint.Path(l.facts.Setup.Kubelet.Config))
	}
	return state, err
}

func (l *inspector) runtime(ctx context.Context) (r Runtime) {
	r.Endpoint = l.facts.Setup.Kubelet.RuntimeEndpoint
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()

	rt, err := cri.Dial(l.local(r.Endpoint))
	if err != nil {
		r.Err = err
		return r
	}
	defer rt.Close()

	if r.Name, r.Version, r.Err = rt.Version(ctx); r.Err == nil {
		r.Pods, r.Err = rt.Pods(ctx, cri.Filter{Namespace: "kube-system"})
	}
	r.Missing = l.missingImages(ctx)
	return r
}

// missingImages returns the images of static pods that the kubelet's image service is known not to have.
func (l *inspector) missingImages(ctx context.Context) (missing []string) {
	service, err := cri.Dial(l.local(l.facts.Setup.Kubelet.ImageEndpoint))
	if err != nil {
		return nil
	}
	defer service.Close()

	for _, image := range l.facts.Manifests.images() {
		if there, err := service.HasImage(ctx, image); err == nil && !there {
			missing = append(missing, image)
		}
	}
	return missing
}

// images returns the images of all static pods.
func (m *Manifests) images() (images []string) {
	if m.Err != nil {
		return nil
	}

	for _, f := range m.Folder.Files {
		if f.Manifest == nil { // the manifest cannot be parsed
			continue
		}
		pod := &f.Manifest.Pod
		for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
			if c.Image != "" && !slices.Contains(images, c.Image) { // a systemd service has no image
				images = append(images, c.Image)
			}
		}
	}
	return images
}

// local returns the runtime's endpoint with Config.Root added to its path.
func (l *inspector) local(endpoint string) string {
	path := strings.TrimPrefix(endpoint, "unix://")
	if !strings.HasPrefix(path, "/") {
		return endpoint
	}
	return "unix://" + l.node.Path(path)
}
