package nodefix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// candidate is a manifest that can replace a missing one.
type candidate struct {
	*staticpod.Manifest
	source    string // such as "from /root/etcd.yaml"
	confirmed bool   // it is a copy with the image and the flags of the mirror pod
}

// search looks for the manifest of a component.
type search struct {
	*guard
	files []staticpod.File // the copies, newest first
	known *trusted

	mirror   *kubeadm.Mirror // nil if unusable is set
	unusable error

	configured   *staticpod.Manifest // from kubeadm-config; nil if it is not needed, or if unconfigured is set
	unconfigured error

	reasons []string // why candidates were rejected
	refusal error    // the first reason of the guard, whose hint helps most
}

// flagInText matches a flag in a manifest that cannot be parsed, unless it is in a comment.
var flagInText = regexp.MustCompile(`#.*|--[a-z_-]+=[^\s"']*[^\s"',\]]`)

// newSearch collects the evidence about a component. path is the place of its manifest.
func (n *Node) newSearch(ctx context.Context, component, path string) *search {
	stored := n.Mirror(ctx, n.Host, component)
	s := &search{guard: n.newGuard(component, stored), files: n.copies(ctx, component)}
	s.known = n.trustedFor(component, n.StoredConfig(ctx, n.Host), s.files)
	s.mirror, s.unusable = s.known.checkedMirror(stored)

	if text, err := n.Host.ReadFile(path); err == nil && component == nodesetup.APIServerComponent {
		words := slices.DeleteFunc(flagInText.FindAllString(string(text), -1), func(word string) bool { return word[0] == '#' })
		s.written = append(s.written, witness{Safeguards: kubeadm.SafeguardsIn(words), name: path})
	}
	if len(s.files) > 0 {
		s.written = append(s.written, witnessOf(s.files[0].Path, component, s.files[0].Manifest))
	}

	isConfirmed := slices.ContainsFunc(s.files, func(f staticpod.File) bool { return matches(f.Manifest, component, s.mirror) })
	if component == nodesetup.EtcdComponent || isConfirmed { // kubeadm-config has no version of etcd
		return s
	}
	if s.configured, s.unconfigured = n.fromConfig(ctx, component); s.unconfigured == nil {
		s.written = append(s.written, witnessOf("kubeadm-config", component, s.configured))
	}
	return s
}

// find returns the first of these that fits the node, and that the guard admits:
//
//  1. A copy with the image and the flags of the mirror pod. It also has the volumes, probes and limits.
//  2. A new manifest with that image and these flags. Other copies are older than the mirror pod, or have never worked.
//  3. The copy that was moved or changed last.
//  4. Without a mirror pod, a new manifest from kubeadm-config.
func (s *search) find(ctx context.Context) (candidate, error) {
	var copies []candidate
	for _, c := range s.files {
		m, err := s.fit(ctx, c.Manifest, s.component, s.mirror)
		if m = s.admitted(ctx, c.Path, m, err); m == nil {
			continue
		}
		found := candidate{m, "from the copy " + c.Path, matches(c.Manifest, s.component, s.mirror)}
		if found.confirmed {
			return found, nil
		}
		copies = append(copies, found)
	}
	if len(s.files) == 0 {
		s.reasons = append(s.reasons, "the node has no copy that only root can write")
	}

	var m *staticpod.Manifest
	err := s.unusable
	if err == nil {
		m, err = s.fromMirror(ctx, s.known, s.mirror)
	}
	if m = s.admitted(ctx, "its mirror pod", m, err); m != nil {
		return candidate{Manifest: m, source: "with the image and the flags of its mirror pod"}, nil
	}
	if len(copies) > 0 {
		return copies[0], nil
	}

	if errors.Is(s.unusable, errNoMirror) && s.component != nodesetup.EtcdComponent {
		if m := s.admitted(ctx, "kubeadm-config", s.configured, s.unconfigured); m != nil {
			return candidate{Manifest: m, source: "from kubeadm-config, without later edits"}, nil
		}
	}

	err = refuse("no manifest of %s fits this node: %s", s.component, strings.Join(s.reasons[max(0, len(s.reasons)-maxReasons):], "; "))
	if hint.Of(s.refusal) != "" {
		err = hint.New(err, "%s", hint.AdviceOf(s.refusal))
	}
	return candidate{}, err
}

// maxReasons limits the copies that an error names. Each upgrade leaves one.
const maxReasons = 4

// admitted returns a manifest as it may be written. If err is set or the guard refuses, it records the reason and returns nil.
func (s *search) admitted(ctx context.Context, source string, m *staticpod.Manifest, err error) *staticpod.Manifest {
	if err == nil {
		if m, err = s.admit(ctx, m); err == nil {
			return m
		}
		s.refusal = cmp.Or(s.refusal, err)
	}
	s.reasons = append(s.reasons, fmt.Sprintf("%s: %v", source, err))
	return nil
}

func matches(m *staticpod.Manifest, component string, mirror *kubeadm.Mirror) bool {
	c, err := m.Program(component)
	return err == nil && mirror != nil && c.Image == mirror.Image && slices.Equal(c.Words(), mirror.Words)
}

// compare returns how a candidate differs from the evidence. A mirror pod can be edited through the API, so the other
// sources are compared, too, unless a copy confirms it.
func (s *search) compare(found candidate) *comparison {
	c := newComparison(found.Manifest, s.component)
	witnesses := s.working
	if !found.confirmed {
		witnesses = slices.Concat(s.working, s.written)
	}
	for _, w := range witnesses {
		c.addSafeguards(w)
	}
	for _, w := range witnesses {
		c.addSettings(w)
	}

	for _, last := range s.containersOf(s.component) {
		image := "image " + last.Image
		if last.Name == found.ContainerName(s.component) && notation.VersionOfImage(last.Image) != nil && !slices.Contains(c.settings, image) {
			c.add("a container on the node", "- "+image)
		}
	}
	return c
}
