package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// KeptPrefix and an ID form the name of a directory next to the runs. An action of recover keeps the files there that it replaces
// or moves, each below its whole path.
const KeptPrefix = "kept-"

// KeptConfigMaps is the subdirectory of such a directory for the old values of ConfigMaps.
const KeptConfigMaps = "configmaps"

// NamedFiles returns the paths that the node's static pods, its units for the control plane, its kubelet and kubeadm-config name.
// No such file is stray, and its last copy is not old data.
func (f *Facts) NamedFiles(ctx context.Context, host kubeadm.Node) *kubeadm.NamedFiles {
	kept, _ := filepath.Glob(filepath.Join(f.Runs.Path, KeptPrefix+"*")) // Glob only fails for an invalid pattern
	named := kubeadm.NewNamedFiles(host, kept)
	named.Unknown = f.absentManifest()

	if f.Etcd.Runner().BySystemd() && f.Etcd.Err == nil {
		named.AddPod(f.Etcd.File.Manifest)
	}
	if f.Events != nil && f.Events.Unit != "" {
		named.AddPod(f.Events.File.Manifest)
	}
	if f.Manifests.Folder != nil {
		for _, file := range f.Manifests.Folder.Files {
			f.addNamedBy(named, host, file)
		}
	}
	named.AddKubelet()
	named.AddText("kubeadm-config", f.StoredConfig(ctx, host))
	return named
}

// addNamedBy adds the paths that an entry of the manifest directory names.
func (f *Facts) addNamedBy(named *kubeadm.NamedFiles, host kubeadm.Node, file staticpod.File) {
	if file.Mode.Type() == fs.ModeSymlink {
		named.AddLink(path.Join(f.Setup.Manifests, file.Name))
	}

	switch {
	case file.Manifest == nil && file.MayBeManifest():
		text, _ := host.ReadFile(file.Path) // its finding reports the error
		named.AddText(file.Name, text)
	case file.Manifest != nil && file.Manifest.Pod.Labels["app.kubernetes.io/name"] != "etcd-restore":
		named.AddPod(file.Manifest)
	}
}

// absentManifest returns an error if the flags of one of the node's components are not known, because it has no usable manifest.
func (f *Facts) absentManifest() error {
	role := f.Role()
	hasClient := slices.ContainsFunc(nodesetup.ClientComponents(), func(name string) bool {
		_, _, err := f.Component(name)
		return err == nil
	})
	for _, name := range nodesetup.Components() {
		belongs := role.APIServer || hasClient
		if name == nodesetup.EtcdComponent {
			belongs = role.Etcd
		}
		if _, _, err := f.Component(name); belongs && err != nil && !errors.Is(err, staticpod.ErrSeveral) {
			return fmt.Errorf("%s has no usable manifest", name)
		}
	}
	return nil
}

// spareNamed corrects the findings about files in the manifest directory that a program needs, or may need. The kubelet ignores a
// file that is not a pod, so such a file is no finding.
func (l *inspector) spareNamed(ctx context.Context) {
	f := l.facts
	if len(f.Manifests.Findings) == 0 {
		return
	}

	named := f.NamedFiles(ctx, l.node)
	var findings []staticpod.Finding
	for _, finding := range f.Manifests.Findings {
		name := path.Join(f.Setup.Manifests, finding.File)
		by := named.By(name)
		isComponent := slices.ContainsFunc(nodesetup.Components(), func(c string) bool { return finding.File == c+".yaml" })

		switch {
		case finding.Problem == staticpod.ProblemDuplicate && by != "":
			finding.NamedBy = by
			finding.Idle = false
		case isComponent, f.Manifests.Folder.IsPod(finding.File):
		case by != "":
			continue
		case finding.Problem == staticpod.ProblemMalformed && finding.Idle && (named.Unknown != nil || named.MountedBy(name) != ""):
			continue
		}
		findings = append(findings, finding)
	}
	f.Manifests.Findings = findings
}
