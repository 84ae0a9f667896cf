package topology

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// cause is why the etcd of a member with readable data does not run. words_cause.go has the text and the steps for each one.
type cause int

// The causes, from the disk up to etcd.
const (
	diskIsFull cause = iota + 1

	runtimeMasked
	runtimeCrashing
	runtimeStopped

	kubeletMasked
	kubeletRetrying // it has failed once, and systemd starts it again
	kubeletCrashing
	kubeletStopped

	manifestUnusable
	unitMasked

	imageTooOld
	imageMissing
	outOfMemory
	outsideItsPod // an etcd that the kubelet has not started has the ports, and has locked the data
	portInUse
	fileMissing
	stoppedByKubelet // after each start, although etcd has no error
	etcdCrashing     // for a reason that only its log shows

	aboutToStart
	kubeletRefuses  // it has logged errors, and has not started etcd
	kubeletOverlook // it has logged nothing, and has not started etcd
	etcdStopped
)

// whyStopped returns the cause for a member that does not run. It returns the lowest one, because that hides the others.
func (r *Report) whyStopped() cause {
	if r.fullDisk() != nil {
		return diskIsFull
	}
	if r.Etcd.Runner().ByKubelet() {
		if why := r.whyNoPods(); why != 0 {
			return why
		}
	}
	if r.Etcd.Error != "" {
		return manifestUnusable
	}
	if why := r.whyEtcdFails(); why != 0 {
		return why
	}

	switch {
	case r.beginning():
		return aboutToStart
	case r.overlooked() && len(r.failure().KubeletErrors) > 0:
		return kubeletRefuses
	case r.overlooked():
		return kubeletOverlook
	}
	return etcdStopped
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
	case f.Kubelet.IsRetrying() && !r.Kubelet.Healthy:
		return kubeletRetrying
	case f.Kubelet.IsRestarting() && !r.Kubelet.Healthy:
		return kubeletCrashing
	case !r.Kubelet.Running:
		return kubeletStopped
	}
	return 0
}

// whyEtcdFails returns why each start of etcd fails, or 0 if nothing shows that.
func (r *Report) whyEtcdFails() cause {
	f := r.failure()
	switch {
	case f.Etcd.IsMasked():
		return unitMasked
	case f.ImageTooOld():
		return imageTooOld
	case f.MissingImage != "" && slices.ContainsFunc(f.KubeletErrors, pullFailure.MatchString):
		return imageMissing
	case f.OutOfMemory:
		return outOfMemory
	case r.runsOutsidePod():
		return outsideItsPod
	case len(f.PortHolders) > 0 && slices.ContainsFunc(f.EtcdErrors, bindFailure.MatchString):
		return portInUse
	case r.missedFile() != "":
		return fileMissing
	case r.endsOnRequest():
		return stoppedByKubelet
	case r.crashes() != "", f.Etcd.IsRestarting():
		return etcdCrashing
	}
	return 0
}

// needsFix reports whether a start is useless until the user has changed something.
func (k cause) needsFix() bool {
	switch k {
	case 0, runtimeStopped, kubeletRetrying, kubeletStopped, aboutToStart, kubeletOverlook, etcdStopped:
		return false
	}
	return true
}

// failure returns what the node knows about a failure. It is empty for a healthy node.
func (r *Report) failure() *node.Failure { return cmp.Or(r.Failure, &node.Failure{}) }

// missedFile returns a missing file that one of etcd's last errors names, or "". In a container, the file can have another directory.
func (r *Report) missedFile() string {
	f := r.failure()
	for _, file := range f.Missing {
		namesIt := func(logged string) bool { return strings.Contains(logged, "/"+path.Base(file)) }
		if slices.ContainsFunc(f.EtcdErrors, namesIt) {
			return file
		}
	}
	return ""
}

// mayEndForData reports whether etcd crashes for a reason that may be in its data, although the data has passed all checks.
func (r *Report) mayEndForData() bool {
	if r.whyStopped() != etcdCrashing {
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
	if r == nil || r.Reset {
		return false
	}

	noKubeconfig := slices.Contains(r.failure().Missing, r.Setup.OrDefault().Kubelet.Kubeconfig)
	noManifest := r.Etcd.Error != "" && !r.doubled() && !r.mistyped()
	return noKubeconfig && noManifest && len(r.Authorities) == 0 && len(r.Unmounted) == 0
}

// needsEnabling reports whether the kubelet would be down again after the next boot. minikube starts its kubelet itself.
func (r *Report) needsEnabling() bool {
	return r.failure().Kubelet.IsDisabled() && !r.Setup.InstalledBy(nodesetup.Minikube)
}

// runsOutsidePod reports whether a process has locked the data, although etcd's container has ended because it cannot listen.
func (r *Report) runsOutsidePod() bool {
	k, known := r.container("etcd").Get()
	ended := known && k.State == string(cri.Exited)
	return ended && r.Data.InUse && bindFailure.MatchString(r.crashes())
}

// explainsHanging reports whether a cause also applies to a member whose data is locked.
func (k cause) explainsHanging() bool { return k == outOfMemory || k == outsideItsPod }

// endsOnRequest reports whether the container of a static pod ends again and again, as etcd does after SIGTERM.
func (r *Report) endsOnRequest() bool {
	const terminated = 128 + int32(syscall.SIGTERM)
	k, known := r.container("etcd").Get()
	orderly := known && k.LastWords == "" && (k.ExitCode == 0 || k.ExitCode == terminated)
	return orderly && r.Etcd.Runner().ByKubelet() && r.crashes() != ""
}
