package decision

import "fmt"

// SetKernel sets kernel parameters that the kubelet needs, also for the next boot, and restarts the kubelet.
type SetKernel struct{ For KernelNeed }

// Traits implements Action.
func (a SetKernel) Traits() Traits {
	return onNode("set kernel parameters", string(a.For), ThroughKubelet)
}

// KernelNeed names a group of kernel parameters that the kubelet needs.
type KernelNeed string

// The needs.
const (
	KernelDefaults   KernelNeed = "protectKernelDefaults" // without that setting, the kubelet sets these values itself
	InotifyInstances KernelNeed = "inotify instances"
	InotifyWatches   KernelNeed = "inotify watches"
)

// KernelFile has the parameters for the next boot. Its name comes after 99-sysctl.conf, which is the link to /etc/sysctl.conf.
const KernelFile = "/etc/sysctl.d/99-zz-kubelet.conf"

// KernelParameter is a setting of sysctl.
type KernelParameter struct {
	Name    string
	Value   int
	AtLeast bool // a higher value stays
}

// Accepts reports whether the kernel may keep a value.
func (p KernelParameter) Accepts(value int) bool {
	if p.AtLeast {
		return value >= p.Value
	}
	return value == p.Value
}

// String returns the argument of sysctl.
func (p KernelParameter) String() string { return fmt.Sprintf("%s=%d", p.Name, p.Value) }

// Parameters returns the values that the action sets.
func (a SetKernel) Parameters() []KernelParameter {
	return map[KernelNeed][]KernelParameter{
		KernelDefaults: {
			{Name: "vm.overcommit_memory", Value: 1},
			{Name: "vm.panic_on_oom", Value: 0},
			{Name: "kernel.panic", Value: 10},
			{Name: "kernel.panic_on_oops", Value: 1},
			{Name: "kernel.keys.root_maxkeys", Value: 1_000_000},
			{Name: "kernel.keys.root_maxbytes", Value: 25_000_000},
		},
		InotifyInstances: {{Name: "fs.inotify.max_user_instances", Value: 8192, AtLeast: true}},
		InotifyWatches:   {{Name: "fs.inotify.max_user_watches", Value: 1 << 20, AtLeast: true}},
	}[a.For]
}
