package noderebuild

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// missingError lists files that the control plane reads, and that are not in the backup of a machine.
type missingError struct {
	machine string
	files   []string
}

func (e missingError) Error() string {
	return fmt.Sprintf("the stored files of %s lack %s, which its static pods read", e.machine, notation.List(e.files))
}

func (missingError) Is(target error) bool { return target == ErrMachine || target == fs.ErrNotExist }

// configuredPods returns pods with the flags and the volumes that a ClusterConfiguration adds to kubeadm's own. It
// leaves out the flags that the manifests in replaced set.
func (p *Plan) configuredPods(cluster map[string]any, replaced kubeadm.ManifestTexts) (pods []*staticpod.Manifest) {
	for _, c := range []struct{ name, section, certs string }{
		{nodesetup.APIServerComponent, "apiServer", p.pki("")},
		{nodesetup.ControllerManagerComponent, "controllerManager", p.pki("")},
		{nodesetup.SchedulerComponent, "scheduler", ""},
		{nodesetup.EtcdComponent, "etcd.local", p.pki("etcd")},
	} {
		found, _, _ := unstructured.NestedFieldNoCopy(cluster, strings.Split(c.section, ".")...)
		section, _ := found.(map[string]any)

		m := new(staticpod.Manifest)
		container := staticpod.Container{Name: c.name}
		for _, flag := range pairs(section["extraArgs"], "name", "value") {
			if replaced.Flag(c.name, flag[0]) == "" {
				container.Args = append(container.Args, "--"+flag[0]+"="+flag[1])
			}
		}

		for _, v := range append(pairs(section["extraVolumes"], "mountPath", "hostPath"), [2]string{c.certs, c.certs}) {
			container.Mounts = append(container.Mounts, staticpod.Mount{Volume: v[0], Path: v[0]})
			// With this type, only a flag makes a file needed. missingVolumes checks the volumes themselves.
			m.Pod.Volumes = append(m.Pod.Volumes, staticpod.Volume{Name: v[0], HostPath: v[1], Type: "FileOrCreate"})
		}

		m.Pod.Containers = []staticpod.Container{container}
		pods = append(pods, m)
	}
	return pods
}

// pairs returns two fields of each item in a list. For a map, as extraArgs is up to v1beta3, it returns the entries.
func pairs(list any, first, second string) (all [][2]string) {
	entries, _ := list.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		all = append(all, [2]string{key, fmt.Sprint(entries[key])})
	}
	items, _ := list.([]any)
	for _, item := range items {
		fields, _ := item.(map[string]any)
		all = append(all, [2]string{fmt.Sprint(fields[first]), fmt.Sprint(fields[second])})
	}
	return all
}

// missingFor returns the volumes and the files of pods that are neither on the machine nor in the plan.
func (p *Plan) missingFor(host kubeadm.Node, pods []*staticpod.Manifest) ([]string, error) {
	volumes, err := p.missingVolumes(host)
	if err != nil {
		return nil, err
	}
	files, err := kubeadm.MissingFiles(pods, p.places(), func(name string) string {
		for _, f := range p.Files {
			if notation.Inside(f.Path, name) { // name can be a directory
				return strings.TrimSuffix(f.From, filepath.FromSlash(strings.TrimPrefix(f.Path, name)))
			}
		}
		return host.Path(name)
	})
	return slices.Compact(slices.Sorted(slices.Values(append(volumes, files...)))), err
}

// storedPods returns the static pods in the backup of the plan's member.
func (p *Plan) storedPods() (pods []*staticpod.Manifest, err error) {
	root, err := rootIn(p.PKI, p.Member)
	if err != nil {
		return nil, err
	}
	if root == "" {
		return nil, nil
	}
	kubelet, err := storedKubelet(root)
	if err != nil {
		return nil, err
	}

	for _, dir := range []string{kubeadm.OldManifests, cmp.Or(kubelet.Manifests, nodesetup.DefaultManifests)} {
		if !noderun.IsThere(inCopy(root, dir)) {
			continue
		}
		folder, err := staticpod.Read(inCopy(root, dir))
		if err != nil {
			return nil, err
		}

		for _, f := range folder.Files {
			if f.Manifest == nil {
				return nil, fmt.Errorf("read the stored manifest %s: %w", f.Name, f.Err)
			}
			pods = append(pods, f.Manifest)
		}
	}
	return pods, nil
}

// checkEtcdMounts returns an error if etcd reads a file from a volume that kubeadm's configuration cannot have. text is
// etcd's old manifest, or nil.
func (p *Plan) checkEtcdMounts(text []byte) error {
	if text == nil {
		return nil
	}

	m, err := staticpod.Parse(text)
	if err != nil {
		return err
	}
	c, err := m.Etcd()
	if err != nil {
		return err
	}

	etcdCerts := p.pki("etcd") // the only directory that kubeadm mounts into etcd's pod, besides the data
	for _, name := range kubeadm.ContainerInputs(c) {
		inCerts := slices.ContainsFunc(c.Mounts, func(m staticpod.Mount) bool {
			return (m.Volume == "etcd-certs" || m.Path == etcdCerts) && strings.HasPrefix(name, m.Path+"/")
		})
		if _, err := m.HostPath(c, name); err == nil && !inCerts {
			return hint.New(fmt.Errorf("%w: etcd reads %s, and kubeadm cannot mount that file", ErrMachine, name),
				"move the file to %s on the nodes, change etcd's manifest, and run archive keep-pki again", etcdCerts)
		}
	}
	return nil
}
