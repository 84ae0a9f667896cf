package object

import (
	"fmt"
	"slices"
	"strings"

	kubeschema "k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// choice is what an argument selects: a resource, one of its objects, or a plain key, which is a key of another program.
type choice struct {
	resource  kubeschema.GroupResource
	namespace string   // "": any
	names     []string // spellings of the name; empty: any

	plain bool              // it is a plain key, or a prefix of such keys
	below string            // the rest of that prefix after its first element
	key   string            // only for one plain key
	entry *kubeobject.Entry // the object or key; nil for a resource, or if it was not found
}

// isOne reports whether the choice is one object or key, rather than a resource.
func (c choice) isOne() bool { return len(c.names) > 0 || c.key != "" }

// is reports whether the choice includes an object.
func (c choice) is(p kubeobject.Path) bool {
	byName := len(c.names) == 0 || slices.Contains(c.names, p.Name)
	byNamespace := c.namespace == "" || p.Namespace == "" || c.namespace == p.Namespace
	byResource := c.key == "" && c.resource == p.Resource
	return byResource && strings.HasPrefix(p.Name, c.below) && byName && byNamespace
}

// chooses is like is, but a named namespace includes everything in it.
func (c choice) chooses(p kubeobject.Path) bool {
	return isNamespace(c.resource) && slices.Contains(c.names, p.Namespace) || c.is(p)
}

func isNamespace(r kubeschema.GroupResource) bool { return r.String() == "namespaces" }

// isPartOfNamespace reports whether an object is in a namespace, or is that namespace itself.
func isPartOfNamespace(p kubeobject.Path, namespace string) bool {
	if p.Namespace == namespace {
		return true
	}
	return isNamespace(p.Resource) && p.Name == namespace
}

// catalog resolves the arguments of all commands, so that a name has one meaning. An argument is RESOURCE, RESOURCE/NAME,
// RESOURCE/NAMESPACE/NAME, or a key in etcd.
type catalog struct {
	snapshot  string                                                // for hints
	namespace string                                                // value of -n
	indexes   []*kubeobject.Index                                   // the states that are searched; log has none
	prefix    func() (string, error)                                // returns the --etcd-prefix
	resources func(list string) ([]kubeschema.GroupResource, error) // resolves RESOURCE[,RESOURCE]
}

// catalog returns the catalog of a snapshot.
func (o *ObjectsOptions) catalog(ix *kubeobject.Index, names *kubeobject.Names) catalog {
	return catalog{
		snapshot: o.Snapshot, namespace: o.namespace(), indexes: []*kubeobject.Index{ix},
		prefix:    func() (string, error) { return ix.Prefix, nil },
		resources: func(list string) ([]kubeschema.GroupResource, error) { return o.resources(names, list) },
	}
}

// choices returns what an argument selects. It fails if a name fits several objects, but not if it fits none.
func (c catalog) choices(arg string) ([]choice, error) {
	all, err := c.meanings(arg)
	if err != nil {
		return nil, err
	}

	found := entriesOf(all)
	list, _, _ := strings.Cut(arg, "/")
	for _, e := range found {
		rivals := found
		if strings.Contains(list, ",") { // the name may exist once for each resource
			rivals = slices.DeleteFunc(slices.Clone(found), func(other kubeobject.Entry) bool { return other.Resource != e.Resource })
		}
		if len(rivals) > 1 {
			return nil, c.errAmbiguous(arg, rivals)
		}
	}
	return all, nil
}

// entriesOf returns the different objects and keys that were found for some choices.
func entriesOf(choices []choice) (found []kubeobject.Entry) {
	seen := map[string]bool{}
	for _, c := range choices {
		if c.entry != nil && !seen[c.entry.Key] {
			seen[c.entry.Key] = true
			found = append(found, *c.entry)
		}
	}
	return found
}

// meanings returns everything that an argument may select.
func (c catalog) meanings(arg string) ([]choice, error) {
	keys := c.keys(arg)
	if len(keys) > 0 && strings.HasPrefix(arg, `\x`) { // uniqueName has marked it as a key
		return keys, nil
	}

	if below, found := c.plainBelow(arg); found && len(keys) == 0 {
		return []choice{below}, nil
	}

	list, name, named := strings.Cut(arg, "/")
	if list == "" || !named {
		return c.resourcesOrKey(arg, keys)
	}

	resources, err := c.resources(list)
	if err == nil && name == "" {
		err = exitcode.Usage(output.WithHint(fmt.Errorf("NAME is missing in %q", arg), "add the NAME, or leave out the slash for all objects"))
	}
	if err != nil && len(keys) > 0 {
		return keys, nil
	}
	if err != nil {
		return nil, err
	}

	var objects []choice
	for _, r := range resources {
		objects = append(objects, c.objects(r, name)...)
	}
	if len(keys) > 0 && len(entriesOf(objects)) == 0 {
		return keys, nil
	}
	return append(objects, keys...), nil
}

// resourcesOrKey returns the meanings of an argument without a NAME. keys are the existing keys that it spells.
func (c catalog) resourcesOrKey(arg string, keys []choice) ([]choice, error) {
	resources, unknown := c.resources(arg)
	if unknown == nil {
		var all []choice
		for _, r := range resources {
			objects, plain := c.contents(r)
			if objects {
				keys = nil
			}
			all = append(all, choice{resource: r, namespace: c.namespace, plain: plain && !objects})
		}
		return append(keys, all...), nil
	}
	if len(keys) > 0 {
		return keys, nil
	}
	if !strings.HasPrefix(arg, "/") {
		return nil, unknown
	}

	prefix, err := c.prefix()
	if err != nil {
		return nil, err
	}

	var missing []choice
	for _, key := range spellings(arg) {
		missing = append(missing, choiceOfKey(key, kubeobject.NewLayout(prefix).Path(key)))
	}
	return missing, nil
}

// contents reports whether the states have objects of a resource, and whether they have plain keys that begin with its name.
func (c catalog) contents(r kubeschema.GroupResource) (objects, plain bool) {
	for _, ix := range c.indexes {
		for _, u := range ix.Usage {
			if u.Resource == r {
				objects = objects || !u.Foreign
				plain = plain || u.Foreign
			}
		}
	}
	return objects, plain
}

// keys returns the existing keys that an argument spells.
func (c catalog) keys(arg string) (found []choice) {
	for _, key := range spellings(arg) {
		for _, ix := range c.indexes {
			if e, exists := ix.Key(key); exists {
				one := choiceOfKey(key, e.Path)
				one.entry = &e
				found = append(found, one)
			}
		}
	}
	return found
}

func choiceOfKey(key string, p kubeobject.Path) choice {
	if p.Foreign {
		return choice{plain: true, key: key}
	}
	return choice{resource: p.Resource, namespace: p.Namespace, names: []string{p.Name}}
}

// objects returns a choice for each object that NAME or NAMESPACE/NAME fits, or else one choice without an entry.
func (c catalog) objects(r kubeschema.GroupResource, typed string) []choice {
	readings := []choice{{resource: r, namespace: c.namespace, names: spellings(typed)}}
	if namespace, name, _ := strings.Cut(typed, "/"); namespace != "" && name != "" {
		readings = slices.Insert(readings, 0, choice{resource: r, namespace: notation.Unescaped(namespace), names: spellings(name)})
	}

	var found []choice
	for _, reading := range readings {
		for _, e := range c.find(reading) {
			one := reading
			if e.Foreign {
				one = choiceOfKey(e.Key, e.Path)
			}
			one.entry = &e
			found = append(found, one)
		}
		if len(found) > 0 {
			return found
		}
	}
	return readings[:1]
}

// find returns the entries with the name of a choice.
func (c catalog) find(one choice) (found []kubeobject.Entry) {
	for _, ix := range c.indexes {
		for _, name := range one.names {
			found = append(found, ix.Find(one.resource, one.namespace, name)...)
		}
	}
	if one.namespace != c.namespace { // the namespace is from the argument, and plain keys have none
		found = slices.DeleteFunc(found, func(e kubeobject.Entry) bool { return e.Foreign })
	}
	return found
}

// checkNamespace returns an error if an argument names an object outside of the namespace of -n.
func (c catalog) checkNamespace(arg string, choices []choice) error {
	for _, one := range choices {
		if c.namespace != "" && one.namespace != "" && one.namespace != c.namespace {
			return exitcode.Usage(output.WithHint(fmt.Errorf("%s is not in the namespace %s", notation.EscapedName(arg), c.namespace), "omit -n"))
		}
	}
	return nil
}

// selected is like choices, but refuses an argument that contradicts -n.
func (c catalog) selected(arg string) ([]choice, error) {
	choices, err := c.choices(arg)
	if err != nil {
		return nil, err
	}
	return choices, c.checkNamespace(arg, choices)
}

// mostCandidates is the number of objects that the error for an ambiguous name lists.
const mostCandidates = 10

// errAmbiguous returns the error for an argument that fits several objects.
func (c catalog) errAmbiguous(arg string, found []kubeobject.Entry) error {
	var namespaces, names []string
	for _, e := range found[:min(len(found), mostCandidates)] {
		namespaces = append(namespaces, e.Namespace)
		names = append(names, output.Quote(c.uniqueName(e)))
	}
	more := ""
	if len(found) > mostCandidates {
		more = fmt.Sprintf(" and %d more", len(found)-mostCandidates)
	}

	err := fmt.Errorf("%s fits several keys%s", notation.EscapedName(arg), output.Prefixed(": these", more))
	if !slices.Contains(namespaces, "") && namespaces[0] != namespaces[1] {
		err = fmt.Errorf("%s %q is in several namespaces: %s%s", found[0].Resource, found[0].Name, strings.Join(namespaces, ", "), more)
	}
	return exitcode.Usage(output.WithHint(err, "write one of these names instead:\n%s", strings.Join(names, "\n")))
}

// uniqueName returns an argument that selects only this entry.
func (c catalog) uniqueName(e kubeobject.Entry) string {
	for _, name := range []string{nameOf(e), notation.EscapedName(e.Key)} {
		meanings, err := c.meanings(name)
		if found := entriesOf(meanings); err == nil && len(found) == 1 && found[0].Key == e.Key {
			return name
		}
	}
	return fmt.Sprintf(`\x%02x`, e.Key[0]) + notation.Escaped(strings.ReplaceAll(e.Key[1:], `\`, `\\`))
}

// qualifier returns a function for -o name, which returns the text before an object's name: "NAMESPACE/" if the name alone
// fits several objects of the first state, and otherwise "", as kubectl expects.
func (c catalog) qualifier() func(kubeobject.Path) string {
	counts := map[kubeschema.GroupResource]map[string]int{}
	return func(p kubeobject.Path) string {
		if c.namespace != "" || p.Namespace == "" {
			return ""
		}

		if counts[p.Resource] == nil {
			counts[p.Resource] = map[string]int{}
			for e := range c.indexes[0].Of(p.Resource) {
				counts[p.Resource][e.Name]++
			}
		}

		if counts[p.Resource][p.Name] > 1 {
			return p.Namespace + "/"
		}
		return ""
	}
}

// nameOf returns the name of an object, or a plain key.
func nameOf(e kubeobject.Entry) string {
	if e.Foreign {
		return notation.EscapedName(e.Key)
	}
	return pathWords(e.Path)
}

// errNotFound returns the error for an object or key that the first state lacks.
func (c catalog) errNotFound(missing choice) error {
	what := fmt.Sprintf("key %q", missing.key)
	list := hint.Plugin("ls", c.snapshot)
	if missing.key == "" {
		what = fmt.Sprintf("%s %q%s", missing.resource, missing.names[0], output.Prefixed(" in namespace ", missing.namespace))
		list = list.With(missing.resource.String())
	}
	return output.WithHint(fmt.Errorf("%w: %s, at revision %d", kubeobject.ErrNotFound, what, c.indexes[0].Revision), "list the existing ones: %s", list)
}
