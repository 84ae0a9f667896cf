package encryption

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Config contains the encryption providers of an API server. They determine how it encrypts
// values, and which values it can read.
type Config struct {
	// by each resource and wildcard that the configuration names; providers are in the order of the
	// configuration
	providers map[groupResource][]provider
}

// provider is one of the ways in which the values of a resource may be stored.
type provider struct {
	prefix string // "": identity, which does not encrypt
	plugin string // name of the KMS plugin; "": not a KMS provider
	keys   []namedKey
}

type namedKey struct {
	name string
	open opener
}

// Load reads the configuration in the file at path, which may be a pipe.
func Load(path string) (*Config, error) {
	text, err := bounded.ReadFile(path, bounded.EncryptionConfig)
	if errors.Is(err, bounded.ErrTooLarge) || errors.Is(err, bounded.ErrNoWriter) {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if err != nil {
		return nil, fmt.Errorf("read the encryption configuration: %w", err)
	}

	c, err := Read(text)
	if err != nil {
		return nil, hint.New(fmt.Errorf("%s: %w", path, err), "use the file from the kube-apiserver's --encryption-provider-config flag")
	}
	return c, nil
}

// Read parses a configuration. It is as strict as the API server.
func Read(text []byte) (*Config, error) {
	f, err := decode(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}

	c := &Config{providers: map[groupResource][]provider{}}
	plugins := map[string]bool{}
	for i, e := range f.Resources {
		providers, err := e.read(plugins)
		if err != nil {
			return nil, fmt.Errorf("%w: resources[%d].%w", ErrConfig, i, err)
		}
		for _, name := range e.Resources {
			gr := parseResource(name)
			for _, wider := range []groupResource{{group: gr.group, resource: wildcard}, everything()} {
				if _, masked := c.providers[wider]; masked {
					return nil, fmt.Errorf("%w: resource %q is masked by the earlier %q", ErrConfig, gr, wider)
				}
			}
			c.providers[gr] = append(c.providers[gr], providers...)
		}
	}
	return c, nil
}

// None returns the configuration of an API server that does not encrypt.
func None() *Config { return &Config{} }

// of returns the providers of a resource. It returns false if the configuration does not cover the resource.
func (c *Config) of(gr groupResource) ([]provider, bool) {
	for _, g := range []groupResource{gr, {group: gr.group, resource: wildcard}, everything()} {
		if p, found := c.providers[g]; found {
			return p, true
		}
	}
	return nil, false
}

// Decrypt returns the decrypted value of a resource ("secrets", "deployments.apps") at a key in etcd. If the
// API server cannot read the value, the error says why. A value that is not encrypted is returned unchanged.
func (c *Config) Decrypt(resource string, etcdKey, value []byte) ([]byte, error) {
	providers, covered := c.of(parseResource(resource))
	out, err := read(providers, covered, etcdKey, value)
	if err == nil {
		return out, nil
	}
	stored, isEncrypted := Parse(value)
	switch {
	case errors.Is(err, ErrPlugin): // the API server probably can
		return nil, fmt.Errorf("%s: %w", stored, err)
	case isEncrypted:
		return nil, fmt.Errorf("%w: %s: %w", ErrUnreadable, stored, err)
	}
	return nil, fmt.Errorf("%w: %w", ErrUnreadable, err)
}

// read tries all providers whose prefix matches the value, in order. Several can match, because a rotation
// adds a second provider or key.
func read(providers []provider, covered bool, etcdKey, value []byte) ([]byte, error) {
	_, isEncrypted := Parse(value)
	if !covered { // without providers, the server uses identity
		if isEncrypted {
			return nil, ErrNotCovered
		}
		return value, nil
	}

	why := ErrPlain
	if isEncrypted {
		why = ErrNoProvider
	}
	for _, p := range providers {
		out, err := p.read(etcdKey, value)
		if err == nil {
			return out, nil
		}
		why = moreSpecific(why, err)
	}
	return nil, why
}

// errOtherProvider is returned if a value was written by another provider.
var errOtherProvider = errors.New("value of another provider")

func (p provider) read(etcdKey, value []byte) ([]byte, error) {
	if p.prefix == "" {
		if _, isEncrypted := Parse(value); isEncrypted {
			return nil, errOtherProvider
		}
		return value, nil
	}

	data, found := bytes.CutPrefix(value, []byte(p.prefix))
	switch {
	case !found:
		return nil, errOtherProvider
	case p.plugin != "":
		if _, found := bytes.CutPrefix(data, []byte(p.plugin+":")); !found {
			return nil, ErrNoKey
		}
		return nil, ErrPlugin
	}

	why := ErrNoKey
	for _, k := range p.keys {
		if data, found := bytes.CutPrefix(data, []byte(k.name+":")); found {
			out, err := k.open(etcdKey, data)
			if err == nil {
				return out, nil
			}
			why = moreSpecific(why, err)
		}
	}
	return nil, why
}

// moreSpecific returns the more specific of two errors: the error that occurred later in the decryption.
func moreSpecific(a, b error) error {
	for _, most := range []error{ErrPlugin, ErrWrongKey, ErrDamaged, ErrNoKey} {
		for _, err := range []error{a, b} {
			if errors.Is(err, most) {
				return err
			}
		}
	}
	return a
}
