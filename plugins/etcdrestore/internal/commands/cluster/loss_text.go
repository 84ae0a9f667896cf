package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/kube/keydiff"
	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/page"
)

// print adds the section about objects.
func (l *objectLoss) print(p *page.Page) {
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
	p.Fact("Restored:", "%s", l.most(func(c keydiff.Counts) int { return c.Restore }))
	p.Fact("Removed:", "%s", l.most(func(c keydiff.Counts) int { return c.Remove }))
	p.Fact("", "%s", l.namespaces())
	p.Fact("Reverted:", "%s", l.most(func(c keydiff.Counts) int { return c.Change }))
	for _, w := range page.First(l.Warnings) {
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
	return "the whole namespaces " + english.Some(l.Namespaces, 10)
}

// most is like counted, but returns "none" or "unknown" if there is nothing to count.
func (l *objectLoss) most(of func(keydiff.Counts) int) string {
	if l.Unknown != "" {
		return cmp.Or(l.counted(of), "unknown")
	}
	return cmp.Or(l.counted(of), "none")
}

// counted returns the resources with the highest counts, or "".
func (l *objectLoss) counted(of func(keydiff.Counts) int) string {
	const some = 5
	resources := slices.DeleteFunc(slices.Clone(l.Resources), func(c keydiff.Counts) bool { return of(c) == 0 })
	slices.SortStableFunc(resources, func(a, b keydiff.Counts) int { return cmp.Compare(of(b), of(a)) })
	var words []string
	for i, c := range resources {
		if i == some {
			words = append(words, "and objects of "+page.Count(len(resources)-some, "other kind"))
			break
		}
		words = append(words, countObjects(of(c), c.Resource))
	}
	if l.Unknown != "" {
		return page.Prefixed("at least ", strings.Join(words, ", "))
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
		singular := stem + ending.singular + page.Prefixed(".", group)
		if _, err := names.Resolve(singular); found && err == nil {
			return "1 " + singular
		}
	}
	return "1 object of " + resource
}
