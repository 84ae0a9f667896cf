package staticpod

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
)

// Folder is the kubelet's directory of manifests.
type Folder struct {
	Path  string
	Files []File // in the order in which the kubelet reads them
}

// File is an entry of the directory that the kubelet does not ignore.
type File struct {
	Name     string
	Path     string
	Mode     fs.FileMode // of the entry itself, not of the target of a link
	Changed  time.Time   // when the file, or the target of a link, was last written or moved
	Manifest *Manifest   // nil if Err is set
	Err      error       // why there is no manifest
}

// Read reads the directory of manifests. It only fails if the directory itself cannot be read. Errors of its files
// are in File.Err.
func Read(dir string) (*Folder, error) { return new(Cache).Read(dir) }

// Read is like the function Read, but only parses the files that are new to c, or have changed.
func (c *Cache) Read(dir string) (*Folder, error) {
	entries, err := os.ReadDir(dir) // sorted
	if err != nil {
		return nil, fmt.Errorf("read the directory of manifests: %w", err)
	}

	f := &Folder{Path: dir}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}

		file := File{Name: e.Name(), Path: filepath.Join(dir, e.Name()), Mode: e.Type()}
		if info, err := os.Stat(file.Path); err == nil {
			file.Changed = disk.Changed(info)
		}
		file.Manifest, _, file.Err = c.readFile(file.Path)
		f.Files = append(f.Files, file)
	}
	return f, nil
}

// readFile reads a manifest, and describes its file. Like the kubelet, it follows a link. It opens the file without
// blocking, because a named pipe would never answer.
func (c *Cache) readFile(name string) (*Manifest, fs.FileInfo, error) {
	file, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	defer file.Close()

	info, err := file.Stat()
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, nil, fmt.Errorf("%w: it is not a regular file", ErrManifest)
	}

	text, err := bounded.Read(file, bounded.Manifest)
	if errors.Is(err, bounded.ErrTooLarge) {
		return nil, nil, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	if err != nil {
		return nil, nil, err
	}
	m, err := c.parse(name, text)
	return m, info, err
}

// Component returns the manifest of a component of the control plane: etcd, kube-apiserver, kube-controller-manager
// or kube-scheduler. If a second etcd stores only events, it returns the other one.
func (f *Folder) Component(name string) (File, error) {
	var found []File
	for _, file := range f.Files {
		if file.Manifest != nil && file.Manifest.Pod.is(name) {
			found = append(found, file)
		}
	}
	if name == "etcd" {
		found = f.used(found)
	}

	switch len(found) {
	case 0:
		return File{}, f.explainMissing(name)
	case 1:
		return found[0], nil
	}
	return File{}, hint.New(fmt.Errorf("%w: %s and %s both run %s", ErrSeveral, found[0].Path, found[1].Path, name),
		"the kubelet runs every file there, regardless of its name: compare them, and move the wrong one out of %s", f.Path)
}

// explainMissing returns an error that says why there is no manifest of a component. It may be that the kubelet does
// not run the component because it cannot read the file.
func (f *Folder) explainMissing(name string) error {
	for _, file := range f.Files {
		if file.Err != nil && file.isNamed(name) {
			return hint.New(fmt.Errorf("%s: %w", file.Path, file.Err), "correct it: vi %s", hint.Path(file.Path))
		}
	}
	return hint.New(fmt.Errorf("%w: no file in %s runs %s", errMissing(name), f.Path, name), "check that this is the right host: etcd and the API servers can run on different ones")
}

// isNamed reports whether a file has the name that kubeadm gives to the manifest of a component.
func (f File) isNamed(component string) bool {
	return strings.TrimSuffix(f.Name, filepath.Ext(f.Name)) == component
}

// used returns the manifests whose etcd serves a port in the API server's --etcd-servers. If there is none, it
// returns those with kubeadm's label, or else those for which the ports of etcd or of the API server's URLs are
// unknown. It never returns an etcd that the API server uses only for some resources, such as events.
func (f *Folder) used(etcds []File) (best []File) {
	var servers, overrides []string
	if file, err := f.Component("kube-apiserver"); err == nil {
		urls, _ := file.Manifest.FlagValue("kube-apiserver", "etcd-servers") // "" if unknown
		servers = portsOf(urls)
		urls, _ = file.Manifest.FlagValue("kube-apiserver", "etcd-servers-overrides")
		overrides = portsOf(strings.NewReplacer("#", ",", ";", ",").Replace(urls)) // /events#https://10.0.0.1:2383;https://10.0.0.2:2383
	}

	highest := 1
	for _, etcd := range etcds {
		own := etcd.Manifest.clientPorts()
		rank := 0
		switch {
		case overlap(own, servers):
			rank = 3
		case overlap(own, overrides):
		case etcd.Manifest.Pod.Labels["component"] == "etcd":
			rank = 2
		case len(own) == 0 || len(servers) == 0:
			rank = 1
		}

		if rank > highest {
			best = nil
			highest = rank
		}
		if rank == highest {
			best = append(best, etcd)
		}
	}
	return named(best)
}

// named returns only the manifest with kubeadm's pod name if all other etcds can run at the same time, because they
// have other names and ports. Otherwise, it returns all manifests.
func named(etcds []File) []File {
	at := slices.IndexFunc(etcds, func(f File) bool { return f.Manifest.Pod.Name == "etcd" })
	if at < 0 {
		return etcds
	}
	own := etcds[at].Manifest.clientPorts()
	for i, other := range etcds {
		ports := other.Manifest.clientPorts()
		mayConflict := len(own) == 0 || len(ports) == 0 || overlap(own, ports)
		if i != at && (other.Manifest.Pod.Name == "etcd" || mayConflict) {
			return etcds
		}
	}
	return etcds[at : at+1]
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

// clientPorts returns the ports on which the pod's etcd serves clients, or none if they are unknown.
func (m *Manifest) clientPorts() []string {
	c, err := m.Etcd()
	if err != nil {
		return nil
	}
	flags, err := c.EtcdFlags()
	if err != nil {
		return nil
	}
	urls, _ := flags.Get("listen-client-urls") // "" if unknown
	return portsOf(urls.Value)
}

// portsOf returns the ports in a comma-separated list of URLs.
func portsOf(urls string) (ports []string) {
	for raw := range strings.SplitSeq(urls, ",") {
		if u, err := url.Parse(strings.TrimSpace(raw)); err == nil && u.Port() != "" {
			ports = append(ports, u.Port())
		}
	}
	return ports
}

// IsPod reports whether the file with a name contains a pod.
func (f *Folder) IsPod(name string) bool {
	return slices.ContainsFunc(f.Files, func(file File) bool { return file.Name == name && file.Manifest != nil })
}

// Has reports whether a pod in the container runtime belongs to a manifest. The kubelet names the pod after the
// manifest and the node. So etcd-events-cp1 belongs to the manifest of etcd-events, if there is one, and not to that
// of etcd.
func (f *Folder) Has(file File, pod string) bool {
	own := file.Manifest.Pod.Name + "-"
	return strings.HasPrefix(pod, own) && !slices.ContainsFunc(f.Files, func(other File) bool {
		return other.Manifest != nil && len(other.Manifest.Pod.Name) >= len(own) && strings.HasPrefix(pod, other.Manifest.Pod.Name+"-")
	})
}

// errMissing returns the error for a component that has no manifest.
func errMissing(component string) error {
	if component == "etcd" {
		return ErrNoEtcd
	}
	return fs.ErrNotExist
}

// is reports whether a pod is a component of the control plane, by its label or by its program.
func (p *Pod) is(component string) bool {
	if p.Namespace == "kube-system" && p.Labels["component"] == component {
		return true
	}
	for i := range p.Containers {
		if p.Containers[i].program() == component {
			return true
		}
	}
	return false
}

// Problem is the kind of problem with a file in the directory.
type Problem string

// The problems.
const (
	ProblemDirectory  Problem = "directory"  // a directory, which the kubelet ignores
	ProblemLink       Problem = "link"       // a symbolic link, which would be lost when a manifest is renamed to its name
	ProblemSpecial    Problem = "special"    // a pipe, a socket or a device
	ProblemUnreadable Problem = "unreadable" // an error of the file system
	ProblemMalformed  Problem = "malformed"  // not a pod
	ProblemDuplicate  Problem = "duplicate"  // the same pod as in another file: the kubelet runs the last one
	ProblemName       Problem = "name"       // only in files of earlier versions: an unusual name, which makes no difference to the kubelet

)

// Finding is a file that has to be corrected or moved.
type Finding struct {
	File    string
	Problem Problem
	Detail  string
	Idle    bool   // the kubelet would run the same pods without the file
	Other   string // for ProblemDuplicate: the other file with this pod
	NamedBy string // for ProblemDuplicate: the link or the program that needs the file; "" if none is known
}

// Findings returns the files in the directory that have to be corrected or moved before a run moves manifests.
func (f *Folder) Findings() []Finding {
	var findings []Finding
	first := map[string]File{} // by pod
	for _, file := range f.Files {
		add := func(p Problem, idle bool, format string, args ...any) {
			findings = append(findings, Finding{File: file.Name, Problem: p, Detail: fmt.Sprintf(format, args...), Idle: idle})
		}

		switch {
		case file.Mode.IsDir():
			add(ProblemDirectory, true, "the kubelet ignores directories")
			continue
		case file.Mode&fs.ModeSymlink != 0:
			add(ProblemLink, false, "it is a symbolic link")
		case !file.Mode.IsRegular():
			add(ProblemSpecial, true, "it is not a regular file")
			continue
		}
		if file.Manifest == nil {
			add(problemOf(file.Err), !file.MayBeManifest(), "%v", file.Err)
			continue
		}

		pod := file.Manifest.Pod.Namespace + "/" + file.Manifest.Pod.Name
		other, twice := first[pod]
		if !twice {
			first[pod] = file
			continue
		}

		finding := Finding{File: file.Name, Problem: ProblemDuplicate, Idle: bytes.Equal(other.Manifest.text, file.Manifest.text), Other: other.Name}
		if file.isNamed(file.Manifest.Pod.Name) { // kubeadm uses this name and would write the file again, so the other one has to go
			finding.File = other.Name
			finding.Other = file.Name
		}
		finding.Detail = fmt.Sprintf("it contains the pod %s, like %s", pod, finding.Other)
		if !finding.Idle {
			finding.Detail += fmt.Sprintf(", and they differ: the kubelet runs %s", file.Name)
		}
		findings = append(findings, finding)
	}
	return findings
}

// MayBeManifest reports whether an unreadable file has the extension of a manifest, so that it is probably a manifest
// with a mistake.
func (f File) MayBeManifest() bool {
	return slices.Contains([]string{".yaml", ".yml", ".json", ".manifest"}, strings.ToLower(filepath.Ext(f.Name)))
}

func problemOf(err error) Problem {
	if errors.Is(err, ErrManifest) {
		return ProblemMalformed
	}
	return ProblemUnreadable
}
