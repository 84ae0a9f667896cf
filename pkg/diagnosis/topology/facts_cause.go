package topology

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
)

// cause is why a component does not work. words_cause.go has the text and the steps for each one.
type cause int

// The causes, from the disk up to the program.
const (
	diskIsFull cause = iota + 1

	runtimeMasked
	runtimeCrashing
	runtimeStopped
	runtimeSilent // it runs, and does not answer at the kubelet's endpoint

	kubeletMasked
	swapIsOn
	kubeletRetrying // it has failed once, and systemd starts it again
	kubeletCrashing
	kubeletStopped

	manifestUnusable
	unitMasked
	podPending // of a StatefulSet: it has no node, or its container cannot be created

	imageTooOld
	imageMissing
	outOfMemory
	outsideItsPod // an etcd that the kubelet has not started has the ports, and has locked the data
	portInUse
	fileMissing
	fileNotMounted
	memberRemoved
	programDamaged   // it dies before it can log an error
	stoppedByKubelet // after each start, although it has no error
	backingOff       // it has ended while a component that it needs was down, and waits for its next start
	crashing         // for a reason that only its log shows

	aboutToStart
	kubeletRefuses  // it has logged errors, and has not started the pod
	kubeletOverlook // it has logged nothing, and has not started the pod
	notReady
	notRunning
)

// program is a component on the node of a report.
type program struct {
	*Report
	name string
}

func (r *Report) program(component string) program { return program{r, component} }

func (r *Report) etcdProgram() program { return r.program(nodesetup.EtcdComponent) }

func (p program) isEtcd() bool { return p.name == nodesetup.EtcdComponent }

func (p program) facts() symptom.ProgramFailure { return p.failure().Of(p.name) }

func (p program) isRunning() bool {
	k, known := p.container(p.name).Get()
	return known && k.State == ContainerRunning
}

// whyStopped returns the cause for a member with readable data that does not run.
func (r *Report) whyStopped() cause { return r.etcdProgram().whyDown() }

// whyDown returns the cause for a component that does not work. It returns the lowest one, because that hides the others.
func (p program) whyDown() cause {
	if p.isEtcd() && p.fullDisk() != nil {
		return diskIsFull
	}
	if p.runner(p.name).ByKubelet() {
		if why := p.whyNoPods(); why != 0 {
			return why
		}
	}
	if p.lacksSettings() {
		return manifestUnusable
	}
	if why := p.whyItFails(); why != 0 {
		return why
	}

	switch {
	case !p.isEtcd() && p.isRunning():
		return notReady
	case p.isBeginning():
		return aboutToStart
	case p.isOverlooked() && len(p.failure().KubeletErrors) > 0:
		return kubeletRefuses
	case p.isOverlooked():
		return kubeletOverlook
	}
	return notRunning
}

// lacksSettings reports whether the component has no usable manifest.
func (p program) lacksSettings() bool {
	if p.isEtcd() {
		return p.Etcd.Error != ""
	}
	return p.lacksManifest(p.component(p.name))
}

// whyNoPods returns why the node starts no static pods, or 0 if nothing shows that.
func (r *Report) whyNoPods() cause {
	f := r.failure()
	switch {
	case f.Runtime.IsMasked():
		return runtimeMasked
	case f.Runtime.IsRestarting():
		return runtimeCrashing
	case f.Kubelet.IsMasked() && !r.Kubelet.Running:
		return kubeletMasked
	case f.Runtime.IsStopped(): // a kubelet does not start without it
		return runtimeStopped
	case f.Runtime != nil && strings.HasPrefix(f.Runtime.State, "active ") && f.Kubelet.IsRestarting() && !f.Kubelet.IsRetrying():
		return runtimeSilent
	case !r.Kubelet.Healthy && slices.ContainsFunc(f.KubeletErrors, swapFailure.MatchString):
		return swapIsOn
	case f.Kubelet.IsRetrying() && !r.Kubelet.Healthy && !r.etcdProgram().hasKnownError(kubeletCrashing):
		return kubeletRetrying
	case f.Kubelet.IsRestarting() && !r.Kubelet.Healthy:
		return kubeletCrashing
	case !r.Kubelet.Running:
		return kubeletStopped
	}
	return 0
}

// Patterns for the errors of the kubelet and the components.
var (
	swapFailure = regexp.MustCompile(`(?i)running with swap on`)
	notAProgram = regexp.MustCompile(`exec format error`)

	// lostBackend matches the errors with which a component ends if its etcd or its API server does not answer.
	lostBackend = regexp.MustCompile(`(?i)leader ?election lost|lost lease|storage (factory|backend)|context deadline exceeded|connection refused`)
)

// whyItFails returns why each start of a component fails, or 0 if nothing shows that.
func (p program) whyItFails() cause {
	f, own := p.failure(), p.facts()
	switch {
	case own.Unit.IsMasked():
		return unitMasked
	case f.Pending != "":
		return podPending
	case p.isEtcd() && f.ImageTooOld():
		return imageTooOld
	case own.MissingImage != "" && slices.ContainsFunc(f.KubeletErrors, pullFailure.MatchString):
		return imageMissing
	case own.OutOfMemory:
		return outOfMemory
	case p.isEtcd() && p.runsOutsidePod():
		return outsideItsPod
	case len(f.PortHolders) > 0 && slices.ContainsFunc(own.Errors, bindFailure.MatchString):
		return portInUse
	case p.missedFile() != "":
		return fileMissing
	case len(own.NotMounted) > 0:
		return fileNotMounted
	case p.isEtcd() && strings.Contains(p.lastError(), service.Removal):
		return memberRemoved
	case p.fatalSignal() != "", notAProgram.MatchString(p.ending()), own.Unit != nil && own.Unit.ExitCode == execFailed:
		return programDamaged
	case p.endsOnRequest():
		return stoppedByKubelet
	case p.lostItsBackend():
		return backingOff
	case p.ending() != "", own.Unit.IsRestarting():
		return crashing
	}
	return 0
}

// ending returns why a component has ended although it is started again, or "".
func (p program) ending() string {
	c := p.component(p.name)
	k := c.Container
	switch logged := p.facts().Errors; {
	case p.isEtcd():
		return p.crashes()
	case k == nil, c.outdated(), p.facts().Unit.IsStopped(), p.Kubelet.Started != nil && c.Runner().ByKubelet() && k.endedBefore(*p.Kubelet.Started):
		return ""
	case k.LastWords != "" && (c.Runner().BySystemd() || !symptom.WasStopped(k.ExitCode)):
		return k.LastWords
	case len(logged) > 0:
		return logged[len(logged)-1]
	case k.State == ContainerExited && k.Restarts > 1:
		return fmt.Sprintf("exit code %d", k.ExitCode)
	}
	return ""
}

// lostItsBackend reports whether the API server or a controller has ended for lack of the component that it uses.
func (p program) lostItsBackend() bool {
	return slices.Contains(nodesetup.ClientComponents(), p.name) && lostBackend.MatchString(p.ending())
}

// fatalSignal returns the name of a signal that has killed a program before it could log anything, or "". A running Go program
// prints a trace for each of them.
func (p program) fatalSignal() string {
	const bySignal = 128 // a container's exit code is this plus the number of the signal
	names := map[int32]string{4: "SIGILL", 7: "SIGBUS", 11: "SIGSEGV"}
	c := p.component(p.name)
	own := p.facts()

	switch k := c.Container; {
	case len(own.Errors) > 0:
	case own.Unit != nil && (own.Unit.Result == "signal" || own.Unit.Result == "core-dump"):
		return names[own.Unit.ExitCode]
	case p.runner(p.name).ByController():
		return names[p.failure().ExitCode-bySignal]
	case k != nil && k.State == ContainerExited && k.LastWords == "" && !c.outdated():
		return names[k.ExitCode-bySignal]
	}
	return ""
}

// execFailed is the exit code with which systemd reports that it cannot execute the program of a unit.
const execFailed = 203

// needsFix reports whether a start is useless until the user has changed something.
func (k cause) needsFix() bool {
	switch k {
	case 0, runtimeStopped, kubeletRetrying, kubeletStopped, aboutToStart, backingOff, kubeletOverlook, notReady, notRunning:
		return false
	}
	return true
}

// failure returns what the node knows about a failure. It is empty for a healthy node.
func (r *Report) failure() *symptom.Failure { return cmp.Or(r.Failure, &symptom.Failure{}) }

// missedFile returns a missing file that one of the last errors names, or "". In a container, the file can have another directory.
func (p program) missedFile() string {
	f := p.facts()
	for _, file := range f.Missing {
		namesIt := func(logged string) bool { return strings.Contains(logged, "/"+path.Base(file)) }
		if slices.ContainsFunc(f.Errors, namesIt) {
			return file
		}
	}
	return ""
}

// mayEndForData reports whether etcd crashes for a reason that may be in its data, although the data has passed all checks.
func (r *Report) mayEndForData() bool {
	if r.whyStopped() != crashing {
		return false
	}
	if r.Etcd.Runner().ByController() { // the scripts of a chart also fail because of their own files
		return true
	}
	return aboutData.MatchString(r.lastError()) || slices.ContainsFunc(r.failure().EtcdErrors, aboutData.MatchString)
}

// stripped reports whether the files of Kubernetes were deleted or moved by hand:
// etcd's manifest, the CAs and the kubelet's kubeconfig.
func (r *Report) stripped() bool {
	return r != nil && !r.Reset && r.lacksOwnFiles() && len(r.Authorities) == 0
}

// halfJoined reports whether kubeadm join has ended before the kubelet and etcd: the node has the CAs, and nothing of a member.
func (r *Report) halfJoined() bool {
	if r == nil || len(r.Authorities) == 0 || !r.Role.HasEtcd() {
		return false
	}
	return r.lacksOwnFiles() && r.Data.Missing && !r.hasOtherData() && !r.etcd().IsKnown()
}

// lacksOwnFiles reports whether the node has neither a manifest of etcd nor the kubelet's kubeconfig, and all its disks are mounted.
func (r *Report) lacksOwnFiles() bool {
	noKubeconfig := slices.Contains(r.failure().Missing, r.Setup.OrDefault().Kubelet.Kubeconfig)
	noManifest := r.Etcd.Error != "" && !r.doubled() && !r.mistyped()
	return noKubeconfig && noManifest && len(r.Unmounted) == 0
}

// needsEnabling reports whether the kubelet would be down again after the next boot. minikube starts its kubelet itself.
func (r *Report) needsEnabling() bool {
	return r.failure().Kubelet.IsDisabled() && !r.Setup.InstalledBy(nodesetup.Minikube)
}

// runsOutsidePod reports whether a process has locked the data, although etcd's container has ended because it cannot listen.
func (r *Report) runsOutsidePod() bool {
	k, known := r.container("etcd").Get()
	ended := known && k.State == ContainerExited
	return ended && r.Data.InUse && (r.failure().Leftover || bindFailure.MatchString(r.crashes()))
}

// explainsHanging reports whether a cause also applies to a member whose data is locked.
func (k cause) explainsHanging() bool { return k == outOfMemory || k == outsideItsPod }

// endsOnRequest reports whether the container of a static pod ends again and again, as it does after SIGTERM.
func (p program) endsOnRequest() bool {
	const terminated = 128 + int32(syscall.SIGTERM)
	k, known := p.container(p.name).Get()
	orderly := known && k.LastWords == "" && (k.ExitCode == 0 || k.ExitCode == terminated)
	if !p.isEtcd() { // an API server needs longer to end than the kubelet waits
		orderly = known && !p.isRunning() && symptom.WasStopped(k.ExitCode)
	}
	return orderly && p.runner(p.name).ByKubelet() && p.ending() != ""
}
