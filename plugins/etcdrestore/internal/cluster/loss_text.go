package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// print adds the section about objects.
func (l *objectLoss) print(p *output.Page) {
	if l == nil {
		return
	}
	if l.With == "" {
		p.Section("Objects")
		p.Fact("Unknown:", "cannot compare the snapshot with the live objects: %s", l.Unknown)
		return
	}

	p.Section("Objects, compared with %s", l.With)
	p.Fact("Incomplete:", "%s", l.Unknown)
	p.Fact("Restored:", "%s", l.most(func(c kubediff.RestoreCounts) int { return c.Restore }))
	p.Fact("Removed:", "%s", l.most(func(c kubediff.RestoreCounts) int { return c.Remove }))
	p.Fact("", "%s", l.namespaces())
	p.Fact("", "%s", l.examples())
	p.Fact("Reverted:", "%s", l.most(func(c kubediff.RestoreCounts) int { return c.Change }))

	for _, w := range output.FirstMessages(l.Warnings) {
		p.Fact("Warning:", "%s", w)
	}
	p.Fact("Details:", "%s", l.more)
}

// namespaces returns the namespaces that would be removed, or "".
func (l *objectLoss) namespaces() string {
	switch {
	case l == nil || len(l.Namespaces) == 0:
		return ""
	case len(l.Namespaces) == 1:
		return "the whole namespace " + l.Namespaces[0]
	}
	return "the whole namespaces " + notation.Some(l.Namespaces, 10)
}

// removed returns the numbers of the objects that would be removed, and the names of the first ones, or "".
func (l *objectLoss) removed() string {
	return output.Joined(": ", l.counted(func(c kubediff.RestoreCounts) int { return c.Remove }), l.examples())
}

// maxNameWidth lets the name of an object fit into a line.
const maxNameWidth = 60

// examples names the first objects that would be removed, or returns "".
func (l *objectLoss) examples() string {
	if len(l.Removed) == 0 {
		return ""
	}

	var names []string
	for _, name := range l.Removed {
		names = append(names, output.Shorten(name, maxNameWidth))
	}

	others := -len(names)
	for _, c := range l.Resources {
		others += c.Remove
	}
	if others > 0 {
		names = append(names, fmt.Sprintf("%d more", others))
	}
	return notation.List(names)
}

// warnings returns the warnings that leave the user something to decide or to do.
func (l *objectLoss) warnings() []string { return l.Routine.Warnings(l.Warnings, false) }

// most is like counted, but returns "none" or "unknown" if there is nothing to count.
func (l *objectLoss) most(of func(kubediff.RestoreCounts) int) string {
	if l.Unknown != "" {
		return cmp.Or(l.counted(of), "unknown")
	}
	return cmp.Or(l.counted(of), "none")
}

// counted returns the resources with the highest counts, or "".
func (l *objectLoss) counted(of func(kubediff.RestoreCounts) int) string {
	const some = 5
	resources := slices.DeleteFunc(slices.Clone(l.Resources), func(c kubediff.RestoreCounts) bool { return of(c) == 0 })
	slices.SortStableFunc(resources, func(a, b kubediff.RestoreCounts) int { return cmp.Compare(of(b), of(a)) })

	var words []string
	for i, c := range resources {
		if i == some {
			words = append(words, "and objects of "+output.Count(len(resources)-some, "other kind"))
			break
		}
		words = append(words, countObjects(of(c), c.Resource))
	}

	if l.Unknown != "" {
		return output.Prefixed("at least ", strings.Join(words, ", "))
	}
	return strings.Join(words, ", ")
}

// countObjects formats a number of objects of a resource: "2 namespaces", "1 namespace". Only its CRD has the singular
// of a custom resource, so that keeps its plural: "1 object of topics.example.com".
func countObjects(n int, resource string) string {
	if n != 1 {
		return fmt.Sprintf("%d %s", n, resource)
	}
	plural, group, _ := strings.Cut(resource, ".")
	names := kubeobject.BuiltinNames()
	for _, ending := range []struct{ plural, singular string }{{"s", ""}, {"es", ""}, {"ies", "y"}} {
		stem, found := strings.CutSuffix(plural, ending.plural)
		singular := stem + ending.singular + output.Prefixed(".", group)
		if _, err := names.Resolve(singular); found && err == nil {
			return "1 " + singular
		}
	}
	return "1 object of " + resource
}
