package kubeobject

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	etcdschema "github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Path contains the parts of an object's key.
type Path struct {
	Resource  schema.GroupResource
	Namespace string // "" if the resource has no namespaces
	Name      string
	Foreign   bool // the key is outside of the prefix, or not in the form of an API server's keys
}

// Unserved reports whether API servers store this resource only for internal use, and do not serve it.
func Unserved(r schema.GroupResource) bool {
	return r.Group == "" && slices.Contains([]string{"masterleases", "peerserverleases", "ranges"}, r.Resource)
}

// Layout describes how the API servers of a cluster name their keys.
type Layout struct {
	prefix string            // ends with a slash
	groups map[string]string // API groups of the built-in resources, by the resource's name in a key
}

// NewLayout returns the layout for prefix, the API server's --etcd-prefix.
func NewLayout(prefix string) *Layout {
	return &Layout{prefix: "/" + strings.Trim(prefix, "/") + "/", groups: builtinGroups()}
}

// Prefix returns the --etcd-prefix, without a slash at the end.
func (l *Layout) Prefix() string { return strings.TrimSuffix(l.prefix, "/") }

// Path returns the parts of a key.
func (l *Layout) Path(key string) Path {
	dir, below := l.split(key)
	resource, foreign := l.resource(dir)
	return below.path(resource, foreign)
}

// rest is the part of a key after its dir: NAME or NAMESPACE/NAME.
type rest string

// path returns the Path of a key whose resource is known.
func (r rest) path(resource schema.GroupResource, foreign bool) Path {
	p := Path{Resource: resource, Name: string(r), Foreign: foreign}
	if !foreign {
		if namespace, name, found := strings.Cut(string(r), "/"); found {
			p.Namespace = namespace
			p.Name = name
		}
	}
	return p
}

// split splits a key after the part that identifies its resource. This part, dir, ends with a slash and is
// the same for all keys of a resource. For a foreign key, dir is the first element.
func (l *Layout) split(key string) (dir string, below rest) {
	below = rest(key)
	if at := l.dirLen(key); at > 0 {
		return key[:at], below[at:]
	}
	if slash := strings.IndexByte(strings.TrimPrefix(key, "/"), '/'); slash >= 0 {
		slash += len(key) - len(strings.TrimPrefix(key, "/"))
		return key[:slash+1], below[slash+1:]
	}
	return "", below
}

// dirLen returns the length of a key's dir, or 0 if the key is foreign.
func (l *Layout) dirLen(key string) int {
	if !strings.HasPrefix(key, l.prefix) {
		return 0
	}

	at := len(l.prefix)
	first := strings.IndexByte(key[at:], '/')
	if first <= 0 {
		return 0
	}
	name := key[at : at+first]
	at += first + 1

	if name == "services" || strings.Contains(name, ".") {
		if name != "services" && strings.HasPrefix(key[at:], key[len(l.prefix):at]) {
			at += first + 1 // the prefix of an aggregated API server usually ends with its group
		}
		second := strings.IndexByte(key[at:], '/')
		if second <= 0 {
			return 0
		}
		at += second + 1
	}

	if !named(key[at:]) {
		return 0
	}
	return at
}

// named reports whether s is NAME or NAMESPACE/NAME.
func named(s string) bool {
	namespace, name, found := strings.Cut(s, "/")
	validName := name != "" && !strings.HasSuffix(name, "/")
	return namespace != "" && (!found || validName)
}

// resource returns the resource of the keys with this dir.
func (l *Layout) resource(dir string) (_ schema.GroupResource, foreign bool) {
	if l.dirLen(dir+"x") != len(dir) || dir == "" {
		return schema.GroupResource{Resource: strings.TrimSuffix(dir, "/")}, true
	}
	name := strings.TrimSuffix(strings.TrimPrefix(dir, l.prefix), "/")
	if builtin, ok := specialDirs()[name]; ok {
		return builtin, false
	}
	if group, resource, found := strings.Cut(name, "/"); found {
		return schema.GroupResource{Group: group, Resource: strings.TrimPrefix(resource, group+"/")}, false
	}
	return schema.GroupResource{Group: l.groups[name], Resource: name}, false
}

// specialDirs returns the resources that are not stored under their own names
// (k8s.io/kubernetes/pkg/kubeapiserver, SpecialDefaultResourcePrefixes).
func specialDirs() map[string]schema.GroupResource {
	return map[string]schema.GroupResource{
		"controllers":        {Resource: "replicationcontrollers"},
		"minions":            {Resource: "nodes"},
		"services/endpoints": {Resource: "endpoints"},
		"services/specs":     {Resource: "services"},
		"ingress":            {Group: "networking.k8s.io", Resource: "ingresses"},
		"podsecuritypolicy":  {Group: "policy", Resource: "podsecuritypolicies"},
	}
}

// DefaultPrefix is the default of the API server's --etcd-prefix.
const DefaultPrefix = "/registry"

// systemKey is the end of a key that every cluster has.
const systemKey = "/namespaces/kube-system"

// otherCluster returns the prefix of another cluster, if the key stores its namespace kube-system.
func (l *Layout) otherCluster(key string, value []byte) (prefix string, is bool) {
	prefix, is = strings.CutSuffix(key, systemKey)
	if !is || prefix == l.Prefix() {
		return "", false
	}
	m, err := Decoder{}.Metadata(key, value)
	if errors.Is(err, ErrEncrypted) { // below the own prefix, it is an object in a namespace called "namespaces"
		return prefix, !strings.HasPrefix(key, l.prefix)
	}
	return prefix, err == nil && m.APIVersion == "v1" && m.Kind == "Namespace"
}

// FindPrefix determines the --etcd-prefix of the API servers that write to a keyspace. It returns the
// default if there are objects below it, and otherwise the prefix below which the namespace kube-system is
// stored. Other programs may store keys in the same etcd, even below the default prefix.
func FindPrefix(ctx context.Context, view *keyspace.View) (string, error) {
	found := ""
	usual, err := view.Any(ctx, func(kv etcdschema.KeyValue) bool {
		prefix, system := bytes.CutSuffix(kv.Key, []byte(systemKey))
		if bytes.HasPrefix(kv.Key, []byte(DefaultPrefix+"/")) {
			return system || etcdschema.IsObject(kv.Value)
		}
		if system && found == "" {
			found = string(prefix)
		}
		return false
	})
	if err != nil {
		return DefaultPrefix, err
	}
	if usual || found == "" {
		return DefaultPrefix, nil
	}
	return found, nil
}
