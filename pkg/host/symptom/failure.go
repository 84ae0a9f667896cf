package symptom

import (
	"fmt"
	"strings"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// Failure is what a node knows about a failure. An empty field means that nothing is known.
type Failure struct {
	MemoryLimit string `json:"memoryLimit,omitempty"` // of etcd's container or unit; absent if it has none
	OutOfMemory bool   `json:"outOfMemory,omitempty"` // the runtime or systemd reports that etcd was killed for its memory

	EtcdErrors    []string `json:"etcdErrors,omitempty"`      // the last distinct errors, newest last
	KubeletErrors []string `json:"kubeletErrors,omitempty"`   // the last distinct errors, newest last
	ServerErrors  []string `json:"apiServerErrors,omitempty"` // of an API server that runs, and is not ready
	RuntimeErrors []string `json:"runtimeErrors,omitempty"`   // of a container runtime that ends after each start

	StoredWith string `json:"storedWith,omitempty"` // the provider of an object that the API server cannot decrypt; identity if it is not encrypted

	Kubelet *FailedUnit `json:"kubelet,omitempty"` // absent if it is not known
	Runtime *FailedUnit `json:"runtime,omitempty"` // absent if it answers, and if it is not known
	Etcd    *FailedUnit `json:"etcd,omitempty"`    // absent for a pod, and if it is not known

	// PortHolders describes the processes that listen on a port of etcd or of the API server while that component does
	// not run, such as "nginx (PID 7) listens on :2380".
	PortHolders []string `json:"portHolders,omitempty"`

	Leftover bool `json:"leftover,omitempty"` // an etcd that is older than the end of etcd's last container has the database open

	DataDenied bool `json:"dataDenied,omitempty"` // etcd's data belongs to another user, and the user of its unit cannot write it

	ImageVersion string `json:"imageVersion,omitempty"` // of the etcd that would run, such as 3.6.4
	DataVersion  string `json:"dataVersion,omitempty"`  // minor version of etcd that the data needs, such as 3.7

	Missing []string `json:"missing,omitempty"` // files that etcd's flags name or that the kubelet needs, and that do not exist

	MissingImage string `json:"missingImage,omitempty"` // etcd's image, if it is not on the node
	WrongProbe   string `json:"wrongProbe,omitempty"`   // how the port of a probe differs from those at which etcd listens

	// For the pod of a StatefulSet.
	Pending  string `json:"pending,omitempty"`  // why etcd's container cannot be created
	ExitCode int32  `json:"exitCode,omitempty"` // of etcd's last container, if none runs

	Programs       []ProgramFailure `json:"programs,omitempty"`       // the components besides the main etcd that do not work
	UnreachedPeers []Link           `json:"unreachedPeers,omitempty"` // peer URLs to which the node cannot connect, while its etcd runs and does not serve

	// If etcd has no manifest: the settings of its mirror pod in the data. They are absent unless that image has the data's version.
	ConfiguredImage *nodesetup.Image  `json:"configuredImage,omitempty"`
	ConfiguredFlags map[string]string `json:"configuredFlags,omitempty"`
}

// Unencrypted is the value of Failure.StoredWith for an object without encryption.
const Unencrypted = "identity"

// ProgramFailure is what a node knows about a component that does not work.
type ProgramFailure struct {
	Name         string      `json:"name"`
	Unit         *FailedUnit `json:"unit,omitempty"`   // absent for a pod, and if it is not known
	Errors       []string    `json:"errors,omitempty"` // with which it has ended, newest last
	MemoryLimit  string      `json:"memoryLimit,omitempty"`
	OutOfMemory  bool        `json:"outOfMemory,omitempty"`
	MissingImage string      `json:"missingImage,omitempty"` // its image, if it is not on the node
	WrongProbe   string      `json:"wrongProbe,omitempty"`   // how the port of a probe differs from those at which it listens
	Missing      []string    `json:"missing,omitempty"`      // files in its flags that do not exist
	NotMounted   []string    `json:"notMounted,omitempty"`   // files in its flags that are on the node, but in no volume of its pod
}

// Of returns the facts about a component. They are empty if it works.
func (f *Failure) Of(component string) ProgramFailure {
	if component == nodesetup.EtcdComponent {
		return ProgramFailure{
			Name: component, Unit: f.Etcd, Errors: f.EtcdErrors, MemoryLimit: f.MemoryLimit, OutOfMemory: f.OutOfMemory,
			MissingImage: f.MissingImage, Missing: f.Missing, WrongProbe: f.WrongProbe,
		}
	}
	for _, p := range f.Programs {
		if p.Name == component {
			return p
		}
	}
	return ProgramFailure{Name: component}
}

// FailedUnit is the state of a systemd unit.
type FailedUnit struct {
	Name       string `json:"name"`
	State      string `json:"state"`                // as systemctl status shows it, such as "activating (auto-restart)"
	Restarts   uint32 `json:"restarts,omitempty"`   // by systemd, since the unit was last started by a user or at boot
	Restarting bool   `json:"restarting,omitempty"` // systemd restarts it all the time, or it has just failed
	Masked     bool   `json:"masked,omitempty"`
	Queued     bool   `json:"queued,omitempty"`   // systemd has a job for it, such as a start that waits for other units
	Disabled   bool   `json:"disabled,omitempty"` // it does not start at boot

	Result   string `json:"result,omitempty"`   // why its last run has failed, such as exit-code or oom-kill
	ExitCode int32  `json:"exitCode,omitempty"` // of that run, or the number of the signal that has ended it
}

// IsMasked reports whether the unit is known to be masked. u may be nil.
func (u *FailedUnit) IsMasked() bool { return u != nil && u.Masked }

// IsRestarting reports whether the unit is known to fail after each start. u may be nil.
func (u *FailedUnit) IsRestarting() bool { return u != nil && u.Restarting }

// IsRetrying reports whether the unit has just failed for the first time, and systemd starts it again. A kubelet does so at boot
// if its runtime is not ready yet. u may be nil.
func (u *FailedUnit) IsRetrying() bool {
	return u.IsRestarting() && u.State != "failed" && u.Restarts < crashLoopRestarts
}

// crashLoopRestarts is the number of restarts from which a unit is crash-looping.
const crashLoopRestarts = 2

// IsDisabled reports whether the unit is known not to start at boot. u may be nil.
func (u *FailedUnit) IsDisabled() bool { return u != nil && u.Disabled }

// IsStopped reports whether the unit is known not to run, has not failed, and is not about to start. u may be nil.
func (u *FailedUnit) IsStopped() bool {
	return u != nil && strings.HasPrefix(u.State, "inactive") && !u.Queued
}

// ImageTooOld reports whether the etcd that would run is known to be unable to open the data. f may be nil.
func (f *Failure) ImageTooOld() bool {
	if f == nil {
		return false
	}

	image := notation.MinorVersion(notation.ParseVersion(f.ImageVersion))
	return notation.IsMinorBefore(image, f.DataVersion)
}

// VersionWords returns a clause about an etcd that is too old for its data.
func (f *Failure) VersionWords() string {
	return fmt.Sprintf("etcd %s is older than its data, which needs etcd %s", f.ImageVersion, f.DataVersion)
}

// MemoryWords returns a clause about an etcd that was killed for its memory, or "" if it was not.
func (f *Failure) MemoryWords() string { return f.Of(nodesetup.EtcdComponent).MemoryWords() }

// MemoryWords returns a clause about a component that was killed for its memory, or "" if it was not.
func (p ProgramFailure) MemoryWords() string {
	switch {
	case !p.OutOfMemory:
		return ""
	case p.MemoryLimit == "":
		return p.Name + " ran out of memory, and has no limit of its own"
	}
	return p.Name + " ran out of memory, with a limit of " + p.MemoryLimit
}

// WasStopped reports whether an exit code is the result of SIGTERM or SIGKILL. The last error of an API server or a controller
// is not the cause then, because they also log errors while they work.
func WasStopped(code int32) bool {
	return code == 0 || code == 128+int32(syscall.SIGTERM) || code == 128+int32(syscall.SIGKILL)
}
