package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
)

// unitWithStatus is a systemd service with its status.
type unitWithStatus struct {
	service.Systemd
	status service.UnitStatus // empty if systemd does not answer
}

func (l *inspector) service(ctx context.Context, name string) *unitWithStatus {
	s := &unitWithStatus{Systemd: service.Systemd{Name: name, Root: l.node.Root}}
	s.status, _ = s.Status(ctx)
	return s
}

// describe returns the state of the service, or nil if it is not known. works is true if its program answers.
func (s *unitWithStatus) describe(now time.Time, works bool) *symptom.FailedUnit {
	status := s.status
	if status.Active == "" || status.Load == "not-found" {
		return nil
	}

	u := &symptom.FailedUnit{Name: s.Name, State: status.Active, Restarts: status.Restarts, Disabled: status.Disabled, Queued: status.Queued}
	u.Masked = status.Load == "masked"
	if status.Sub != status.Active {
		u.State += " (" + status.Sub + ")"
	}
	if status.Result != "success" {
		u.Result = status.Result
		u.ExitCode = status.ExitCode
	}

	startsAgain := !works && status.Active != "inactive" && status.Restarts > 1 && now.Sub(status.Started) < betweenCrashes
	u.Restarting = status.Active == "failed" || strings.HasPrefix(status.Sub, "auto-restart") || startsAgain
	return u
}

// betweenCrashes is how long a program that ends after each start is expected to run.
const betweenCrashes = 10 * time.Second

// stopped reports whether the service is known to have been stopped, or never started. Its log does not explain that.
func (s *unitWithStatus) stopped() bool {
	return s.status.Active == "inactive" && s.status.Result == "success"
}

// lastRun returns the end of the log of a program's service. The unit may redirect it from the journal to a file.
func (l *inspector) lastRun(ctx context.Context, s *unitWithStatus, program string) []string {
	if u, _ := service.NamedUnit(ctx, l.node, program, s.Name); u.Log != "" {
		return service.FileLog(l.node.Path(u.Log))
	}
	return s.RunLog(ctx, s.status)
}

// addRuntimeFailure adds the state and the errors of a container runtime that does not answer.
func (l *inspector) addRuntimeFailure(ctx context.Context, found *symptom.Failure) {
	f := l.facts
	if f.Bare() || f.Runtime.Err == nil {
		return
	}

	s := l.failingRuntime(ctx)
	found.Runtime = s.describe(f.Time, false)
	if found.Runtime != nil && found.Runtime.Restarting {
		found.RuntimeErrors = service.LogErrors(l.lastRun(ctx, s, strings.TrimSuffix(s.Name, ".service")))
	}
}

// failingRuntime returns the first service of the container runtime that is not active, or else the one with the endpoint.
func (l *inspector) failingRuntime(ctx context.Context) (s *unitWithStatus) {
	for _, name := range service.RuntimeUnits(ctx, l.node.Root, l.facts.Runtime.Endpoint) {
		if s = l.service(ctx, name); s.status.Active != "active" {
			break
		}
	}
	return s
}

// addKubeletFailure adds the state and the errors of the kubelet. It returns the files without which the kubelet does not
// start.
func (l *inspector) addKubeletFailure(ctx context.Context, found *symptom.Failure) (files []string) {
	f := l.facts
	if f.Bare() {
		return nil
	}

	unit := service.Unit{Name: "kubelet.service"} // a masked unit has no file
	if units := service.MostUsed(service.FindUnits(ctx, l.node, "kubelet")); len(units) > 0 {
		unit = units[0]
	}
	s := l.service(ctx, unit.Name)
	found.Kubelet = s.describe(f.Time, !f.kubeletFails())

	if !s.stopped() || f.Kubelet.Err == nil {
		k := f.kubeletSelection()
		k.Restarting = found.Kubelet != nil && found.Kubelet.Restarting
		k.Healthy = k.Healthy && !k.Restarting
		found.KubeletErrors = k.Errors(l.kubeletLog(ctx, s, unit))
	}
	return f.kubeletFiles(unit)
}

// kubeletSelection returns which entries of the kubelet's log can explain the failure.
func (f *Facts) kubeletSelection() service.KubeletLog {
	k := service.KubeletLog{Healthy: !f.kubeletFails()}
	k.OnlyPods = k.Healthy
	failing := f.failingPrograms()
	if f.etcdFails() {
		failing = append(failing, nodesetup.EtcdComponent) // last, because the others depend on it
	}
	for _, name := range failing {
		file, isService, _ := f.Component(name) // without a manifest, it has no containers
		if isService {
			continue
		}

		k.Components = append(k.Components, name)
		if file.Manifest == nil {
			continue
		}

		k.Unchanged = time.Since(file.Changed)
		if all := f.containers(file, ProgramOf(name)); len(all) > 0 {
			k.Unchanged = min(k.Unchanged, time.Since(all[0].Started))
		} else {
			k.OnlyPods = false
		}
	}
	return k
}

// kubeletLog returns the end of the kubelet's log: from the file that its unit names or that its process writes to, or else
// from the journal.
func (l *inspector) kubeletLog(ctx context.Context, s *unitWithStatus, unit service.Unit) []string {
	if unit.Log != "" {
		return service.FileLog(l.node.Path(unit.Log))
	}
	if pid := l.facts.Kubelet.State.PID; pid != 0 && l.node.Path("/") == "/" {
		if lines := service.FileLog(fmt.Sprintf("/proc/%d/fd/%d", pid, stderr)); lines != nil {
			return lines
		}
	}
	if s.status.Active == "" {
		return nil
	}
	return s.BootLog(ctx)
}

// stderr is the file descriptor to which a kubelet logs.
const stderr = 2

// kubeletFiles returns the paths of the kubelet's configuration file and kubeconfig, if it is known to need them.
func (f *Facts) kubeletFiles(unit service.Unit) (paths []string) {
	k := f.Setup.Kubelet
	if errors.Is(f.Kubelet.ConfigErr, fs.ErrNotExist) {
		paths = append(paths, k.Config)
	}

	needsKubeconfig := f.Kubelet.Err != nil && f.Role().APIServer // a kubelet that only runs etcd has none
	if unit.Pod != nil {
		flag, _ := unit.Pod.FlagValue("kubelet", "kubeconfig") // "" if it is not known
		needsKubeconfig = flag != ""
	}
	if needsKubeconfig {
		paths = append(paths, k.Kubeconfig)
	}
	return paths
}
