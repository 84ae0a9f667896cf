package staticpod

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Edit is a new hostPath for a volume.
type Edit struct {
	Volume string `json:"volume"`
	From   string `json:"from"` // present hostPath.path; Apply compares it exactly
	To     string `json:"to"`
}

// Edits returns the changes after which etcd finds its data in the node's directory data, and its WAL in wal. If
// the WAL is in the same volume as the data, it keeps its position relative to the data: wal may be "" then.
//
// It returns ErrShared if more than etcd's data would change, and ErrBelow if the mounts do not allow these
// directories. Then the directories themselves can still be exchanged.
func (m *Manifest) Edits(s Storage, data, wal string) ([]Edit, error) {
	edit, err := m.edit(s.Data, data)
	if err != nil {
		return nil, err
	}

	edits := []Edit{edit}
	switch {
	case s.WAL == nil && wal != "":
		return nil, fmt.Errorf("%w: the WAL is in the data directory, so it cannot move to %s", ErrBelow, wal)
	case s.WAL == nil:
		return edits, nil
	case s.WAL.Volume == s.Data.Volume:
		if moved := path.Join(edit.To, s.WAL.Below); wal != "" && wal != moved {
			return nil, hint.New(fmt.Errorf("%w: data and WAL are in volume %q, so with the data in %s the WAL is in %s", ErrBelow, s.WAL.Volume, data, moved), "restore the WAL to %s", moved)
		}
		return edits, nil
	}

	if edit, err = m.edit(*s.WAL, wal); err != nil {
		return nil, err
	}
	return append(edits, edit), nil
}

const exchange = "or exchange the old and the new directory and leave the manifest unchanged"

func (m *Manifest) edit(l Location, dir string) (Edit, error) {
	switch {
	case !path.IsAbs(dir) || path.Clean(dir) != dir || dir == "/":
		return Edit{}, fmt.Errorf("%w: %q is not an absolute path to a directory", ErrNotOnHost, dir)
	case len(l.Others) > 0:
		return Edit{}, hint.New(fmt.Errorf("%w: %q, which contains %s, is also used by %s", ErrShared, l.Volume, l.Path, strings.Join(l.Others, ", ")),
			"give etcd's data its own volume, %s", exchange)
	}

	to := dir
	if l.Below != "" {
		var inside bool
		if to, inside = strings.CutSuffix(dir, "/"+l.Below); !inside || to == "" {
			return Edit{}, hint.New(fmt.Errorf("%w: %s is %s in volume %q, so %s cannot replace it", ErrBelow, l.Path, l.Below, l.Volume, dir),
				"choose a directory that ends in /%s, %s", l.Below, exchange)
		}
	}
	return Edit{Volume: l.Volume, From: m.hostPath(l.Volume), To: to}, nil
}

func (m *Manifest) hostPath(volume string) string {
	for _, v := range m.Pod.Volumes {
		if v.Name == volume {
			return v.HostPath
		}
	}
	return ""
}

// Apply returns the manifest with the new hostPaths. No other byte changes.
func (m *Manifest) Apply(edits ...Edit) (*Manifest, error) {
	for _, e := range edits {
		v, found := m.volume(e.Volume)
		if old, _ := v.Get("hostPath", "path").Text(); !found || old != e.From {
			return nil, fmt.Errorf("%w: the hostPath of volume %q is %q and not %q", ErrChanged, e.Volume, old, e.From)
		}

		text, err := m.doc.Replace(v.Get("hostPath", "path"), e.To)
		if err != nil {
			return nil, fmt.Errorf("change the hostPath of volume %q: %w", e.Volume, err)
		}
		if m, err = Parse(text); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *Manifest) volume(name string) (Value, bool) {
	for _, v := range m.doc.Root().Get("spec", "volumes").Items() {
		if n, _ := v.Get("name").Text(); n == name {
			return v, true
		}
	}
	return Value{}, false
}

// ErrFlag is returned if the manifest's flags are written in a way in which SetEtcdFlag cannot change them.
var ErrFlag = errors.New("flag cannot be set in the manifest")

// SetEtcdFlag returns the manifest with another value of a flag of etcd, and without any other change. If the
// manifest does not have the flag, it gets a line of its own after the line of the flag after, in the same style.
func (m *Manifest) SetEtcdFlag(name, value, after string) (*Manifest, error) {
	c, err := m.Etcd()
	if err != nil {
		return nil, err
	}

	word := "--" + name + "=" + value
	var edited *Manifest
	if item, ok := m.flagItem(c, name); ok {
		text, err := m.doc.Replace(item, word)
		if err != nil {
			return nil, fmt.Errorf("set --%s: %w", name, err)
		}
		edited, err = Parse(text)
		if err != nil {
			return nil, err
		}
	} else if edited, err = m.insertFlag(c, word, after); err != nil {
		return nil, err
	}

	if now, err := edited.FlagValue("etcd", name); err != nil || now != value {
		return nil, flagError(word, "the manifest sets it in another way, too")
	}
	if _, set := c.environment()[variableOf(name)]; set { // etcd does not start with both
		return nil, flagError(word, "the manifest sets "+variableOf(name)+", too")
	}
	return edited, nil
}

func flagError(word, why string) error {
	return hint.New(fmt.Errorf("%w: %s: %s", ErrFlag, word, why), "write the flags of etcd as a list, one --flag=value a line")
}

// flagItem finds the last word --name=… of a container's command or arguments: it is the one that counts.
func (m *Manifest) flagItem(c *Container, name string) (found Value, ok bool) {
	for _, v := range m.doc.Root().Get("spec", "containers").Items() {
		if text, _ := v.Get("name").Text(); text != c.Name {
			continue
		}
		for _, key := range []string{"command", "args"} {
			for _, item := range v.Get(key).Items() {
				if text, _ := item.Text(); strings.HasPrefix(text, "--"+name+"=") {
					found = item
					ok = true
				}
			}
		}
	}
	return found, ok
}

// insertFlag copies the line of another flag, with the new flag in it. It checks that the result is the same pod
// with one more argument.
func (m *Manifest) insertFlag(c *Container, word, after string) (*Manifest, error) {
	item, ok := m.flagItem(c, after)
	if !ok {
		return nil, flagError(word, "there is no --"+after+"= after which it could be added")
	}

	old, _ := item.Text()
	lines := bytes.SplitAfter(m.text, []byte("\n"))
	if item.Line() == 0 || item.Line() > len(lines) {
		return nil, flagError(word, "the line of --"+after+" was not found")
	}
	line := lines[item.Line()-1]
	if bytes.Count(line, []byte(old)) != 1 || !bytes.HasPrefix(bytes.TrimLeft(line, " "), []byte("- ")) {
		return nil, flagError(word, "the line of --"+after+" contains more than this flag")
	}
	if !bytes.HasSuffix(line, []byte("\n")) {
		return nil, flagError(word, "the last line does not end with a line break")
	}

	at := bytes.Index(line, []byte(old))
	added := slices.Concat(line[:at], []byte(word), line[at+len(old):])
	if comment := bytes.Index(added, []byte(" #")); comment >= 0 {
		added = append(bytes.TrimRight(added[:comment], " "), '\n')
	}

	text := bytes.Join(slices.Insert(slices.Clone(lines), item.Line(), added), nil)
	edited, err := Parse(text)
	if err != nil {
		return nil, flagError(word, err.Error())
	}

	want := m.Pod.withWord(c.Name, old, word)
	if !reflect.DeepEqual(edited.Pod, want) {
		return nil, flagError(word, "the edit would change more than this flag")
	}
	return edited, nil
}

// withWord returns the pod with another argument after an existing one.
func (p Pod) withWord(container, after, word string) Pod {
	p.Containers = slices.Clone(p.Containers)
	for i := range p.Containers {
		c := &p.Containers[i]
		if c.Name != container {
			continue
		}
		for _, words := range []*[]string{&c.Command, &c.Args} {
			if at := slices.Index(*words, after); at >= 0 {
				*words = slices.Insert(slices.Clone(*words), at+1, word)
				return p
			}
		}
	}
	return p
}
