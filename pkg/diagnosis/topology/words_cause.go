package topology

import (
	"cmp"
	"path"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// causeClause describes a cause on this node.
func (r *Report) causeClause(k cause) string {
	f := r.failure()
	switch k {
	case diskIsFull:
		return "the disk with " + r.fullDisk().Path + " is full"
	case runtimeMasked:
		return "the container runtime is masked"
	case runtimeCrashing:
		return "the container runtime is crash-looping"
	case runtimeStopped:
		return "the container runtime is not running"
	case kubeletMasked:
		return "the kubelet is masked"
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
		return r.manifestClause()
	case unitMasked:
		return r.Etcd.Unit + " is masked"
	case imageTooOld:
		return f.VersionWords()
	case imageMissing:
		return "the kubelet cannot get the image " + f.MissingImage
	case outOfMemory:
		return f.MemoryWords()
	case outsideItsPod:
		return "an etcd process outside its pod has the ports and the data, and does not answer"
	case portInUse:
		return "etcd cannot listen, because " + notation.List(f.PortHolders)
	case fileMissing:
		return "etcd needs " + r.missedFile() + ", which does not exist"
	case stoppedByKubelet:
		return "etcd is stopped after each start, without an error of its own. The kubelet does that if a probe fails, " +
			"or if its cgroup driver differs from the runtime's"
	case etcdCrashing:
		return "etcd is crash-looping"
	case aboutToStart:
		return "the kubelet is about to start etcd"
	case kubeletRefuses, kubeletOverlook:
		return "the kubelet has not started etcd"
	}
	return "etcd is not running"
}

func (r *Report) manifestClause() string {
	switch {
	case r.doubled():
		return "etcd has more than one manifest"
	case r.mistyped():
		return "etcd.yaml has a mistake"
	}
	return "etcd has no usable manifest"
}

// stoppedClauses returns a clause "on NODES, CAUSE" for each cause that some stopped members have.
func stoppedClauses(stopped []*Node) []string {
	return clausesOn(stopped, func(r *Report) string { return r.causeClause(r.whyStopped()) })
}

// fixKubelet returns the steps after which a kubelet runs that a start alone would not bring back.
func (r *Report) fixKubelet() []Step {
	runtime := cri.Unit(r.Runtime.Endpoint)
	switch r.whyNoPods() {
	case runtimeMasked:
		return commands("systemctl unmask "+runtime, "systemctl restart "+runtime, restartKubelet)
	case runtimeCrashing:
		return fixThen("journalctl -n 50 -u "+runtime, "fix the error of "+runtime, reloadUnits, "systemctl restart "+runtime, restartKubelet)
	case kubeletMasked:
		return commands(append([]string{"systemctl unmask kubelet"}, r.startKubelet()...)...)
	}
	return fixThen(kubeletLog, "fix the kubelet's error", reloadUnits, restartKubelet)
}

// fixEtcd returns the steps after which an etcd runs whose starts fail.
func (r *Report) fixEtcd() []Step {
	f := r.failure()
	switch r.whyStopped() {
	case unitMasked:
		return commands("systemctl unmask "+hint.Path(r.Etcd.Unit), r.wakeEtcd())
	case imageTooOld:
		return r.editEtcd("go back to etcd " + f.DataVersion)
	case imageMissing:
		return fixThen(r.showEtcd(), "correct the image, or load it on that node", r.retryEtcd()...)
	case outOfMemory:
		if f.MemoryLimit != "" {
			return r.editEtcd("raise or remove the memory limit")
		}
		return fixThen("free -m; ps -eo rss,pid,comm --sort=-rss | head", "free memory on that node, or add some", r.retryEtcd()...)
	case outsideItsPod:
		return fixThen("ss -ltnp | grep etcd", "end that process, and keep it from starting again", r.retryEtcd()...)
	case portInUse:
		return fixThen("ss -ltnp", "stop that program, or move it to another port", r.retryEtcd()...)
	case fileMissing:
		return r.replaceFile(r.missedFile())
	case stoppedByKubelet:
		show := "grep -A8 Probe: " + hint.Path(r.etcdSettings())
		return fixThen(show, "correct a probe that does not match --listen-metrics-urls, or else the cgroup driver (containerd: SystemdCgroup)", restartKubelet)
	case kubeletRefuses:
		return fixThen(kubeletLog, "fix the kubelet's error", restartKubelet)
	}
	return fixThen(r.logs("etcd"), "fix etcd's error (its flags are in "+r.etcdSettings()+")", r.retryEtcd()...)
}

// fixThen returns a command that shows a problem, a note about the fix, and the commands after the fix.
func fixThen(show, fix string, then ...string) []Step {
	steps := append(commands(show), Step{Do: DoNote, Arg: fix + ", then"})
	return append(steps, commands(then...)...)
}

// editEtcd returns the steps that change a setting of etcd.
func (r *Report) editEtcd(change string) []Step {
	if r.Etcd.Runner().ByKubelet() { // it starts the changed pod immediately
		return fixThen(r.showEtcd(), change)
	}
	return fixThen(r.showEtcd(), change, r.retryEtcd()...)
}

// retryEtcd returns the commands that start etcd after a fix. A kubelet would wait for up to five minutes.
func (r *Report) retryEtcd() []string {
	if restart := r.Etcd.Runner().Command(nodesetup.RestartNoWait); restart != "" {
		return []string{reloadUnits, restart}
	}
	return []string{restartKubelet}
}

// showEtcd returns the command that shows etcd's unit, or opens its manifest.
func (r *Report) showEtcd() string {
	return cmp.Or(r.Etcd.Runner().Command(nodesetup.Show), "vi "+hint.Path(r.etcdSettings()))
}

// etcdSettings returns the name of etcd's unit, or the path of its manifest.
func (r *Report) etcdSettings() string {
	if r.Etcd.Runner().BySystemd() {
		return r.Etcd.Unit
	}
	return r.Manifests.Path + "/" + cmp.Or(r.component("etcd").File, "etcd.yaml")
}

// replaceFile returns the steps for a missing file that etcd's flags name. kubeadm can create its own certificates again.
func (r *Report) replaceFile(file string) []Step {
	missing := r.failure().Missing
	for name, urls := range map[string][]string{peerCertificate: r.Etcd.PeerURLs, serverCertificate: r.Etcd.ClientURLs} {
		own := r.Setup.KubeadmCertificate(name)
		isOwn := file == own.Cert || file == own.Key
		if !isOwn || !r.Etcd.Runner().LikeKubeadm() || slices.Contains(missing, own.CA) || len(urls) == 0 {
			continue
		}

		create := r.Setup.NewCertificate(nodesetup.Replacement{
			Name:   name,
			Member: r.Etcd.Name,
			Hosts:  []string{hostOf(urls[0])},
			NoCert: slices.Contains(missing, own.Cert),
			NoKey:  slices.Contains(missing, own.Key),
		})
		return commands(append([]string{create}, r.retryEtcd()...)...)
	}
	return fixThen("ls -la "+hint.Path(path.Dir(file)), "put "+path.Base(file)+" back, or correct its flag in "+r.etcdSettings(), r.retryEtcd()...)
}
