package kubeadm

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// NamedFiles collects the paths of a node that flags, volumes and configuration files name, whether or not they exist. In
// doubt, a word counts as a path.
type NamedFiles struct {
	Unknown error // why other paths may be named, too; nil if the collection is complete

	node    Node
	kept    []string          // directories on this machine with copies of files, each below its whole path
	files   map[string]string // what names a path, by the result of key
	volumes map[string]string // the same for the paths of volumes
}

// NewNamedFiles returns an empty collection. kept contains the directories with files that actions have moved or replaced. A
// configuration is also read there, because the files that it names are needed as soon as it is back.
func NewNamedFiles(n Node, kept []string) *NamedFiles {
	return &NamedFiles{node: n, kept: kept, files: map[string]string{}, volumes: map[string]string{}}
}

// By returns the program or the configuration that names a path of the node, or "".
func (f *NamedFiles) By(name string) string { return f.files[f.key(name)] }

// MountedBy returns the pod that has the directory of a path as a volume, or "". Its program may read the file without a flag.
func (f *NamedFiles) MountedBy(name string) string { return f.volumes[f.key(path.Dir(name))] }

// key returns the same text for all paths of a directory entry. It does not follow the entry itself.
func (f *NamedFiles) key(name string) string {
	name = path.Clean(name)
	return path.Join(disk.Locate(f.node.Root, path.Dir(name)), path.Base(name))
}

// AddLink adds the target of a symbolic link of the node.
func (f *NamedFiles) AddLink(name string) {
	for _, form := range disk.LinkForms(f.node.Root, name) {
		if f.key(form) != f.key(name) {
			f.add(f.files, "the link "+name, form)
		}
	}
}

// add adds a path of the node, and the targets of its symbolic links.
func (f *NamedFiles) add(to map[string]string, by, name string) {
	for _, form := range disk.LinkForms(f.node.Root, name) {
		if key := f.key(form); to[key] == "" {
			to[key] = by
		}
	}
}

// AddPod adds the volumes of a pod, the paths in its flags and variables, and the paths in those files.
func (f *NamedFiles) AddPod(m *staticpod.Manifest) {
	for _, v := range m.Pod.Volumes {
		if v.HostPath != "" {
			f.add(f.files, m.Pod.Name, v.HostPath)
			f.add(f.volumes, m.Pod.Name, v.HostPath)
		}
	}

	for _, c := range slices.Concat(m.Pod.InitContainers, m.Pod.Containers) {
		w := f.walker(m.Pod.Name, func(name string) string {
			if host, err := m.HostPath(&c, name); err == nil {
				return host
			}
			return name
		})
		w.visitContainer(&c)
		w.visitAll(mountedBy(m, &c))
	}
}

// AddKubelet adds the kubelet's own files, and the paths in them and in its flags.
func (f *NamedFiles) AddKubelet() {
	config := f.node.kubeletConfig() // a file that cannot be parsed is searched for paths anyway
	c := staticpod.Container{WorkingDir: config.directory}
	for _, name := range slices.Sorted(maps.Keys(config.flags)) {
		c.Args = append(c.Args, "--"+name+"="+config.flags[name])
	}

	w := f.walker("the kubelet", path.Clean)
	w.visitContainer(&c)
	for _, name := range config.sources {
		w.visit(reference{path: name})
	}
}

// AddText adds the paths in a text, such as kubeadm's configuration.
func (f *NamedFiles) AddText(by string, text []byte) {
	f.walker(by, path.Clean).visitAll(namedIn("/", text))
}

// walker follows the references of one program.
type walker struct {
	*NamedFiles
	by     string
	onHost func(string) string // returns the path on the node for a path of the program
	seen   map[string]bool
}

func (f *NamedFiles) walker(by string, onHost func(string) string) walker {
	return walker{f, by, onHost, map[string]bool{}}
}

func (w walker) visitContainer(c *staticpod.Container) {
	w.visitAll(namedBy(c))

	values := words(c)
	for _, v := range c.Env {
		values = append(values, v.Value)
	}
	for _, value := range values { // namedBy leaves out the files that the program writes
		for _, match := range pathInValue.FindAllStringSubmatch(value, -1) {
			w.add(w.files, w.by, w.onHost(match[1]))
		}
	}
}

func (w walker) visitAll(references []reference) {
	for _, r := range references {
		w.visit(r)
	}
}

// visit adds a path of the program, and the paths in that file.
func (w walker) visit(r reference) {
	host := w.onHost(r.path)
	w.add(w.files, w.by, host)
	if w.seen[host] || transient.MatchString(host) {
		return
	}
	w.seen[host] = true

	if target, err := os.Readlink(w.node.Path(host)); err == nil { // a container follows the link through its own volumes
		if !path.IsAbs(target) {
			target = path.Join(path.Dir(r.path), target)
		}
		w.visit(reference{target, r.needed})
	}
	if r.needed {
		entries, _ := os.ReadDir(w.node.Resolve(host)) // none unless it is a directory
		for _, e := range entries {
			w.visit(reference{path.Join(r.path, e.Name()), e.IsDir()})
		}
	}

	w.visitFile(r, w.node.Resolve(host))
	for _, dir := range w.kept {
		w.visitFile(r, path.Join(dir, host))
	}
}

// visitFile adds the paths in a file on this machine, which the program has at the path of r.
func (w walker) visitFile(r reference, local string) {
	info, err := os.Stat(local)
	if err == nil && (!info.Mode().IsRegular() || info.Size() > maxSize) {
		return
	}

	text, err := bounded.ReadFile(local, bounded.File)
	if err != nil && r.needed && !errors.Is(err, fs.ErrNotExist) && w.Unknown == nil {
		w.Unknown = err
	}
	isText := !bytes.HasPrefix(text, []byte("-----BEGIN")) && !bytes.Contains(text, []byte{0})
	if isText {
		w.visitAll(namedIn(r.path, text))
	}
}
