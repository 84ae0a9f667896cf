package topology

import (
	"cmp"
	"path"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// causeClause describes a cause of the node's etcd, kubelet or runtime.
func (r *Report) causeClause(k cause) string { return r.etcdProgram().clause(k) }

// clause describes a cause of the component.
func (p program) clause(k cause) string {
	if found, known := p.knownError(k); known {
		return found.clause()
	}

	r, f, own := p.Report, p.failure(), p.facts()
	switch k {
	case diskIsFull:
		return "the disk with " + r.fullDisk().Path + " is full"
	case runtimeMasked:
		return "the container runtime is masked"
	case runtimeCrashing:
		return "the container runtime is crash-looping"
	case runtimeStopped:
		return "the container runtime is not running"
	case runtimeSilent:
		return "the container runtime is running, but the kubelet cannot use it: " + r.Runtime.Error
	case kubeletMasked:
		return "the kubelet is masked"
	case swapIsOn:
		return "the kubelet does not start, because swap is on"
	case kubeletRetrying:
		return "the kubelet has failed once, and systemd starts it again"
	case kubeletCrashing:
		return "the kubelet is crash-looping"
	case kubeletStopped:
		if r.kubelet().IsUnknown() {
			return "the kubelet may not be running"
		}
		if r.needsEnabling() {
			return "the kubelet is not running, and does not start at boot"
		}
		return "the kubelet is not running"
	case manifestUnusable:
		return p.manifestClause()
	case unitMasked:
		return p.runner(p.name).Name() + " is masked"
	case podPending:
		return "the pod cannot start: " + f.Pending
	case imageTooOld:
		return f.VersionWords()
	case imageMissing:
		return "the kubelet cannot get the image " + own.MissingImage
	case outOfMemory:
		return own.MemoryWords()
	case outsideItsPod:
		return "an etcd process outside its pod has the ports and the data, and does not answer"
	case portInUse:
		return p.name + " cannot listen, because " + notation.List(f.PortHolders)
	case fileMissing:
		return p.name + " needs " + p.missedFile() + ", which does not exist"
	case fileNotMounted:
		return p.name + " needs " + own.NotMounted[0] + ", which is in no volume of its pod"
	case memberRemoved:
		return "the cluster has removed this member"
	case programDamaged:
		how := "dies of " + p.fatalSignal() + " without any output"
		if p.fatalSignal() == "" {
			how = "cannot be executed"
		}
		if p.runner(p.name).BySystemd() {
			return p.name + " " + how + ": the program of its unit is missing or damaged, or is for another processor"
		}
		return p.name + " " + how + ": the program in its image is damaged, or is for another processor"
	case stoppedByKubelet:
		if own.WrongProbe != "" {
			return "the kubelet stops " + p.name + " after each start, because " + own.WrongProbe
		}
		return p.name + " is stopped after each start, without an error of its own. The kubelet does that if a probe fails, " +
			"or if its cgroup driver differs from the runtime's"
	case backingOff:
		return p.name + " has ended, and has not recovered yet: " + p.ending()
	case crashing:
		if p.isEtcd() && r.failure().DataDenied {
			return "etcd cannot start, because its data belongs to another user"
		}
		if p.isEtcd() { // its errors have their own lines
			return "etcd is crash-looping"
		}
		return p.name + " is crash-looping" + because(p.ending())
	case aboutToStart:
		return "the kubelet is about to start " + p.name
	case kubeletRefuses, kubeletOverlook:
		return "the kubelet has not started " + p.name
	case notReady:
		return p.name + " is running, but is not ready: " + r.APIServer.ReadyError
	}
	return p.name + " is not running"
}

func (p program) manifestClause() string {
	switch c := p.component(p.name); {
	case !p.isEtcd() && c.Missing:
		return p.name + " has no manifest in " + p.Manifests.Path
	case !p.isEtcd():
		return p.name + " has no usable manifest: " + c.Error
	case p.doubled():
		return "etcd has more than one manifest"
	case p.mistyped():
		return "etcd.yaml has a mistake"
	}
	return "etcd has no usable manifest"
}

// stoppedClauses returns a clause "on NODES, CAUSE" for each cause that some stopped members have.
func stoppedClauses(stopped []*Node) []string {
	return clausesOn(stopped, func(r *Report) string { return r.causeClause(r.whyStopped()) })
}

// fixKubelet returns the steps after which a kubelet runs that a start alone would not bring back.
func (r *Report) fixKubelet() []step {
	if found, known := r.etcdProgram().knownError(r.whyNoPods()); known {
		return found.repair(found)
	}

	runtime := r.runtimeUnit()
	switch r.whyNoPods() {
	case runtimeMasked:
		return fixThen("", "", "systemctl unmask "+runtime)
	case runtimeCrashing:
		return fixThen("journalctl -n 50 -u "+runtime, "fix the error of "+runtime, reloadUnits, "systemctl restart "+runtime, restartKubelet)
	case runtimeSilent:
		const fix = "enable the runtime's CRI plugin (containerd: disabled_plugins), or correct the kubelet's containerRuntimeEndpoint"
		return fixThen("journalctl -n 50 -u "+runtime, fix, r.restartRuntime()...)
	case swapIsOn:
		return fixThen("swapon --show", "turn swap off, also for the next boot", restartKubelet)
	case kubeletMasked:
		return fixThen("", "", "systemctl unmask kubelet") // recover starts it then
	}
	return fixThen(kubeletLog, "fix the kubelet's error", reloadUnits, restartKubelet)
}

// runtimeUnit returns the unit of the container runtime that does not work.
func (r *Report) runtimeUnit() string {
	if unit := r.failure().Runtime; unit != nil {
		return strings.TrimSuffix(unit.Name, ".service")
	}
	return nodesetup.RuntimeUnit(r.Runtime.Endpoint)
}

// restartRuntime returns the commands that start the container runtime after a fix.
func (r *Report) restartRuntime() []string {
	return []string{"systemctl restart " + r.runtimeUnit(), restartKubelet}
}

// fix returns the steps after which a component runs whose starts fail.
func (p program) fix() []step {
	if found, known := p.knownError(p.whyDown()); known {
		return found.repair(found)
	}

	own := p.facts()
	switch p.whyDown() {
	case unitMasked:
		return fixThen("", "", "systemctl unmask "+hint.Path(p.settings()))
	case imageTooOld:
		return p.edit("go back to etcd " + p.failure().DataVersion)
	case imageMissing:
		return fixThen(p.show(), "correct the image, or load it on that node", p.retry()...)
	case outOfMemory:
		if own.MemoryLimit != "" {
			return p.edit("raise or remove the memory limit")
		}
		return fixThen("free -m; ps -eo rss,pid,comm --sort=-rss | head", "free memory on that node, or add some", p.retry()...)
	case outsideItsPod:
		return fixThen("ss -ltnp | grep etcd", "end that process, and keep it from starting again", p.retry()...)
	case portInUse:
		return fixThen("ss -ltnp", "stop that program, or move it to another port", p.retry()...)
	case fileMissing:
		return p.putBack(p.missedFile(), p.retry()...)
	case fileNotMounted:
		return p.edit("add a hostPath volume and a volumeMount for " + own.NotMounted[0])
	case memberRemoved:
		return byRecover()
	case programDamaged:
		if p.runner(p.name).BySystemd() {
			return p.edit("install the program in ExecStart again, with the same version")
		}
		return fixThen("uname -m", "replace the program: remove the containers of "+p.name+" and its image, and pull or load the image again", p.retry()...)
	case stoppedByKubelet:
		if own.WrongProbe != "" {
			return p.edit("correct the port of its probes")
		}
		probe := "correct a probe that does not match --listen-metrics-urls"
		if !p.isEtcd() {
			probe = "correct a probe with a wrong address or port"
		}
		return fixThen("grep -A8 Probe: "+hint.Path(p.settings()), probe+", or else the cgroup driver (containerd: SystemdCgroup)", restartKubelet)
	case kubeletRefuses:
		return fixThen(kubeletLog, "fix the kubelet's error", restartKubelet)
	}
	return fixThen(p.logs(p.name), "fix "+p.name+"'s error (its flags are in "+p.settings()+")", p.retry()...)
}

// putBack returns the steps for a missing file in the flags of the component.
func (p program) putBack(file string, then ...string) []step {
	return fixThen("ls -la "+hint.Path(path.Dir(file)), "put "+path.Base(file)+" back, or correct its flag in "+p.settings(), then...)
}

// edit returns the steps that change a setting of the component.
func (p program) edit(change string) []step {
	if p.runner(p.name).ByKubelet() { // it starts the changed pod immediately
		return fixThen(p.show(), change)
	}
	return fixThen(p.show(), change, p.retry()...)
}

// retry returns the commands that start the component after a fix. A kubelet would wait for up to five minutes.
func (p program) retry() []string {
	if restart := p.runner(p.name).Command(nodesetup.RestartNoWait); restart != "" {
		return []string{reloadUnits, restart}
	}
	return []string{restartKubelet}
}

// show returns the command that shows the component's unit, or opens its manifest.
func (p program) show() string {
	return cmp.Or(p.runner(p.name).Command(nodesetup.Show), "vi "+hint.Path(p.settings()))
}

// settings returns the name of the component's unit, or the path of its manifest.
func (p program) settings() string {
	if by := p.runner(p.name); by.BySystemd() {
		return by.Name()
	}
	return p.Manifests.Path + "/" + cmp.Or(p.component(p.name).File, p.name+".yaml")
}
