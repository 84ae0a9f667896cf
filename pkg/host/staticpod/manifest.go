package staticpod

import (
	"bytes"
	"fmt"
	"strings"
)

// Manifest is a pod, and the text from which it was read.
type Manifest struct {
	Pod  Pod
	text []byte
	doc  *Document
}

// Pod contains the fields of a pod that this package uses.
type Pod struct {
	Name           string
	Namespace      string
	Labels         map[string]string
	Annotations    map[string]string
	InitContainers []Container
	Containers     []Container
	Volumes        []Volume
}

// Container is a container of a pod.
type Container struct {
	Name       string
	Image      string
	Command    []string
	Args       []string
	WorkingDir string
	Env        []EnvVar
	EnvFrom    bool // more variables are set from objects that are not in the manifest
	Mounts     []Mount
}

// EnvVar is a variable in the environment of a container.
type EnvVar struct {
	Name    string
	Value   string
	Derived bool // the kubelet determines the value
}

// Mount is a volume in the file system of a container.
type Mount struct {
	Volume      string
	Path        string
	SubPath     string // directory or file in the volume that is mounted; "" is the whole volume
	SubPathExpr string // the same, with variables
}

// Volume is a volume that containers can mount.
type Volume struct {
	Name     string
	HostPath string // directory of the node; "" for other kinds of volumes
	Type     string // of the hostPath
}

// Parse reads a manifest in YAML or JSON.
func Parse(text []byte) (*Manifest, error) {
	doc, err := ParseDocument(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	return manifestOf(doc)
}

// manifestOf returns the pod in a document.
func manifestOf(doc *Document) (*Manifest, error) {
	r := reader{}
	pod := r.pod(doc.Root())
	if r.err != nil {
		return nil, fmt.Errorf("%w: %w", ErrManifest, r.err)
	}
	return &Manifest{Pod: pod, text: doc.text, doc: doc}, nil
}

// Bytes returns the text of the manifest.
func (m *Manifest) Bytes() []byte { return bytes.Clone(m.text) }

// reader converts YAML values to Go's types. It stores the first error, so that callers check for errors once.
type reader struct{ err error }

func (r *reader) fail(v Value, format string, args ...any) {
	if r.err != nil {
		return
	}
	r.err = fmt.Errorf(format, args...)
	if line := v.Line(); line > 0 {
		r.err = fmt.Errorf("line %d: %w", line, r.err)
	}
}

func (r *reader) pod(root Value) Pod {
	version := r.text(ofAnyCase(root, "apiVersion"))
	kind := r.text(ofAnyCase(root, "kind"))
	if version != "v1" || kind != "Pod" {
		r.fail(root, "it is %q of %q, not a Pod of v1", kind, version)
	}

	meta := root.Get("metadata")
	spec := root.Get("spec")
	p := Pod{
		Name:           r.text(meta.Get("name")),
		Namespace:      r.text(meta.Get("namespace")),
		Labels:         r.strings(meta.Get("labels")),
		Annotations:    r.strings(meta.Get("annotations")),
		InitContainers: list(r, spec.Get("initContainers"), r.container),
		Containers:     list(r, spec.Get("containers"), r.container),
		Volumes:        list(r, spec.Get("volumes"), r.volume),
	}
	if p.Name == "" {
		r.fail(root, "the pod has no name")
	}
	if p.Namespace == "" {
		p.Namespace = "default"
	}

	names := map[string]bool{}
	for _, v := range p.Volumes {
		if names[v.Name] {
			r.fail(spec.Get("volumes"), "two volumes have the name %q", v.Name)
		}
		names[v.Name] = true
	}
	return p
}

// ofAnyCase returns the value of a key regardless of upper and lower case. The kubelet reads only apiVersion and
// kind in this way.
func ofAnyCase(root Value, name string) Value {
	if v := root.Get(name); v.Exists() {
		return v
	}
	for _, key := range root.Keys() {
		if strings.EqualFold(key, name) {
			return root.Get(key)
		}
	}
	return Value{}
}

func (r *reader) container(v Value) Container {
	return Container{
		Name:       r.text(v.Get("name")),
		Image:      r.text(v.Get("image")),
		Command:    list(r, v.Get("command"), r.text),
		Args:       list(r, v.Get("args"), r.text),
		WorkingDir: r.text(v.Get("workingDir")),
		Env:        list(r, v.Get("env"), r.env),
		EnvFrom:    len(v.Get("envFrom").Items()) > 0,
		Mounts:     list(r, v.Get("volumeMounts"), r.mount),
	}
}

func (r *reader) env(v Value) EnvVar {
	return EnvVar{Name: r.text(v.Get("name")), Value: r.text(v.Get("value")), Derived: !v.Get("valueFrom").IsNull()}
}

func (r *reader) mount(v Value) Mount {
	return Mount{
		Volume:      r.text(v.Get("name")),
		Path:        r.text(v.Get("mountPath")),
		SubPath:     r.text(v.Get("subPath")),
		SubPathExpr: r.text(v.Get("subPathExpr")),
	}
}

func (r *reader) volume(v Value) Volume {
	host := v.Get("hostPath")
	return Volume{Name: r.text(v.Get("name")), HostPath: r.text(host.Get("path")), Type: r.text(host.Get("type"))}
}

// text returns a string, "" if the value is missing or null.
func (r *reader) text(v Value) string {
	s, ok := v.Text()
	if !ok && !v.IsNull() {
		r.fail(v, "Kubernetes does not read this as a string: put it in quotes")
	}
	if !ok {
		return ""
	}
	return s
}

func (r *reader) strings(v Value) map[string]string {
	if !v.IsNull() && !v.IsMapping() {
		r.fail(v, "it is not a mapping")
	}
	m := map[string]string{}
	for _, key := range v.Keys() {
		m[key] = r.text(v.Get(key))
	}
	return m
}

func list[T any](r *reader, v Value, item func(Value) T) []T {
	if !v.IsNull() && !v.IsSequence() {
		r.fail(v, "it is not a list")
	}
	var items []T
	for _, i := range v.Items() {
		items = append(items, item(i))
	}
	return items
}
