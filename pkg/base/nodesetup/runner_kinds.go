package nodesetup

// RunnerKind is a way to run a component. The values are released, because reports contain them.
type RunnerKind string

// The kinds of runners.
const (
	StaticPod        RunnerKind = "static-pod"
	Unit             RunnerKind = "unit"              // a systemd unit that starts the program itself
	WrappedUnit      RunnerKind = "wrapped-unit"      // a systemd unit that starts a container or a script, which hides the flags
	Distribution     RunnerKind = "distribution"      // a distribution of Kubernetes, without a known unit
	DistributionUnit RunnerKind = "distribution-unit" // the systemd unit of a distribution, such as k3s.service
	StatefulSet      RunnerKind = "statefulset"       // a pod of a StatefulSet
	UnknownRunner    RunnerKind = "unknown"           // no manifest or unit was found
)

// Action is something that the user can do to a component with one command.
type Action int

// The actions. Start and Restart wait until the component runs, and their variants with NoWait do not.
const (
	Show Action = iota // print the component's settings
	Logs
	Start
	StartNoWait
	Restart
	RestartNoWait
	Stop
	Disable // stop the component, also for the next boot
)

// properties are the answers of the methods of Runner.
type properties struct {
	byKubelet, bySystemd, hasManifest, likeKubeadm, inPod, byController bool

	commands map[Action]string // %s is the name of the runner
}

var kinds = map[RunnerKind]properties{
	StaticPod:        kubeadmPod,
	Unit:             systemdUnit,
	WrappedUnit:      systemdUnit,
	Distribution:     kubeadmPod, // commands that change data refuse a distribution before they ask its runner
	DistributionUnit: systemdUnit,
	StatefulSet:      {inPod: true, byController: true},
	UnknownRunner:    kubeadmPod, // a missing manifest is the most likely cause
}

var kubeadmPod = properties{byKubelet: true, hasManifest: true, likeKubeadm: true, inPod: true}

var systemdUnit = properties{
	bySystemd: true,
	commands: map[Action]string{
		Show:          "systemctl cat %s",
		Logs:          "journalctl -n 50 -u %s",
		Start:         "systemctl start %s",
		StartNoWait:   "systemctl start --no-block %s",
		Restart:       "systemctl restart %s",
		RestartNoWait: "systemctl restart --no-block %s",
		Stop:          "systemctl stop %s",
		Disable:       "systemctl disable --now %s",
	},
}

// Signs are what the inspection of a host has found out about a component.
type Signs struct {
	Found        bool   // a manifest, a unit or a process describes the component
	Unit         string // "" if no systemd unit runs it
	Wrapped      bool   // another program starts it
	Distribution bool   // a distribution manages it
}

// Kind returns the kind of runner that the signs show.
func (s Signs) Kind() RunnerKind {
	inUnit := s.Unit != ""
	switch {
	case s.Distribution && inUnit:
		return DistributionUnit
	case s.Distribution:
		return Distribution
	case inUnit && s.Wrapped:
		return WrappedUnit
	case inUnit:
		return Unit
	case s.Found:
		return StaticPod
	}
	return UnknownRunner
}

// BlockingDropIn is the name of the drop-in with which a run keeps a systemd unit from starting.
const BlockingDropIn = "zz-etcd-restore.conf"
