package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// justStarted is how long after a restart the end of the previous run still explains why a program does not answer.
const justStarted = time.Minute

// failure returns the value of Facts.Failure.
func (l *inspector) failure(ctx context.Context) *symptom.Failure {
	f := l.facts
	_, distribution := layout.Named(f.Layout.Name)
	if !l.cfg.CheckData || distribution || f.Runs.Busy { // a run stops the components on purpose
		return nil
	}
	failing := f.failingPrograms()
	if !f.etcdFails() && !f.kubeletFails() && len(failing) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()

	found := &symptom.Failure{}
	var kubeletFiles []string
	var parts sync.WaitGroup
	parts.Go(func() { l.addVersions(ctx, found) })
	if f.member == nil { // the workstation adds the facts about the pod of a StatefulSet
		parts.Go(func() { l.addEtcdFailure(ctx, found) })
		parts.Go(func() { kubeletFiles = l.addKubeletFailure(ctx, found) })
		parts.Go(func() { l.addRuntimeFailure(ctx, found) })
		parts.Go(func() { l.addMirrorPod(ctx, found) })
		parts.Go(func() {
			found.Programs = task.Map(failing, func(name string) symptom.ProgramFailure { return l.programFailure(ctx, name) })
		})
		parts.Go(func() { found.UnreachedPeers = l.unreachedPeers(ctx) })
		parts.Go(func() {
			log := l.unreadyServerLog()
			found.ServerErrors = service.APIServerErrors(log)
			found.StoredWith = f.storedWith(ctx, log)
		})
		parts.Go(func() { found.PortHolders = l.portHolders() })
	}
	parts.Wait()

	found.Missing = l.missing(append(f.etcdFiles(), kubeletFiles...))
	return found
}

func (f *Facts) etcdFails() bool {
	serves := f.Live.Err == nil && f.Live.Status.Leader != 0 && !f.Load.Stalled
	return f.Role().Etcd && !serves
}

func (f *Facts) serverFails() bool {
	unready := f.Readiness.Known && f.Readiness.Err != nil
	return f.Role().APIServer && (unready || !f.runs(apiServer))
}

func (f *Facts) kubeletFails() bool {
	return !f.Bare() && (f.Kubelet.Err != nil || f.Kubelet.State.Healthy != nil)
}

// addVersions adds the versions of an etcd that does not run, and of its data.
func (l *inspector) addVersions(ctx context.Context, found *symptom.Failure) {
	f := l.facts
	if !f.Role().Etcd || f.Live.Err == nil || f.Data.Running {
		return
	}

	if v := f.Etcd.Version; v != nil && v.Major == 3 { // another tag is not a version of etcd
		found.ImageVersion = v.String()
	}
	if !f.Data.Assumed {
		found.DataVersion = l.dataVersion(ctx)
	}
}

// addEtcdFailure adds what the runtime or systemd knows about an etcd that does not serve.
func (l *inspector) addEtcdFailure(ctx context.Context, found *symptom.Failure) {
	if !l.facts.etcdFails() {
		return
	}
	p := l.programFailure(ctx, nodesetup.EtcdComponent)
	found.MemoryLimit = p.MemoryLimit
	found.OutOfMemory = p.OutOfMemory
	found.MissingImage = p.MissingImage
	found.WrongProbe = p.WrongProbe
	found.EtcdErrors = p.Errors
	found.Etcd = p.Unit
	found.Leftover = l.hasLeftover()
	found.DataDenied = l.isDataDenied(ctx)
}

// hasLeftover returns the value of Failure.Leftover. It needs no log, which a container may lack.
func (l *inspector) hasLeftover() bool {
	f := l.facts
	all := f.containers(f.Etcd.File, nodesetup.EtcdComponent)
	if !f.Data.Running || len(all) == 0 || all[0].State != cri.Exited {
		return false
	}

	ended := all[0].Finished.Add(-time.Second)                      // the start of a process is only known to a second
	writers, _ := service.Writers(datadir.DBPath(f.Data.Dir.Local)) // empty if they are not known
	return slices.ContainsFunc(writers, func(p service.Process) bool { return p.Runs(nodesetup.EtcdComponent) && p.StartedBefore(ended) })
}

// unreadyServerLog returns the end of the log of an API server in a static pod that runs, and is not ready.
func (l *inspector) unreadyServerLog() []string {
	f := l.facts
	file, _, _ := f.Component(apiServer) // without a manifest, it has no containers
	all := f.containers(file, apiServer)
	unready := f.Readiness.Known && f.Readiness.Err != nil
	if !unready || len(all) == 0 || all[0].State != cri.Running || all[0].Log == "" {
		return nil
	}
	return service.ContainerLog(l.node.Path(all[0].Log))
}

// containers returns the containers of a component, newest first. It omits those that have ended before the manifest was
// changed, because the change may have fixed their error.
func (f *Facts) containers(file staticpod.File, component string) (all []cri.Container) {
	if file.Manifest == nil || f.Manifests.Folder == nil {
		return nil
	}
	for _, p := range f.Runtime.Pods {
		for _, c := range p.Containers {
			outdated := c.State == cri.Exited && c.Finished.Before(file.Changed)
			if f.Manifests.Folder.Has(file, p.Name) && c.Name == file.Manifest.ContainerName(component) && !outdated {
				all = append(all, c)
			}
		}
	}
	return all
}

// memoryLimit returns the limit of a container as its manifest has it, or "".
func memoryLimit(m *staticpod.Manifest, container string) string {
	doc, err := staticpod.ParseDocument(m.Bytes())
	if err != nil {
		return ""
	}

	for _, c := range doc.Root().Get("spec", "containers").Items() {
		if name, _ := c.Get("name").Text(); name != container {
			continue
		}

		limit := c.Get("resources", "limits", "memory")
		if bytes, isNumber := limit.Int(); isNumber {
			return strconv.FormatInt(bytes, 10)
		}
		text, _ := limit.Text() // "" if there is no limit
		return text
	}
	return ""
}

// etcdFiles returns the paths on the node of the files that a failing etcd reads at its start.
func (f *Facts) etcdFiles() (paths []string) {
	e := &f.Etcd
	if !f.etcdFails() || e.Err != nil || e.FromProcess || e.File.Manifest == nil {
		return nil
	}
	for _, flag := range []string{"cert-file", "key-file", "trusted-ca-file", "client-cert-file", "client-key-file"} {
		for _, prefix := range []string{"", "peer-"} {
			if path := e.fileIn(prefix + flag); path != "" {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// fileIn returns the path on the node of the file in one of etcd's flags or variables, or "" if it is not set or not known.
func (e *Etcd) fileIn(name string) string {
	flag, _ := e.Flags.Get(name) // "" if the value is not known
	if flag.Value == "" {
		return ""
	}
	path, _ := e.File.Manifest.HostPath(e.Container, flag.Value) // "" if it is in no volume
	return path
}

// missing returns those of the paths on the node that are known not to exist.
func (l *inspector) missing(paths []string) (missing []string) {
	for _, path := range paths {
		local := l.node.Path(path)
		_, err := os.Stat(local)
		if errors.Is(err, fs.ErrNotExist) && !disk.IsHidden(local) && !slices.Contains(missing, path) {
			missing = append(missing, path)
		}
	}
	return missing
}
