package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// Unready reports whether the API server is running, and is known not to be ready.
func (s APIServer) Unready() bool { return s.Ready != nil && !*s.Ready }

// componentsDown returns the problems of the API server and the controllers, unless they only follow from another problem.
func (r *Report) componentsDown() (all []problem) {
	if len(r.runtimeDown()) > 0 { // their state is unknown
		return nil
	}

	for _, name := range nodesetup.ClientComponents() {
		p := r.program(name)
		if r.component(name).Name == "" || p.works() {
			continue
		}
		if why := p.whyDown(); !p.follows(why) {
			found := p.problem(why)
			found.component = true
			all = append(all, found)
		}
	}
	return all
}

// works reports whether the API server or a controller runs, and is not known to be unready.
func (p program) works() bool {
	if p.name == nodesetup.APIServerComponent && p.APIServer.Unready() {
		return false
	}
	return p.isRunning()
}

// follows reports whether another problem of the node explains a cause.
func (p program) follows(why cause) bool {
	switch why {
	case p.whyNoPods():
		return true
	case notReady, backingOff, crashing, stoppedByKubelet, notRunning:
	default:
		return false
	}

	if p.name != nodesetup.APIServerComponent && p.serverIsDown() {
		return true
	}
	slow := p.Health.hasSlowDisk() && why != crashing
	return slow || p.lacksEtcd() || p.hasBadServerCertificate()
}

// hasBadServerCertificate reports whether a certificate of the API server is invalid.
func (r *Report) hasBadServerCertificate() bool {
	return slices.ContainsFunc(r.Certificates, func(c Certificate) bool { return c.State == "bad" && strings.HasPrefix(c.Name, "apiserver") })
}

// problem returns the problem of a component besides the main etcd, with the steps that remove its cause.
func (p program) problem(why cause) problem {
	if why == manifestUnusable && !p.component(p.name).Missing {
		return p.unusableManifest()
	}
	return brokenLink(p.clause(why), p.stepsFor(why)...)
}

// stepsFor returns the steps that remove a cause of a component besides the main etcd.
func (p program) stepsFor(why cause) []step {
	by := p.runner(p.name)
	var restart decision.Action = decision.RestartKubelet{}
	switch {
	case p.hasKnownError(why):
		return append(p.fix(), lookAgain())
	case p.needsTime(why):
		return []step{watch()}
	case why == manifestUnusable:
		return []step{do(decision.RestoreManifest{Component: p.name})}
	case why == programDamaged && by.ByKubelet():
		return []step{try(decision.PullImage{Component: p.name}, p.fix()...)}
	case why == stoppedByKubelet && p.facts().WrongProbe == "": // its probe may only have failed while etcd was down
		return []step{try(restart, p.fix()...)}
	case why.needsFix():
		return append(p.fix(), lookAgain())
	case why == notReady, by.BySystemd() && p.name != nodesetup.EventsComponent:
		restart = decision.Restart{Component: p.name}
	case by.BySystemd():
		restart = decision.StartUnit{Unit: p.component(p.name).Unit}
	}
	return []step{try(restart, p.showLog(p.name))}
}

// unusableManifest returns the problem of a component with several manifests, or with one that has a mistake.
func (p program) unusableManifest() problem {
	found := problem{steps: commands(p.show())}
	if strays := p.strayManifests(); len(strays) > 0 {
		found = strays[0]
	}
	found.message = p.clause(manifestUnusable)
	found.link = true
	return found
}

// brokenLink returns the problem of a broken link that some steps repair.
func brokenLink(message string, steps ...step) problem {
	return problem{message: message, steps: steps, link: true}
}

// findManifests returns the command that finds the manifests that have a text in their names.
func (r *Report) findManifests(text string) string {
	return fmt.Sprintf("find %s -name '*%s*.y*ml*'", r.Setup.ManifestPlaces(), text)
}

// lacksManifest reports whether the manifest folder was read, and has no usable file for a static pod.
func (r *Report) lacksManifest(c Component) bool {
	return r.Manifests.Error == "" && c.Runner().ByKubelet() && c.File == "" && c.Error != ""
}
