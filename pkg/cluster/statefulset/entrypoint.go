package statefulset

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
)

// entrypoint is the container of etcd, and the way in which it starts etcd.
type entrypoint struct {
	*corev1.Container
	arguments []string // of etcd
	scripts   bool     // Bitnami's scripts start etcd
	assumed   bool     // the image determines the program, and is not known
	command   bool     // arguments is another command, which only a work pod can read
}

// bitnamiScripts is the directory of the scripts in Bitnami's images.
const bitnamiScripts = "/opt/bitnami/scripts/etcd/"

// findEtcd returns the container that runs etcd.
func findEtcd(spec *corev1.PodSpec) (entrypoint, error) {
	var found, possible []entrypoint
	var others []string
	for i := range spec.Containers {
		c := &spec.Containers[i]
		if e, is := entrypointOf(c); is && (!e.assumed || c.Name == "etcd" || len(spec.Containers) == 1) {
			found = append(found, e)
		}

		words := slices.Concat(c.Command, c.Args)
		aloneAndLikeEtcd := len(spec.Containers) == 1 && strings.Contains(c.Name+path.Base(c.Image), "etcd")
		if c.Name == "etcd" || aloneAndLikeEtcd {
			possible = append(possible, entrypoint{Container: c, arguments: words, scripts: ofBitnami(c), command: true})
		}
		others = append(others, fmt.Sprintf("%s runs %.60q", c.Name, strings.Join(words[:min(len(words), 2)], " ")))
	}

	if len(found) == 0 {
		found = possible
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return entrypoint{}, hint.New(fmt.Errorf("%w: no container is known to run etcd: %s", ErrLayout, strings.Join(others, ", ")),
			"if this is the StatefulSet of etcd, give its container the name etcd")
	}
	return entrypoint{}, fmt.Errorf("%w: the containers %s and %s both run etcd", ErrLayout, found[0].Name, found[1].Name)
}

func entrypointOf(c *corev1.Container) (e entrypoint, is bool) {
	e.Container = c
	words := slices.Concat(c.Command, c.Args)
	isScript := func(word string) bool {
		return word == bitnamiScripts+"entrypoint.sh" || word == bitnamiScripts+"run.sh"
	}

	switch {
	case len(words) > 0 && path.Base(words[0]) == "etcd":
		e.arguments = words[1:]
	case len(words) > 0 && !slices.ContainsFunc(words, func(w string) bool { return !isScript(w) }):
		e.scripts = true
	case len(words) == 0 && ofBitnami(c):
		e.scripts = true
	case len(c.Command) == 0 && (len(words) == 0 || strings.HasPrefix(words[0], "-")):
		e.arguments = words
		e.assumed = !ofEtcdProject(c.Image)
	default:
		return e, false
	}
	return e, true
}

// ofBitnami reports whether a container has an image of Bitnami, or the variables that its charts set for a fork.
func ofBitnami(c *corev1.Container) bool {
	marks := func(v corev1.EnvVar) bool { return v.Name == "BITNAMI_DEBUG" || v.Name == "ETCD_ON_K8S" }
	hasImage := strings.Contains(c.Image, "bitnami") && strings.Contains(c.Image, "/etcd")
	return hasImage || slices.ContainsFunc(c.Env, marks)
}

// ofEtcdProject reports whether an image is one of those that etcd and Kubernetes publish, which start etcd directly.
func ofEtcdProject(image string) bool {
	return slices.ContainsFunc([]string{"/coreos/etcd", "/etcd-development/etcd", "registry.k8s.io/etcd"}, func(name string) bool {
		return strings.Contains(image, name+":") || strings.Contains(image, name+"@")
	})
}

// Version returns the version in the tag of the image, or "".
func (s *Set) Version() string {
	v := notation.VersionOfImage(s.etcd.Image)
	if v == nil || v.Major != 3 {
		return ""
	}
	return v.String()
}

// OwnCommand returns the beginning of the container's command, in quotes. It returns "" for etcd itself and known scripts.
func (s *Set) OwnCommand() string {
	if !s.etcd.command {
		return ""
	}
	return fmt.Sprintf("%.60q", strings.Join(s.etcd.arguments[:min(len(s.etcd.arguments), 2)], " "))
}

// ReadyDelay returns how long the probes keep all pods out of their Service after their start.
func (s *Set) ReadyDelay() (delay time.Duration) {
	for _, probe := range []*corev1.Probe{s.etcd.StartupProbe, s.etcd.ReadinessProbe} {
		if probe != nil {
			delay = max(delay, time.Duration(probe.InitialDelaySeconds)*time.Second)
		}
	}
	if s.Object.Spec.PodManagementPolicy != appsv1.ParallelPodManagement { // each pod waits for the one before it
		delay *= time.Duration(safety.Majority(len(s.Members)))
	}
	return delay
}

// Dismantles reports whether each pod removes its member from the cluster when it stops. Then the old data no longer
// forms a cluster after all pods have stopped. An unknown hook counts, too.
func (s *Set) Dismantles() bool {
	return s.etcd.Lifecycle != nil && runsProgram(s.etcd.Lifecycle.PreStop)
}

// runsProgram reports whether a hook does more than wait.
func runsProgram(h *corev1.LifecycleHandler) bool {
	if h == nil || h.Sleep != nil {
		return false
	}
	return h.Exec == nil || len(h.Exec.Command) != 2 || path.Base(h.Exec.Command[0]) != "sleep"
}
