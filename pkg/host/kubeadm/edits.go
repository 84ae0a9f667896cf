package kubeadm

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// ManifestTexts has the text of each manifest by component, such as kube-apiserver.
type ManifestTexts map[string][]byte

// sections has the path of each component's section in a ClusterConfiguration.
var sections = map[string][]string{
	nodesetup.APIServerComponent: {"apiServer"}, nodesetup.ControllerManagerComponent: {"controllerManager"}, nodesetup.SchedulerComponent: {"scheduler"}, nodesetup.EtcdComponent: {"etcd", "local"},
}

// ManualEdits are the manual edits by component, as text for the user: --audit-policy-file=/etc/audit.yaml
// or /etc/audit.yaml.
type ManualEdits struct {
	Kept map[string][]string // now in the configuration
	Lost map[string][]string // not supported by the configuration, incompatible, or for a removed machine
}

// CarryEdits changes a ClusterConfiguration so that kubeadm writes manifests with the manual edits. was are the
// edited manifests, and made are those that kubeadm writes for the same machine with the unchanged
// configuration. isRemoved reports whether a value names a removed machine; such flags are also removed if
// the configuration already had them.
func CarryEdits(config map[string]any, was, made ManifestTexts, isRemoved func(value string) bool) ManualEdits {
	all := ManualEdits{map[string][]string{}, map[string][]string{}}
	sameVersion := tag(was, "kube-apiserver") == tag(made, "kube-apiserver")
	for _, name := range nodesetup.Components() {
		c := component{name: name, config: newSection(config, name), isRemoved: isRemoved}
		if was[name] != nil {
			c.carry(was[name], made[name], sameVersion)
		}
		c.dropRemoved()
		all.set(&c)
	}
	return all
}

// set replaces the changes of a component.
func (all ManualEdits) set(c *component) {
	delete(all.Kept, c.name)
	if len(c.kept) > 0 {
		all.Kept[c.name] = c.kept
	}
	if len(c.lost) > 0 {
		all.Lost[c.name] = c.lost
	}
}

// component compares the manifests of one component: as it was, and as kubeadm has made it.
type component struct {
	name            string
	config          section
	isRemoved       func(value string) bool
	was, made       corev1.Container
	wasPod, madePod corev1.Pod // without that container
	kept, lost      []string
}

func (c *component) keep(what string) { c.kept = append(c.kept, what) }
func (c *component) lose(what string) { c.lost = append(c.lost, what) }

// revoke reports an edit as lost, even if it was kept at first.
func (c *component) revoke(what string) {
	c.kept = slices.DeleteFunc(c.kept, func(other string) bool { return other == what })
	c.lose(what)
}

func (c *component) carry(was, made []byte, sameVersion bool) {
	var errs [2]error
	c.wasPod, c.was, errs[0] = parse(c.name, was)
	c.madePod, c.made, errs[1] = parse(c.name, made)
	if err := errors.Join(errs[:]...); err != nil { // the kubelet could not run this manifest either
		c.lose(err.Error())
		return
	}
	c.carryFlags()
	c.carryVariables()
	c.carryMounts()
	c.loseOthers(sameVersion)
}

// parse reads a manifest. It returns the component's container, and the pod without it.
func parse(component string, text []byte) (pod corev1.Pod, c corev1.Container, err error) {
	if err := yaml.Unmarshal(text, &pod); err != nil {
		return pod, c, fmt.Errorf("manifest: %w", err)
	}
	at := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == component })
	if at < 0 {
		return pod, c, fmt.Errorf("manifest: no container %s", component)
	}
	c = pod.Spec.Containers[at]
	pod.Spec.Containers = slices.Delete(pod.Spec.Containers, at, at+1)
	return pod, c, nil
}

// Flag returns the value of a component's flag, "" if it is not set.
func (m ManifestTexts) Flag(component, name string) string {
	_, c, _ := parse(component, m[component])
	all, _ := flagsIn(component, slices.Concat(c.Command, c.Args))
	if some := named(all, name); len(some) > 0 {
		return some[len(some)-1].value
	}
	return ""
}

// carryVariables adds environment variables to the configuration. kubeadm itself only writes the proxy
// variables from its own environment.
func (c *component) carryVariables() {
	for _, v := range c.was.Env {
		text := v.Name + "=" + v.Value
		if slices.ContainsFunc(c.made.Env, func(other corev1.EnvVar) bool { return reflect.DeepEqual(v, other) }) {
			continue
		}

		fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&v)
		if err != nil || c.config.isOld || c.isRemoved(v.Value) {
			c.lose(text)
			continue
		}
		c.config.put("extraEnvs", fields)
		c.keep(text)
	}
}

// loseOthers reports all other changed fields as lost. With another version of Kubernetes, the image
// always differs.
func (c *component) loseOthers(sameVersion bool) {
	for _, one := range []*corev1.Container{&c.was, &c.made} {
		one.Command = nil
		one.Args = nil
		one.Env = nil
		one.VolumeMounts = nil
		if !sameVersion {
			one.Image = ""
		}
	}
	c.wasPod.Spec.Volumes = nil
	c.madePod.Spec.Volumes = nil

	c.loseFields(c.was, c.made)
	c.loseFields(c.wasPod.Spec, c.madePod.Spec)
	c.loseFields(c.wasPod.ObjectMeta, c.madePod.ObjectMeta)
}

// loseFields reports the fields as lost in which two structs differ, with their names in a manifest.
func (c *component) loseFields(was, made any) {
	a := reflect.ValueOf(was)
	b := reflect.ValueOf(made)
	for i := range a.NumField() {
		if !reflect.DeepEqual(a.Field(i).Interface(), b.Field(i).Interface()) {
			name, _, _ := strings.Cut(a.Type().Field(i).Tag.Get("json"), ",")
			c.lose(name)
		}
	}
}

// tag returns the tag of a component's image.
func tag(m ManifestTexts, component string) string {
	_, c, _ := parse(component, m[component])
	return c.Image[strings.LastIndex(c.Image, ":")+1:]
}
