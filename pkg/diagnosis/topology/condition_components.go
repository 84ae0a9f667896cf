package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// Unready reports whether the API server is running, and is known not to be ready.
func (s APIServer) Unready() bool { return s.Ready != nil && !*s.Ready }

func (r *Report) componentsDown() (all []problem) {
	if len(r.runtimeDown()) > 0 { // their state is unknown
		return nil
	}

	for _, c := range r.Manifests.Components {
		k := c.Container
		if c.Name == "kube-apiserver" && r.APIServer.Unready() {
			all = append(all, r.unreadyServer())
			continue
		}

		running := k != nil && k.State == "running"
		if c.Name == "etcd" || running {
			continue
		}
		if r.lacksManifest(c) {
			all = append(all, r.missingManifest(c.Name))
			continue
		}

		next := r.logs(c.Name)
		if by := c.Runner(); !by.ByKubelet() {
			next = by.Command(nodesetup.Start) + "; " + next
		} else if k.before(r.component("etcd").Container) { // it ended while etcd was down, and the kubelet waits up to five minutes before the next start
			next = restartKubelet
		}
		all = append(all, problem{message: c.Name + " is not running" + k.saying(), steps: commands(next), component: true})
	}
	return all
}

// unreadyServer returns the problem of an API server that runs, and is not ready. It reads its CAs and keys only when it starts.
func (r *Report) unreadyServer() problem {
	const name = nodesetup.APIServerComponent
	restart := cmp.Or(r.runner(name).Command(nodesetup.RestartNoWait), r.restartContainers(name))

	steps := commands(r.logs(name))
	steps = append(steps, Step{Do: DoNote, Arg: "after a fix, or if a certificate or a key has changed since its start"})
	steps = append(steps, commands(restart)...)
	steps = append(steps, Step{Do: DoStatus})
	return problem{message: name + " is running, but is not ready: " + r.APIServer.ReadyError, steps: steps, component: true, restarts: true}
}

// noneReady reports whether Kubernetes does not answer, and each API server is known not to be ready.
func (c *ControlPlane) noneReady() bool {
	servers := slices.DeleteFunc(c.withClients(), (*Node).isEtcdHost)
	mayBeReady := func(n *Node) bool {
		if n.Report == nil {
			return true
		}
		return !n.Report.APIServer.Unready() && !c.cannotUseEtcd(n)
	}
	return c.Kubernetes == nil && len(servers) > 0 && !slices.ContainsFunc(servers, mayBeReady)
}

// cannotUseEtcd reports whether members serve, and none of the URLs in the flags of a node's API server reaches one of them.
func (c *ControlPlane) cannotUseEtcd(n *Node) bool {
	r := n.Report
	return n.isClient() && r.APIServer.Error == "" && r.etcd().IsAbsent() && len(c.serving()) > 0
}

// unreachedEtcd returns the problem of a node for which cannotUseEtcd is true.
func (r *Report) unreachedEtcd() problem {
	return problem{
		message: "no etcd answers at the API server's --etcd-servers: " + r.Health.Error,
		steps:   append(fixThen(r.showServer(), "correct --etcd-servers, or the network to these addresses"), Step{Do: DoStatus}),
	}
}

// lacksManifest reports whether the manifest folder was read, and has no usable file for a static pod.
func (r *Report) lacksManifest(c Component) bool {
	return r.Manifests.Error == "" && c.Runner().ByKubelet() && c.File == "" && c.Error != ""
}

// missingManifest returns the problem of a component without a manifest, as after half of a restore by hand.
func (r *Report) missingManifest(name string) problem {
	return problem{
		message:   name + " is not running: " + r.component(name).Error + " in " + r.Manifests.Path,
		remedy:    "Move the missing manifests back to " + r.Manifests.Path,
		steps:     commands(r.findManifests("kube-")),
		component: true,
	}
}

// findManifests returns the command that finds the manifests that have a text in their names.
func (r *Report) findManifests(text string) string {
	return fmt.Sprintf("find %s -name '*%s*.y*ml*'", r.Setup.ManifestPlaces(), text)
}

// noAPIServer reports whether the control plane has API servers, and each is stopped, or is ending without its manifest.
func (c *ControlPlane) noAPIServer() bool {
	mayRun := func(n *Node) bool {
		r := n.Report
		if r == nil {
			return true
		}
		return r.mayRun(nodesetup.APIServerComponent) && !r.lacksManifest(r.component(nodesetup.APIServerComponent))
	}
	if c.Kubernetes != nil || c.apart || slices.ContainsFunc(c.withClients(), mayRun) {
		return false
	}
	return len(c.reporting(func(r *Report) bool { return r.component(nodesetup.APIServerComponent).Name != "" })) > 0
}
