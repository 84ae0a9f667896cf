package downgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// generate returns a new manifest for the old version.
func (s *search) generate(ctx context.Context, component string) (Manifest, error) {
	if component == nodesetup.EtcdComponent {
		return s.oldEtcd()
	}
	if s.written == nil {
		if err := s.runKubeadm(ctx); err != nil {
			return Manifest{}, fmt.Errorf("kubeadm cannot write one: %w", err)
		}
	}
	return s.written[component], nil
}

// runKubeadm lets kubeadm write the manifests twice: the first ones show the manual edits of the current manifests, and
// the second ones contain them.
func (s *search) runKubeadm(ctx context.Context) error {
	var config map[string]any
	if err := yaml.Unmarshal([]byte(s.Config), &config); err != nil || len(config) == 0 {
		return errors.New("the snapshot has no readable kubeadm-config")
	}

	port, _ := strconv.Atoi(flag(s.node.Current[nodesetup.APIServerComponent], nodesetup.APIServerComponent, "secure-port"))
	machine := kubeadm.Machine{Name: s.name, Address: s.node.address(), Port: cmp.Or(port, 6443), Programs: s.node.Programs}
	if _, err := exec.LookPath(machine.Kubeadm()); err != nil {
		return errors.New("it is not on the PATH; confined helper pods cannot use it")
	}

	plain, err := machine.Manifests(ctx, config, kubeadm.NoProxies()...)
	if err != nil {
		return err
	}

	current := kubeadm.ManifestTexts{}
	for _, component := range nodesetup.ClientComponents() {
		current[component] = s.node.Current[component].Bytes()
	}
	edits := kubeadm.CarryEdits(config, current, plain, func(string) bool { return false })
	if external, _, _ := unstructured.NestedMap(config, "etcd", "external"); external != nil {
		unstructured.RemoveNestedField(config, "etcd", "local") // Carry has added it
	}

	edited, err := machine.Manifests(ctx, config, kubeadm.NoProxies()...)
	if err != nil {
		return err
	}

	written := map[string]Manifest{}
	for _, component := range nodesetup.ClientComponents() {
		m, err := staticpod.Parse(edited[component])
		if err != nil {
			return err
		}
		flags := slices.DeleteFunc(edits.Kept[component], func(edit string) bool { return !strings.HasPrefix(edit, "--") })
		written[component] = Manifest{Manifest: m, Source: "kubeadm, with the configuration in the snapshot", Lost: edits.Lost[component], Carried: flags}
	}

	s.written = written
	return nil
}

// oldEtcd returns the current manifest of etcd with the old image. kubeadm cannot choose that image: it takes its own
// version of etcd for all versions of Kubernetes.
func (s *search) oldEtcd() (Manifest, error) {
	current := s.node.Current[nodesetup.EtcdComponent]
	image := cmp.Or(s.image(s.name, nodesetup.EtcdComponent), s.pinnedEtcd())
	if image == "" {
		return Manifest{}, fmt.Errorf("the snapshot does not show its image of etcd %s", s.Etcd)
	}
	if notation.MinorVersion(versionOf(image)) == "3.4" && notation.MinorVersion(versionOf(Image(current, nodesetup.EtcdComponent))) != "3.4" {
		return Manifest{}, errors.New("the current manifest may have flags that etcd 3.4 does not know")
	}

	doc, err := staticpod.ParseDocument(current.Bytes())
	if err != nil {
		return Manifest{}, err
	}
	var field staticpod.Value
	for _, c := range doc.Root().Get("spec", "containers").Items() {
		if now, _ := c.Get("image").Text(); now == Image(current, nodesetup.EtcdComponent) {
			field = c.Get("image")
		}
	}

	text, err := doc.Replace(field, image)
	if err != nil {
		return Manifest{}, err
	}
	m, err := staticpod.Parse(text)
	return Manifest{Manifest: m, Source: "the current manifest"}, err
}

// pinnedEtcd returns the current image of etcd with the tag in kubeadm's configuration, or "" if there is none.
func (s *search) pinnedEtcd() string {
	doc, err := staticpod.ParseDocument([]byte(s.Config))
	if err != nil {
		return ""
	}
	tag, _ := doc.Root().Get("etcd", "local", "imageTag").Text()
	name, _, _ := strings.Cut(Image(s.node.Current[nodesetup.EtcdComponent], nodesetup.EtcdComponent), "@")
	if at := strings.LastIndex(name, ":"); at > strings.LastIndex(name, "/") {
		name = name[:at]
	}
	if image := name + ":" + tag; notation.MinorVersion(versionOf(image)) == s.Etcd {
		return image
	}
	return ""
}
