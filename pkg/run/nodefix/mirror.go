package nodefix

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

var errNoMirror = errors.New("it is not in the data, or cannot be read")

// checkedMirror returns the settings of a mirror pod that may go into a manifest, or why there are none. stored may be nil.
func (t *trusted) checkedMirror(stored *kubeadm.Mirror) (*kubeadm.Mirror, error) {
	if stored == nil {
		return nil, errNoMirror
	}

	mirror := *stored
	mirror.Words = t.withoutUnknownIssuer(mirror.Words)
	if err := t.check(mirror.Container(t.component)); err != nil {
		return nil, err
	}
	return &mirror, nil
}

// trusted contains the settings of a component that do not come from its mirror pod, which any user with write access to
// the pods in kube-system can forge. They come from files that only root can write, from the static pods in the runtime, and
// from kubeadm-config, whose images and flags each kubeadm upgrade runs as root, too.
type trusted struct {
	host      kubeadm.Node
	setup     *nodesetup.Setup
	component string

	images []string // of all components
	words  []string // the component's program, and its flags as --name=value
	dirs   []string // in which flags may name files
}

// trustedFor returns the trusted settings of a component. stored is the ClusterConfiguration, or nil.
func (n *Node) trustedFor(component string, stored []byte, copies []staticpod.File) *trusted {
	configured := kubeadm.ConfiguredFor(stored, component)
	t := &trusted{host: n.Host, setup: n.Setup, component: component, words: configured.Flags}
	t.images = []string{configured.Repository + "/" + component + ":" + configured.Tag}
	t.dirs = slices.Concat(configured.Mounts, []string{"/etc", "/root", "/srv", n.Setup.Certificates})

	for _, file := range copies {
		t.addManifest(component, file.Manifest)
	}
	for _, name := range nodesetup.Components() {
		if file, isUnit, err := n.Component(name); err == nil && !isUnit {
			t.addManifest(name, file.Manifest)
		}
	}
	for _, c := range n.containersOf(component) {
		t.images = append(t.images, c.Image)
	}
	return t
}

// containersOf returns the containers that the runtime still has of a component's static pods, newest first.
func (n *Node) containersOf(component string) (all []cri.Container) {
	for _, pod := range n.Runtime.Pods {
		if pod.Static && pod.Name == component+"-"+n.NodeName() {
			all = append(all, pod.Containers...)
		}
	}
	return all
}

func (t *trusted) addManifest(component string, m *staticpod.Manifest) {
	c, err := m.Program(component)
	if err != nil {
		return
	}
	t.images = append(t.images, c.Image)
	if component != t.component {
		return
	}

	t.words = append(t.words, joinValues(c.Words())...)
	for _, mount := range c.Mounts {
		t.dirs = append(t.dirs, mount.Path)
	}
}

// check returns an error if a container from a mirror pod would run another program than the component, or would admit other
// clients than the trusted settings and the node's CAs do.
func (t *trusted) check(c staticpod.Container) error {
	if err := t.checkImage(c.Image); err != nil {
		return err
	}

	words := joinValues(c.Words())
	programs := append([]string{t.component, "/usr/local/bin/" + t.component}, t.words...)
	if len(words) == 0 || !slices.Contains(programs, words[0]) {
		return fmt.Errorf("its command does not begin with %s", t.component)
	}
	return t.checkFlags(words[1:])
}

// checkImage returns an error unless an image is trusted, or is a release of the component in the repository of a trusted image.
// It ignores which images the node has, because any pod can pull an image.
func (t *trusted) checkImage(image string) error {
	if slices.Contains(t.images, image) {
		return nil
	}

	release := repositoryOf(image) + t.component + ":" + notation.ImageTag(image)
	version := notation.VersionOfImage(image)
	sameRepository := func(other string) bool { return repositoryOf(other) == repositoryOf(image) }
	if image != release || version == nil || !slices.ContainsFunc(t.images, sameRepository) {
		return fmt.Errorf("neither the node nor kubeadm-config confirms the image %q", image)
	}
	if t.component == nodesetup.EtcdComponent { // checkEtcd compares its version with the data
		return nil
	}

	var distances []int64
	for _, other := range t.images {
		if v := notation.VersionOfImage(other); v != nil && v.Major == version.Major {
			distances = append(distances, max(v.Minor-version.Minor, version.Minor-v.Minor))
		}
	}
	if len(distances) > 0 && slices.Min(distances) > 1 { // an upgrade replaces one component after the other
		return fmt.Errorf("the image %q does not have the cluster's version", image)
	}
	return nil
}

// repositoryOf returns the name of an image up to and including its last slash.
func repositoryOf(image string) string { return image[:strings.LastIndex(image, "/")+1] }
