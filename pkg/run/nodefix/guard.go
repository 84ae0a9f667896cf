package nodefix

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Peer is the API server of another node.
type Peer struct {
	Node string
	nodesetup.Safeguards
}

// witness shows settings that a component has had, or has on another node.
type witness struct {
	nodesetup.Safeguards
	name     string   // such as "its mirror pod"
	settings []string // its image and its flags; nil if they are not known
}

func witnessOf(name, component string, m *staticpod.Manifest) witness {
	return witness{Safeguards: kubeadm.SafeguardsOf(m), name: name, settings: imageAndFlags(m, component)}
}

func imageAndFlags(m *staticpod.Manifest, component string) []string {
	c, err := m.Program(component)
	if err != nil {
		return nil
	}
	words := joinValues(c.Words())
	if len(words) > 0 && !strings.HasPrefix(words[0], "-") {
		words = words[1:]
	}
	return append([]string{"image " + c.Image}, words...)
}

// guard has the rules for each manifest that an action puts into effect.
type guard struct {
	*Node
	component string

	before  *staticpod.Manifest // the manifest that is replaced; nil if there is no usable one
	working []witness           // the mirror pod, and then the other nodes
	written []witness           // files and kubeadm-config, which may never have been in effect

	wasReady bool // the mirror pod was ready
}

// newGuard returns the guard for a component. mirror may be nil.
func (n *Node) newGuard(component string, mirror *kubeadm.Mirror) *guard {
	g := &guard{Node: n, component: component}
	if mirror != nil {
		g.working = []witness{witnessOf("its mirror pod", component, mirror.Manifest(component))}
		g.wasReady = mirror.Ready
	}
	if component == nodesetup.APIServerComponent {
		for _, p := range n.Peers {
			g.working = append(g.working, witness{Safeguards: p.Safeguards, name: "the manifest on " + p.Node})
		}
	}
	return g
}

// replacing sets the file that the new manifest replaces.
func (g *guard) replacing(file staticpod.File) *guard {
	g.before = file.Manifest
	g.written = append(g.written, witnessOf(file.Path, g.component, file.Manifest))
	return g
}

// admit returns a manifest as it may be written, or why it must not be.
func (g *guard) admit(ctx context.Context, m *staticpod.Manifest) (_ *staticpod.Manifest, err error) {
	if g.component == nodesetup.APIServerComponent {
		if m, err = g.withEncryption(ctx, m); err != nil {
			return nil, err
		}
		if m, err = g.withWorkingProbes(m); err != nil {
			return nil, err
		}
	}
	return m, g.checkFiles(m)
}

// checkUnchanged is like admit for a manifest that takes effect without being written.
func (g *guard) checkUnchanged(ctx context.Context, m *staticpod.Manifest) error {
	if g.component == nodesetup.APIServerComponent {
		needed, err := g.neededEncryption(ctx, m)
		if err != nil {
			return err
		}
		if needed != kubeadm.SafeguardsOf(m).Encryption {
			return fmt.Errorf("it lacks --%s with %s", kubeadm.EncryptionFlag, needed)
		}
	}
	return g.checkFiles(m)
}

// dropsSafeguards reports whether a manifest has less audit or admission than the one that it replaces.
func (g *guard) dropsSafeguards(m *staticpod.Manifest) bool {
	removed, added := kubeadm.SafeguardsOf(g.before).LostIn(kubeadm.SafeguardsOf(m))
	return len(removed)+len(added) > 0
}

// checkFiles returns an error if a pod would not find a file, unless the manifest that it replaces has the same problem.
func (g *guard) checkFiles(m *staticpod.Manifest) error {
	missing, err := g.missingFiles(m)
	if err != nil {
		return err
	}
	if g.before != nil {
		already, _ := g.missingFiles(g.before) // none after an error
		missing = slices.DeleteFunc(missing, func(file string) bool { return slices.Contains(already, file) })
	}
	if len(missing) > 0 {
		return errMissing(fmt.Errorf("%s would not find %s", g.component, notation.List(missing)))
	}
	return nil
}

func errMissing(err error) error {
	return hint.New(err, "copy the missing file from another control-plane node or a backup, or else correct the manifest yourself, then: %s", hint.Again())
}

// pluginSocket matches the socket of a KMS plugin in an encryption configuration, unless it is an abstract one.
var pluginSocket = regexp.MustCompile(`(?m)^[^#]*unix://(/[^@\s"',}]+)`)

// missingFiles returns the files of a pod that the node lacks, or that are in no volume. It leaves out the certificates and
// kubeconfigs of kubeadm, because other actions create them.
func (g *guard) missingFiles(m *staticpod.Manifest) ([]string, error) {
	places := kubeadm.Places{Certificates: g.Setup.Certificates, Manifests: g.Setup.Manifests}
	missing, err := kubeadm.MissingFiles([]*staticpod.Manifest{m}, places, g.Host.Resolve)
	if err != nil {
		return nil, err
	}
	c, err := m.Program(g.component)
	if err != nil {
		return nil, err
	}

	inputs := kubeadm.ContainerInputs(c)
	if file := kubeadm.SafeguardsOf(m).Encryption; file != "" {
		text, _ := g.Host.ReadFile(g.Host.Path(file)) // MissingFiles reports the error
		for _, match := range pluginSocket.FindAllSubmatch(text, -1) {
			inputs = append(inputs, string(match[1]))
		}
	}
	for _, file := range inputs {
		inImage := isWithin("/etc/ssl", file)
		if _, err := m.HostPath(c, file); errors.Is(err, staticpod.ErrNotOnHost) && !inImage {
			missing = append(missing, file+" (in no volume)")
		}
	}
	return missing, nil
}

// withWorkingProbes replaces the HTTP probes that the API server would reject by TCP probes. Otherwise the kubelet would end it.
func (g *guard) withWorkingProbes(m *staticpod.Manifest) (*staticpod.Manifest, error) {
	if !g.Host.RejectsProbes(m) || g.before != nil && g.Host.RejectsProbes(g.before) {
		return m, nil
	}

	return editServer(m, func(_ *corev1.Pod, c *corev1.Container) (changed bool) {
		for _, probe := range []*corev1.Probe{c.LivenessProbe, c.ReadinessProbe, c.StartupProbe} {
			if probe != nil && probe.HTTPGet != nil && len(probe.HTTPGet.HTTPHeaders) == 0 { // a header can have a token
				probe.TCPSocket = &corev1.TCPSocketAction{Host: probe.HTTPGet.Host, Port: probe.HTTPGet.Port}
				probe.HTTPGet = nil
				changed = true
			}
		}
		return changed
	})
}

// editServer returns a manifest after an edit of the API server's container. If edit reports a change, the comments are lost.
func editServer(m *staticpod.Manifest, edit func(*corev1.Pod, *corev1.Container) bool) (*staticpod.Manifest, error) {
	var pod corev1.Pod
	if err := yaml.Unmarshal(m.Bytes(), &pod); err != nil {
		return nil, err
	}
	name := m.ContainerName(nodesetup.APIServerComponent)
	at := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == name })
	if at < 0 || !edit(&pod, &pod.Spec.Containers[at]) {
		return m, nil
	}
	return manifestOf(&pod)
}
