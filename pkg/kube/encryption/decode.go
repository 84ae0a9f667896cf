package encryption

import (
	"cmp"
	"crypto/aes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	yamlv2 "go.yaml.in/yaml/v2"
	kubejson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

// file is an EncryptionConfiguration. Errors do not quote its values, because any of them may be a key in the wrong
// place (invariant I10).
type file struct {
	APIVersion string      `json:"apiVersion"`
	Kind       string      `json:"kind"`
	Resources  []fileEntry `json:"resources"`
}

type fileEntry struct {
	Resources []string       `json:"resources"`
	Providers []fileProvider `json:"providers"`
}

type fileProvider struct {
	AESGCM    *fileKeys `json:"aesgcm"`
	AESCBC    *fileKeys `json:"aescbc"`
	Secretbox *fileKeys `json:"secretbox"`
	Identity  *struct{} `json:"identity"`
	KMS       *fileKMS  `json:"kms"`
}

type fileKeys struct {
	Keys []struct {
		Name   string `json:"name"`
		Secret string `json:"secret"`
	} `json:"keys"`
}

type fileKMS struct {
	APIVersion string `json:"apiVersion"`
	Name       string `json:"name"`
	CacheSize  *int32 `json:"cachesize"`
	Endpoint   string `json:"endpoint"`
	Timeout    string `json:"timeout"`
}

// decode parses YAML or JSON with the libraries of the API server. Like that, it also accepts EncryptionConfig, which was
// the kind up to Kubernetes 1.12 (v1/register.go of k8s.io/apiserver).
func decode(text []byte) (f file, err error) {
	converted, err := yaml.YAMLToJSONStrict(text)
	if err != nil {
		return f, syntaxError(err)
	}
	if string(converted) == "null" {
		return f, errors.New("it is empty")
	}

	unknown, err := kubejson.UnmarshalStrict(converted, &f)
	if err != nil {
		return f, typeError(err)
	}
	if kind := f.APIVersion + " " + f.Kind; kind != "apiserver.config.k8s.io/v1 EncryptionConfiguration" && kind != "v1 EncryptionConfig" {
		return f, errors.New("it is not apiVersion apiserver.config.k8s.io/v1, kind EncryptionConfiguration")
	}
	if len(unknown) > 0 {
		return f, fieldError(unknown[0])
	}
	if len(f.Resources) == 0 {
		return f, errors.New("resources: at least one is required")
	}
	return f, nil
}

var errorLine = regexp.MustCompile(`line \d+`)

// syntaxError keeps only the line number of an error of the YAML parser.
func syntaxError(err error) error {
	problem := "it is not valid YAML"
	if errors.As(err, new(*yamlv2.TypeError)) {
		problem = "a field is given twice"
	}
	if line := errorLine.FindString(err.Error()); line != "" {
		return fmt.Errorf("%s, see %s", problem, line)
	}
	return errors.New(problem)
}

// typeError names the field that has a wrong type, and the right type.
func typeError(err error) error {
	wrong, is := errors.AsType[*json.UnmarshalTypeError](err)
	if !is {
		return errors.New("it is not valid JSON")
	}
	expected := map[reflect.Kind]string{
		reflect.String: "a string is expected here, write it in quotes",
		reflect.Int32:  "it is not a 32-bit integer",
		reflect.Slice:  "a list is expected here",
		reflect.Struct: "an object is expected here",
	}
	return fmt.Errorf("%s: %s", cmp.Or(wrong.Field, "the file"), expected[wrong.Type.Kind()])
}

// plainPath matches the beginning of a field's path, as far as its names are too short for a key.
var plainPath = regexp.MustCompile(`^([a-zA-Z]{1,16}(\[\d+\])?(\.|$))*`)

// fieldError names an unknown field, unless its name might be a key.
func fieldError(err error) error {
	var path string
	if field, is := errors.AsType[kubejson.FieldError](err); is {
		path = field.FieldPath()
	}
	if shown := plainPath.FindString(path); shown != path {
		path = shown + "***"
	}
	return fmt.Errorf("unknown field %s", path)
}

// read checks the entry, and returns its providers. plugins contains the names of all earlier KMS plugins. An error begins
// with the name of a field.
func (e fileEntry) read(plugins map[string]bool) (providers []provider, err error) {
	if len(e.Resources) == 0 {
		return nil, errors.New("resources: at least one is required")
	}
	for i, name := range e.Resources {
		if text := invalidResource(name); text != "" {
			return nil, fmt.Errorf("resources[%d]: %s", i, text)
		}
	}
	if text := overlap(e.Resources); text != "" {
		return nil, fmt.Errorf("resources: %s", text)
	}

	if len(e.Providers) == 0 {
		return nil, errors.New("providers: at least one is required")
	}
	for i, given := range e.Providers {
		kinds := given.kinds()
		if len(kinds) == 0 {
			return nil, fmt.Errorf("providers[%d]: one of kms, aesgcm, aescbc, secretbox, identity is required; identity is written as {}", i)
		}
		if len(kinds) > 1 {
			return nil, fmt.Errorf("providers[%d]: %s and %s are two providers: make each an element of the list", i, kinds[0], kinds[1])
		}

		p, err := given.read(plugins)
		if err != nil {
			return nil, fmt.Errorf("providers[%d].%s.%w", i, kinds[0], err)
		}
		providers = append(providers, p)
	}
	return providers, nil
}

// kinds returns the names of the fields that are set, sorted.
func (p fileProvider) kinds() (names []string) {
	for name, isSet := range map[string]bool{
		"aesgcm": p.AESGCM != nil, "aescbc": p.AESCBC != nil, "secretbox": p.Secretbox != nil, "identity": p.Identity != nil, "kms": p.KMS != nil,
	} {
		if isSet {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (p fileProvider) read(plugins map[string]bool) (provider, error) {
	switch {
	case p.AESGCM != nil:
		return p.AESGCM.read(prefixAESGCM)
	case p.AESCBC != nil:
		return p.AESCBC.read(prefixAESCBC)
	case p.Secretbox != nil:
		return p.Secretbox.read(prefixSecretbox)
	case p.KMS != nil:
		return p.KMS.read(plugins)
	}
	return provider{}, nil
}

func (k fileKeys) read(prefix string) (provider, error) {
	if len(k.Keys) == 0 {
		return provider{}, errors.New("keys: at least one is required")
	}

	var keys []namedKey
	for i, key := range k.Keys {
		if key.Name == "" {
			return provider{}, fmt.Errorf("keys[%d].name: it is required", i)
		}
		if key.Secret == "" {
			return provider{}, fmt.Errorf("keys[%d].secret: it is required", i)
		}
		open, text := newOpener(prefix, key.Secret)
		if text != "" {
			return provider{}, fmt.Errorf("keys[%d].secret: the key %s", i, text)
		}
		keys = append(keys, namedKey{key.Name, open})
	}
	return provider{prefix: prefix, keys: keys}, nil
}

// read also adds the name of the plugin to plugins.
func (k fileKMS) read(plugins map[string]bool) (provider, error) {
	version := cmp.Or(k.APIVersion, "v1")
	if err := k.check(version, plugins[k.Name]); err != nil {
		return provider{}, err
	}
	plugins[k.Name] = true
	return provider{prefix: "k8s:enc:kms:" + version + ":", plugin: k.Name}, nil
}

// check validates all fields as the API server does, although only the name is used.
func (k fileKMS) check(version string, nameIsUsed bool) error {
	endpoint, endpointErr := url.Parse(k.Endpoint)
	timeout, timeoutErr := time.ParseDuration(cmp.Or(k.Timeout, "3s"))
	switch {
	case k.Name == "":
		return errors.New("name: it is required")
	case version != "v1" && version != "v2":
		return errors.New("apiVersion: it is neither v1 nor v2")
	case version == "v2" && strings.Contains(k.Name, ":"):
		return errors.New("name: a KMS v2 plugin must not have a colon in its name")
	case version == "v2" && nameIsUsed:
		return fmt.Errorf("name: plugin %q is given twice", k.Name)
	case k.Endpoint == "":
		return errors.New("endpoint: it is required")
	case endpointErr != nil || endpoint.Scheme != "unix":
		return errors.New("endpoint: it is not a URL with the scheme unix")
	case timeoutErr != nil || timeout <= 0:
		return errors.New("timeout: it is not a positive duration")
	case k.CacheSize != nil && version == "v2":
		return errors.New("cachesize: a KMS v2 plugin has no cachesize")
	case k.CacheSize != nil && *k.CacheSize == 0:
		return errors.New("cachesize: it must not be 0")
	}
	return nil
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
