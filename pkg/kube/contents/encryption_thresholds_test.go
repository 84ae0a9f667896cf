package contents

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/encryptiontest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestSamplesOfLargeValues checks that large values do not hide a key that only older values need, and that
// the samples only exceed their usual size by the smallest values.
func TestSamplesOfLargeValues(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ older, newer []int }{ // sizes of the values
		"small values":                    {[]int{100}, []int{100, 100}},
		"the newer key fills the samples": {[]int{30_000}, slices.Repeat([]int{maxSamples/4 - 1000}, 8)},
		"large first values":              {[]int{200_000, 100, 240_000}, []int{100, 200_000, 240_000}},
		"only a large value":              {[]int{400_000}, []int{100}},
		"many medium values":              {[]int{100}, slices.Repeat([]int{60_000}, 8)},
		"the first samples do not fit":    {[]int{100, maxSamples, maxSamples}, []int{100}},
	} {
		var values []fixture.Value
		for key, sizes := range [][]int{tc.older, tc.newer} {
			for _, size := range sizes {
				values = append(values, fixture.Value{
					Key:   fmt.Sprint("/registry/secrets/shop/", len(values)),
					Value: append(fmt.Appendf(nil, "k8s:enc:aescbc:v1:key%d:", key), make([]byte, size)...),
				})
			}
		}
		path := filepath.Join(t.TempDir(), "snapshot.db")
		kit.Must(t, fixture.Write(path, fixture.Options{Keys: 60, Bytes: 100_000, UID: "1", Also: values}))
		f, err := snapshot.OpenContext(t.Context(), path)
		kit.Must(t, err)
		view, err := f.Keyspace()
		kit.Must(t, err)
		samples, err := TakeSamples(t.Context(), view)
		kit.Must(t, err, f.Close())
		var all []byte
		for _, s := range samples.Values {
			all = slices.Concat(all, s.Key, s.Value)
		}
		older, newer := bytes.Contains(all, []byte(":key0:")), bytes.Contains(all, []byte(":key1:"))
		if !older || !newer || len(all) > min(maxSamples, usualSamples+slices.Min(tc.older)+slices.Min(tc.newer)) {
			t.Errorf("%s: %d bytes, with the older key: %t, with the newer key: %t", name, len(all), older, newer)
		}
	}
}

// TestOldValuesWithAnotherKey checks the samples and the database, after a key was replaced under its name.
func TestOldValuesWithAnotherKey(t *testing.T) {
	t.Parallel()
	key := encryptiontest.NewKey("k", 32)
	var values []fixture.Value
	for i := range 30 {
		at, with := fmt.Sprint("/registry/secrets/shop/", i), key
		if i < 10 {
			with = key.Other()
		}
		values = append(values, fixture.Value{Key: at, Value: encryptiontest.Encrypt(t, "secretbox", with, at, []byte(anObject))})
	}
	path := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(path, fixture.Options{Bytes: 100_000, Also: values}))
	f, err := snapshot.OpenContext(t.Context(), path)
	kit.Must(t, err)
	defer f.Close()
	view, err := f.Keyspace()
	kit.Must(t, err)

	c := config(t, encryptiontest.Config("secrets", encryptiontest.Provider("secretbox", key), "identity: {}"))
	result, err := CheckEncryption(t.Context(), view, c, EncryptionOptions{})
	kit.Must(t, err)
	if !slices.ContainsFunc(result.Groups, func(g EncryptionGroup) bool { return g.Failed == 10 }) {
		t.Errorf("the database: %+v", result.Groups)
	}
	samples, err := TakeSamples(t.Context(), view)
	kit.Must(t, err)
	if err := samples.Try(c).Err(); !errors.Is(err, ErrUnreadable) {
		t.Errorf("the samples: %v", err)
	}
}
