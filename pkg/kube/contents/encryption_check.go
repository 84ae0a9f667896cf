package contents

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

var (
	// ErrUnreadable is returned if the API server cannot read some values.
	ErrUnreadable = errors.New("the API server could not read all of the snapshot")
	// ErrEncryptionUnknown is returned if only a KMS plugin could determine whether all values are readable.
	ErrEncryptionUnknown = errors.New("cannot determine here whether the API server can read all of the snapshot")
)

// EncryptionOptions control which values are checked.
type EncryptionOptions struct {
	Prefix   string // --etcd-prefix of the API server; "": determined from the keys
	Progress keyspace.Progress
}

// EncryptionResult shows which values of a database the API server can read.
type EncryptionResult struct {
	Groups    []EncryptionGroup
	Prefix    string // --etcd-prefix; only keys below it were checked
	Elsewhere string // an object's key outside of Prefix, which the API server does not read; "": none
}

// CheckEncryption determines whether an API server with the configuration c can read the current values of a database. It
// decrypts all of them, because keys with the same name can differ.
func CheckEncryption(ctx context.Context, view *keyspace.View, c *encryption.Config, o EncryptionOptions) (*EncryptionResult, error) {
	s := newSurvey(c)
	prefix, elsewhere, err := walk(ctx, view, o, s.add)
	if err != nil {
		return nil, err
	}
	return &EncryptionResult{s.result(), prefix, elsewhere}, nil
}

// walk calls visit for every current value that may be encrypted.
func walk(ctx context.Context, view *keyspace.View, o EncryptionOptions, visit func(resource string, key, value []byte)) (prefix, elsewhere string, err error) {
	if o.Prefix == "" {
		if o.Prefix, err = kubeobject.FindPrefix(ctx, view); err != nil {
			return "", "", err
		}
	}

	layout := kubeobject.NewLayout(o.Prefix)
	err = view.History(ctx, 0, o.Progress, func(change keyspace.Change) error {
		if !change.Live {
			return nil
		}

		path := layout.Path(string(change.Key))
		if path.Foreign && elsewhere == "" && schema.IsObject(change.Value) {
			elsewhere = string(change.Key)
		}
		if path.Foreign || slices.Contains(neverEncrypted(), path.Resource.String()) {
			return nil
		}
		visit(path.Resource.String(), change.Key, change.Value)
		return nil
	})
	return layout.Prefix(), elsewhere, err
}

// neverEncrypted returns the resources that API servers store only for internal use. They read them without
// the encryption configuration, even if it covers all resources (controlplane/instance.go,
// controlplane/apiserver/peer.go and registry/core/rest/storage_core.go of k8s.io/kubernetes).
func neverEncrypted() []string { return []string{"masterleases", "peerserverleases", "ranges"} }

// Err returns nil if all values can be read. Otherwise the error names the first resource that cannot.
func (r *EncryptionResult) Err() error {
	if len(r.Groups) == 0 && r.Elsewhere != "" {
		return hint.New(fmt.Errorf("%w: it reads only keys below %s, and there are none, but %s exists", ErrUnreadable, r.Prefix, r.Elsewhere),
			"give --etcd-prefix with the value that the API servers had when the snapshot was taken")
	}

	var unreadable, unknown []EncryptionGroup
	for _, g := range r.Groups {
		switch {
		case g.Unknown():
			unknown = append(unknown, g)
		case !g.Readable():
			unreadable = append(unreadable, g)
		}
	}

	switch {
	case len(unreadable) > 0:
		g := unreadable[0]
		return hint.New(fmt.Errorf("%w: %s%s: %w", ErrUnreadable, g.Resource, more(len(unreadable)), g.Err), "%s", remedy(g.Err))
	case len(unknown) > 0:
		g := unknown[0]
		return hint.New(fmt.Errorf("%w: %s%s: %w", ErrEncryptionUnknown, g.Resource, more(len(unknown)), g.Err), "make sure that the plugin runs on every control-plane node, and has the key from the time of the snapshot")
	}
	return nil
}

func more(n int) string {
	if n < 2 {
		return ""
	}
	return fmt.Sprintf(" and %d more", n-1)
}

// remedy returns a hint for the reason why a value cannot be read.
func remedy(err error) string {
	switch {
	case errors.Is(err, encryption.ErrPlain):
		return "add `- identity: {}` as the last provider of the resource, on every control-plane node"
	case errors.Is(err, encryption.ErrDamaged):
		return "take another snapshot, or do without this object"
	}
	return "add the key from the time of the snapshot, under its old name, after the current ones, on every control-plane node; it is in a backup of the --encryption-provider-config file"
}

// ErrNonsense is returned if a decrypted value is not an object. aescbc does not authenticate values, so
// that a wrong key is sometimes only noticed by its result. The API server would notice it, too.
var ErrNonsense = fmt.Errorf("%w: the decrypted value is not an object", encryption.ErrWrongKey)

// EncryptionGroup contains all values of a resource that are encrypted with the same key, or all that are not
// encrypted.
type EncryptionGroup struct {
	Resource string            // "secrets", "deployments.apps"
	Stored   encryption.Stored // zero: not encrypted
	Values   int               // number of values
	Failed   int               // how many of them could not be read
	Err      error             // why the first of them failed
	Key      string            // the etcd key of the first that failed
}

// Readable reports whether all values could be read.
func (g EncryptionGroup) Readable() bool { return g.Err == nil }

// Unknown reports whether only a KMS plugin could determine if the values are readable.
func (g EncryptionGroup) Unknown() bool { return errors.Is(g.Err, encryption.ErrPlugin) }

// Encrypted reports whether the values are encrypted.
func (g EncryptionGroup) Encrypted() bool { return g.Stored != encryption.Stored{} }

// survey counts values by resource and key. It does not store them.
type survey struct {
	config *encryption.Config
	groups map[groupKey]*EncryptionGroup
}

type groupKey struct {
	resource string
	stored   encryption.Stored
}

func newSurvey(c *encryption.Config) *survey {
	return &survey{config: c, groups: map[groupKey]*EncryptionGroup{}}
}

// maxGroups limits the memory for groups, because a manipulated snapshot could have any number of them. Further groups
// are counted together.
const maxGroups = 10_000

// others is the resource under which all further values are counted.
const others = "(others)"

// add counts a value and tries to decrypt it.
func (s *survey) add(resource string, etcdKey, value []byte) {
	stored, _ := encryption.Parse(value)
	g := s.group(groupKey{resource, stored})
	g.Values++
	g.try(s.config, resource, etcdKey, value)
}

func (s *survey) group(key groupKey) *EncryptionGroup {
	g := s.groups[key]
	if g == nil && len(s.groups) >= maxGroups {
		key = groupKey{resource: others}
		g = s.groups[key]
	}
	if g == nil {
		g = &EncryptionGroup{Resource: key.resource, Stored: key.stored}
		s.groups[key] = g
	}
	return g
}

func (g *EncryptionGroup) try(c *encryption.Config, resource string, etcdKey, value []byte) {
	plain, err := c.Decrypt(resource, etcdKey, value)
	if err == nil && g.Encrypted() && !kubeobject.IsObject(plain) {
		err = fmt.Errorf("%w: %s: %w", encryption.ErrUnreadable, g.Stored, ErrNonsense)
	}
	if err == nil {
		return
	}
	g.Failed++
	if g.Err == nil {
		g.Err = err
		g.Key = string(etcdKey)
	}
}

// result returns all groups, sorted by resource. Values that are not encrypted come first.
func (s *survey) result() []EncryptionGroup {
	list := make([]EncryptionGroup, 0, len(s.groups))
	for _, g := range s.groups {
		list = append(list, *g)
	}
	slices.SortFunc(list, func(a, b EncryptionGroup) int {
		return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Stored.Provider, b.Stored.Provider),
			cmp.Compare(a.Stored.Version, b.Stored.Version), cmp.Compare(a.Stored.Key, b.Stored.Key), cmp.Compare(a.Stored.KeyID, b.Stored.KeyID))
	})
	return list
}

// Samples contains some values of each resource and key, from the newest to the oldest. With them, a machine that has the
// keys but not the database can find most missing keys early. Only CheckEncryption shows that no key is missing.
type Samples struct {
	Prefix string   `json:"prefix"` // --etcd-prefix; all keys are below it
	Values []Sample `json:"values"`
}

// Sample is a stored value. If it is not encrypted, only its first 16 bytes are included.
type Sample struct {
	Resource string `json:"resource"`
	Key      []byte `json:"key"`
	Value    []byte `json:"value"`
}

// Limits for the total size of all samples, in bytes. They cross the workstation's link once for each node. Above
// usualSamples, only a group without a sample gets one, so that large values with one key do not hide that older values
// need another key. That sample is the smallest value of the group.
const (
	usualSamples = 150_000
	maxSamples   = 500_000 // no further samples are taken
	maxOldest    = 20_000  // the oldest value of a group up to this size is a sample, too
)

func (s Sample) size() int { return len(s.Key) + len(s.Value) }

// TakeSamples returns samples of a database.
func TakeSamples(ctx context.Context, view *keyspace.View) (*Samples, error) {
	s := sampler{groups: map[groupKey]*sampledGroup{}}
	prefix, _, err := walk(ctx, view, EncryptionOptions{}, s.add)
	s.addOldest()
	return &Samples{Prefix: prefix, Values: s.values}, err
}

// addOldest adds the oldest value of each group. If a key was replaced under its name, the oldest values need the old key.
func (s *sampler) addOldest() {
	for _, g := range s.order {
		known := slices.ContainsFunc(s.values, func(v Sample) bool { return bytes.Equal(v.Key, g.oldest.Key) })
		if g.oldest.Key != nil && !known && s.size+g.oldest.size() <= maxSamples {
			s.values = append(s.values, g.oldest)
			s.size += g.oldest.size()
		}
	}
}

// sampler chooses the samples.
type sampler struct {
	values []Sample
	size   int // of values, in bytes
	groups map[groupKey]*sampledGroup
	order  []*sampledGroup // the groups by their newest values
}

type sampledGroup struct {
	seen    int // number of values
	sampled bool
	first   int    // index of its first sample
	shrinks bool   // that sample has exceeded usualSamples, so each smaller value replaces it
	oldest  Sample // the oldest encrypted value up to maxOldest so far; zero: none
}

func (s *sampler) add(resource string, key, value []byte) {
	stored, encrypted := encryption.Parse(value)
	g := s.groups[groupKey{resource, stored}]
	if g == nil {
		if len(s.groups) >= maxGroups {
			return
		}
		g = &sampledGroup{}
		s.groups[groupKey{resource, stored}] = g
		s.order = append(s.order, g)
	}

	g.seen++
	if !encrypted {
		value = value[:min(len(value), 16)]
	}

	size := len(key) + len(value)
	if encrypted && size <= maxOldest { // walk begins with the newest value
		g.oldest = Sample{resource, append(g.oldest.Key[:0], key...), append(g.oldest.Value[:0], value...)}
	}

	at := len(s.values)
	switch {
	case g.shrinks && size < s.values[g.first].size():
		at = g.first
	case !g.sampled && s.size+size <= maxSamples:
		g.sampled = true
		g.first = at
		g.shrinks = s.size+size > usualSamples
	case !encrypted || bits.OnesCount(uint(g.seen)) != 1 || s.size+size > usualSamples:
		return
	}

	if at == len(s.values) {
		s.values = append(s.values, Sample{})
	}
	s.size += size - s.values[at].size()
	s.values[at] = Sample{resource, bytes.Clone(key), bytes.Clone(value)}
}

// Try checks samples as CheckEncryption checks a database.
func (s *Samples) Try(c *encryption.Config) *EncryptionResult {
	tried := newSurvey(c)
	for _, v := range s.Values {
		tried.add(v.Resource, v.Key, v.Value)
	}
	return &EncryptionResult{Groups: tried.result(), Prefix: s.Prefix}
}
