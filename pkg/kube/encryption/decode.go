package encryption

import (
	"crypto/aes"
	"encoding/base64"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// entry is an element of the list "resources" in a configuration.
type entry struct {
	resources []string
	providers []provider
}

// decode parses an EncryptionConfiguration. Like the API server, it also accepts EncryptionConfig, which was
// the kind up to Kubernetes 1.12 (v1/register.go of k8s.io/apiserver).
func decode(text []byte) ([]entry, error) {
	doc, err := parseYAML(text)
	if err != nil {
		return nil, err
	}

	top, err := doc.object("apiVersion", "kind", "resources")
	if err != nil {
		return nil, err
	}
	if err := top.kind(); err != nil {
		return nil, err
	}

	list, err := top.list("resources")
	if err != nil {
		return nil, err
	}

	var entries []entry
	plugins := map[string]bool{}
	for _, item := range list {
		e, err := item.entry(plugins)
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func (o object) kind() error {
	version, err := o.text("apiVersion")
	if err != nil {
		return err
	}
	kind, err := o.text("kind")
	if err != nil {
		return err
	}
	switch version + " " + kind {
	case "apiserver.config.k8s.io/v1 EncryptionConfiguration", "v1 EncryptionConfig":
		return nil
	}
	return fmt.Errorf("%w: it is not apiVersion apiserver.config.k8s.io/v1, kind EncryptionConfiguration", ErrConfig)
}

func (v value) entry(plugins map[string]bool) (entry, error) {
	o, err := v.object("resources", "providers")
	if err != nil {
		return entry{}, err
	}

	names, err := o.list("resources")
	if err != nil {
		return entry{}, err
	}
	var e entry
	for _, n := range names {
		name, err := n.text()
		if err != nil {
			return entry{}, err
		}
		if text := invalidResource(name); text != "" {
			return entry{}, n.bad("%s", text)
		}
		e.resources = append(e.resources, name)
	}

	if text := overlap(e.resources); text != "" {
		return entry{}, o.at("resources").bad("%s", text)
	}

	list, err := o.list("providers")
	if err != nil {
		return entry{}, err
	}
	for _, item := range list {
		p, err := item.provider(plugins)
		if err != nil {
			return entry{}, err
		}
		e.providers = append(e.providers, p)
	}
	return e, nil
}

func (v value) provider(plugins map[string]bool) (provider, error) {
	o, err := v.object("aesgcm", "aescbc", "secretbox", "identity", "kms")
	if err != nil {
		return provider{}, err
	}

	kinds := o.present()
	switch {
	case len(kinds) == 0:
		return provider{}, v.bad("one of kms, aesgcm, aescbc, secretbox, identity is required; identity is written as {}")
	case len(kinds) > 1:
		return provider{}, v.bad("%s and %s are two providers: make each an element of the list", kinds[0], kinds[1])
	}

	body := o.at(kinds[0])
	switch kinds[0] {
	case "kms":
		return body.kms(plugins)
	case "aesgcm":
		return body.local(prefixAESGCM)
	case "aescbc":
		return body.local(prefixAESCBC)
	case "secretbox":
		return body.local(prefixSecretbox)
	}
	_, err = body.object()
	return provider{}, err
}

// local reads a provider whose keys are in the configuration.
func (v value) local(prefix string) (provider, error) {
	o, err := v.object("keys")
	if err != nil {
		return provider{}, err
	}
	list, err := o.list("keys")
	if err != nil {
		return provider{}, err
	}

	p := provider{prefix: prefix}
	for _, item := range list {
		key, err := item.key(prefix)
		if err != nil {
			return provider{}, err
		}
		p.keys = append(p.keys, key)
	}
	return p, nil
}

func (v value) key(prefix string) (namedKey, error) {
	o, err := v.object("name", "secret")
	if err != nil {
		return namedKey{}, err
	}

	name, err := o.required("name")
	if err != nil {
		return namedKey{}, err
	}
	secret, err := o.required("secret")
	if err != nil {
		return namedKey{}, err
	}

	open, text := newOpener(prefix, secret)
	if text != "" {
		return namedKey{}, o.at("secret").bad("the key %s", text)
	}
	return namedKey{name, open}, nil
}

// kms reads a KMS provider. It checks the endpoint and the timeout as the API server does, but does not use
// them.
func (v value) kms(plugins map[string]bool) (provider, error) {
	o, err := v.object("apiVersion", "name", "cachesize", "endpoint", "timeout")
	if err != nil {
		return provider{}, err
	}

	version, err := o.text("apiVersion")
	if err != nil {
		return provider{}, err
	}
	name, err := o.required("name")
	if err != nil {
		return provider{}, err
	}

	version = orDefault(version, "v1")
	if !slices.Contains([]string{"v1", "v2"}, version) {
		return provider{}, o.at("apiVersion").bad("it is neither v1 nor v2")
	}
	if err := o.plugin(version, name, plugins[name]); err != nil {
		return provider{}, err
	}
	plugins[name] = true
	return provider{prefix: "k8s:enc:kms:" + version + ":", plugin: name}, nil
}

// newOpener returns the opener for a secret. If the secret is invalid, it returns the reason as text to
// follow "the key". This text never contains the secret.
func newOpener(prefix, secret string) (open opener, wrong string) {
	key, err := base64.StdEncoding.DecodeString(secret)
	if err != nil {
		return nil, "is not base64"
	}

	sizes := []int{16, 24, 32}
	if prefix == prefixSecretbox {
		sizes = []int{32}
	}
	if !slices.Contains(sizes, len(key)) {
		return nil, fmt.Sprintf("has %d bytes, not %s", len(key), strings.Trim(strings.Join(strings.Fields(fmt.Sprint(sizes)), " or "), "[]"))
	}

	if prefix == prefixSecretbox {
		return box([32]byte(key)), ""
	}

	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, "is not an AES key"
	}
	if prefix == prefixAESCBC {
		return cbc(block), ""
	}
	if open, err = gcm(block); err != nil {
		return nil, "is not an AES-GCM key"
	}
	return open, ""
}

// invalidResource returns the reason why the name of a resource is invalid, or "".
func invalidResource(name string) string {
	gr := parseResource(name)
	switch {
	case strings.ToLower(name) != name:
		return "no capital letters are allowed"
	case name == "*":
		return "write *. for the core group or *.* for everything"
	case slices.Contains([]string{"apiserveripinfo", "serviceipallocations", "servicenodeportallocations"}, name):
		return "resources without a REST API cannot be encrypted"
	case gr.group == "events.k8s.io":
		return "events are stored in the core group: write events"
	case gr.group == "extensions":
		return "the group extensions no longer exists"
	case gr.group == wildcard && gr.resource != wildcard:
		return "a resource cannot be selected by name in all groups"
	}
	return ""
}

// overlap returns why a list of resources is refused, or "". No resource in the list may cover another one.
func overlap(names []string) string {
	seen := map[groupResource]bool{}
	groups := map[string]int{}
	for _, name := range names {
		gr := parseResource(name)
		if seen[gr] {
			return fmt.Sprintf("resource %q is given twice", name)
		}
		seen[gr] = true
		groups[gr.group]++
	}

	for gr := range seen {
		coversAll := gr == everything() && len(seen) > 1
		coversGroup := gr.resource == wildcard && groups[gr.group] > 1
		if coversAll || coversGroup {
			return fmt.Sprintf("resource %q covers another one of the same list", gr)
		}
	}
	return ""
}

// plugin checks the fields that only KMS plugins have.
func (o object) plugin(version, name string, used bool) error {
	switch {
	case version == "v2" && strings.Contains(name, ":"):
		return o.at("name").bad("a KMS v2 plugin must not have a colon in its name")
	case version == "v2" && used:
		return o.at("name").bad("plugin %q is given twice", name)
	}

	endpoint, err := o.required("endpoint")
	if err != nil {
		return err
	}
	if u, err := url.Parse(endpoint); err != nil || u.Scheme != "unix" {
		return o.at("endpoint").bad("it is not a URL with the scheme unix")
	}

	timeout, err := o.text("timeout")
	if err != nil {
		return err
	}
	if d, err := time.ParseDuration(orDefault(timeout, "3s")); err != nil || d <= 0 {
		return o.at("timeout").bad("it is not a positive duration")
	}

	if size := o.at("cachesize").resolved(); !size.absent() {
		n, err := strconv.ParseInt(size.node.Value, 0, 64)
		isInteger := size.node.Kind == yaml.ScalarNode && size.node.Tag == "!!int" && err == nil
		fits := n >= math.MinInt32 && n <= math.MaxInt32
		switch {
		case !isInteger || !fits:
			return size.bad("it is not a 32-bit integer")
		case version == "v2":
			return size.bad("a KMS v2 plugin has no cachesize")
		case n == 0:
			return size.bad("it must not be 0")
		}
	}
	return nil
}

const wildcard = "*"

// groupResource is a resource, or several if a field is "*".
type groupResource struct{ group, resource string }

// everything returns "*.*".
func everything() groupResource { return groupResource{group: wildcard, resource: wildcard} }

// parseResource parses a name such as "secrets", "deployments.apps", "*.apps" or "*.", like
// schema.ParseGroupResource of k8s.io/apimachinery.
func parseResource(s string) groupResource {
	resource, group, _ := strings.Cut(s, ".")
	return groupResource{group: group, resource: resource}
}

func (gr groupResource) String() string {
	if gr.group == "" && gr.resource != wildcard {
		return gr.resource
	}
	return gr.resource + "." + gr.group
}
