package schema

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

func TestKeyValueOfEtcd(t *testing.T) {
	t.Parallel()
	for name, theirs := range keyValues() {
		b, err := proto.Marshal(theirs)
		if err != nil {
			t.Fatal(err)
		}
		kv, err := ParseKeyValue(b)
		if err != nil || !same(kv, theirs) {
			t.Errorf("%s: %+v, %v", name, kv, err)
		}
		if !kv.Canonical(len(b)) {
			t.Errorf("%s: not canonical, although etcd encoded it", name)
		}
	}
}

func keyValues() map[string]*mvccpb.KeyValue {
	return map[string]*mvccpb.KeyValue{
		"empty":     {},
		"tombstone": {Key: []byte("k")},
		"plain":     {Key: []byte("/registry/pods/a"), CreateRevision: 3, ModRevision: 300, Version: 2, Value: []byte("v")},
		"leased":    {Key: []byte("k"), CreateRevision: 3, ModRevision: 3, Version: 1, Value: []byte("v"), Lease: 0x7587_0000_0000_0001},
		"extreme":   {Key: []byte{0}, CreateRevision: math.MaxInt64, ModRevision: math.MinInt64, Version: -1, Lease: -1},
		"large":     {Key: []byte(strings.Repeat("k", 300)), Value: make([]byte, 1<<20), Version: 128},
	}
}

func same(kv KeyValue, theirs *mvccpb.KeyValue) bool {
	return bytes.Equal(kv.Key, theirs.Key) && bytes.Equal(kv.Value, theirs.Value) && kv.Create == theirs.CreateRevision &&
		kv.Mod == theirs.ModRevision && kv.Version == theirs.Version && kv.Lease == theirs.Lease
}

func TestMalformedKeyValues(t *testing.T) {
	t.Parallel()
	good, err := proto.Marshal(keyValues()["leased"])
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{
		"cut":                      good[:len(good)-1],
		"cut in the key":           good[:2],
		"number where bytes are":   protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 1),
		"bytes where a number is":  protowire.AppendBytes(protowire.AppendTag(nil, 2, protowire.BytesType), []byte("x")),
		"fixed where a number is":  protowire.AppendFixed64(protowire.AppendTag(nil, 6, protowire.Fixed64Type), 1),
		"field 0":                  {0},
		"endless varint":           bytes.Repeat([]byte{0xFF}, 11),
		"end of a group":           protowire.AppendTag(nil, 9, protowire.EndGroupType),
		"length beyond the end":    {0x0A, 0xFF, 0xFF, 0xFF, 0xFF, 0x0F},
		"length of 2^64-1":         {0x0A, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0x01},
		"unknown field cut":        protowire.AppendTag(nil, 9, protowire.Fixed32Type),
		"reserved wire types":      {0x0E},
		"group that never ends":    protowire.AppendTag(nil, 9, protowire.StartGroupType),
		"trailing incomplete tag ": append(bytes.Clone(good), 0x80),
	} {
		if kv, err := ParseKeyValue(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %+v, %v", name, kv, err)
		}
	}
}

func TestNotCanonical(t *testing.T) {
	t.Parallel()
	good, err := proto.Marshal(keyValues()["leased"])
	if err != nil {
		t.Fatal(err)
	}
	key := protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), []byte("k"))
	version := protowire.AppendVarint(protowire.AppendTag(nil, 4, protowire.VarintType), 1)
	for name, b := range map[string][]byte{
		"an unknown field":  protowire.AppendVarint(protowire.AppendTag(bytes.Clone(good), 9, protowire.VarintType), 1),
		"a field twice":     append(bytes.Clone(key), key...),
		"another order":     append(bytes.Clone(version), key...),
		"an overlong zero":  append(bytes.Clone(key), 0x20, 0x80, 0x00),
		"a zero":            append(bytes.Clone(key), 0x20, 0x00),
		"an overlong value": append(bytes.Clone(key), 0x20, 0x81, 0x00),
	} {
		if kv, err := ParseKeyValue(b); err != nil || kv.Canonical(len(b)) {
			t.Errorf("%s: canonical, %+v, %v", name, kv, err)
		}
	}
}

// FuzzKeyValue compares with the decoder of etcd 3.7. If a known field has a wrong type, that decoder treats
// it as an unknown field. ParseKeyValue rejects it, as the decoders of etcd up to 3.6 do.
func FuzzKeyValue(f *testing.F) {
	for _, kv := range keyValues() {
		if b, err := proto.Marshal(kv); err == nil && len(b) < 1000 {
			f.Add(b)
			f.Add(append(b, b...))
		}
	}
	f.Add([]byte{0x4A, 0x01, 0x00})
	f.Fuzz(func(t *testing.T, b []byte) {
		kv, err := ParseKeyValue(b)
		var theirs mvccpb.KeyValue
		theirErr := proto.Unmarshal(b, &theirs)
		if err != nil {
			if theirErr == nil && len(theirs.ProtoReflect().GetUnknown()) == 0 {
				t.Fatalf("%x: %v, etcd reads %v", b, err, &theirs)
			}
			return
		}
		if theirErr != nil || !same(kv, &theirs) {
			t.Fatalf("%x: %+v, etcd reads %v, %v", b, kv, &theirs, theirErr)
		}
		again, err := proto.Marshal(&mvccpb.KeyValue{
			Key: kv.Key, Value: kv.Value, CreateRevision: kv.Create, ModRevision: kv.Mod, Version: kv.Version, Lease: kv.Lease,
		})
		if err != nil || kv.Canonical(len(b)) != bytes.Equal(again, b) {
			t.Fatalf("%x: canonical %v, etcd writes %x, %v", b, kv.Canonical(len(b)), again, err)
		}
	})
}

// TestRevisionKeys compares with the keys that etcd itself writes.
func TestRevisionKeys(t *testing.T) {
	t.Parallel()
	for _, n := range []int64{0, 1, 2, 255, 256, 1 << 40, math.MaxInt64} {
		for _, sub := range []int64{0, 1, 300, math.MaxInt64} {
			for _, dead := range []bool{false, true} {
				rev := Revision{Main: n, Sub: sub, Tombstone: dead}
				theirs := mvcc.RevToBytes(mvcc.Revision{Main: n, Sub: sub}, mvcc.NewRevBytes())
				if dead {
					theirs = append(theirs, 't')
				}
				if mvcc.IsTombstone(theirs) != dead || !bytes.Equal(rev.Key(), theirs) {
					t.Errorf("%+v: key %x, etcd writes %x", rev, rev.Key(), theirs)
				}
				if got, err := ParseRevision(theirs); err != nil || got != rev {
					t.Errorf("%x: %+v, %v", theirs, got, err)
				}
			}
		}
	}
}

func TestMalformedRevisionKeys(t *testing.T) {
	t.Parallel()
	good := string(Revision{Main: 5, Sub: 6}.Key())
	for name, tc := range map[string]struct{ key, want string }{
		"empty":         {"", "0 bytes"},
		"short":         {good[:16], "16 bytes"},
		"long":          {good + "tt", "19 bytes"},
		"very long":     {strings.Repeat("k", 5000), "5000 bytes"},
		"no underscore": {good[:8] + "-" + good[9:], "no '_'"},
		"wrong mark":    {good + "x", `ends in 'x'`},
		"negative main": {"\x80" + good[1:], "negative"},
		"negative sub":  {good[:9] + "\xff" + good[10:], "negative"},
		"minus one":     {strings.Repeat("\xff", 8) + good[8:], "negative (-1_6)"},
	} {
		_, err := ParseRevision([]byte(tc.key))
		if !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), tc.want) || len(err.Error()) > 200 {
			t.Errorf("%s: %v, want %q", name, err, tc.want)
		}
	}
}

// FuzzRevision checks that ParseRevision and Key are inverse, and that etcd decodes each accepted key to the
// same revision.
func FuzzRevision(f *testing.F) {
	for _, seed := range []Revision{{}, {Main: 7, Sub: 1}, {Main: math.MaxInt64, Sub: math.MaxInt64, Tombstone: true}} {
		f.Add(seed.Key())
	}
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff_00000000"))
	f.Fuzz(func(t *testing.T, key []byte) {
		rev, err := ParseRevision(key)
		if err != nil {
			if !errors.Is(err, ErrMalformed) || rev != (Revision{}) {
				t.Fatalf("%+v, %v", rev, err)
			}
			return
		}
		if !bytes.Equal(rev.Key(), key) {
			t.Fatalf("%x becomes %x", key, rev.Key())
		}
		theirs := mvcc.BytesToBucketKey(key)
		if theirs.Main != rev.Main || theirs.Sub != rev.Sub || mvcc.IsTombstone(key) != rev.Tombstone {
			t.Fatalf("%x: %+v, etcd reads %+v", key, rev, theirs)
		}
	})
}

func TestKubernetes(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		key, value string
		want       bool
	}{
		{"/registry/pods/a", "x", true},
		{"/kubernetes.io/secrets/a", "k8s\x00\n\x0c\n\x02v1\x12\x06Secret", true},
		{"secrets/a", "k8s:enc:aescbc:v1:key1:\x01", true},
		{"/own/widgets/a", `{"apiVersion":"example.com/v1","kind":"Widget"}`, true},
		{"/own/crds/a", `{ "kind": "Widget", "apiVersion": "example.com/v1"}`, true},
		{"/app/a", `{"kind":"car"}`, false},
		{"/app/a", `{"items":[{"kind":"Pod","apiVersion":"v1"}]}`, false},
		{"/app/a", "k8s is what we use", false},
		{"/app/registry/a", "k8s", false},
		{"/app/a", "{", false},
		{"/app/a", "", false},
	} {
		if got := (KeyValue{Key: []byte(tc.key), Value: []byte(tc.value)}).Kubernetes(); got != tc.want {
			t.Errorf("%s = %q: %t", tc.key, tc.value, got)
		}
	}
}

// TestMayHoldObjects checks that an object is found at any position, and that similar data is not taken for
// one.
func TestMayHoldObjects(t *testing.T) {
	t.Parallel()
	for _, object := range []string{
		"k8s\x00\n\x0c\n\x02v1\x12\x06Secret", "k8s:enc:aescbc:v1:key1:\x01",
		`{"apiVersion":"example.com/v1","kind":"Widget"}`, `{"kind":"Widget","apiVersion":"example.com/v1"}`,
	} {
		for _, size := range []int{0, 200, 70_000, 1_500_000} {
			value := protowire.AppendBytes(protowire.AppendTag([]byte("kkkkkkkk"), 5, protowire.BytesType), []byte(object+strings.Repeat("k", size)))
			for from := range 9 { // the record may begin before the bytes that are searched
				if !IsObject([]byte(object)) || !MayHoldObjects(value[from:]) {
					t.Errorf("%q and %d bytes, from %d: not found", object, size, from)
				}
			}
		}
	}
	for _, other := range []string{"", "k", "what k8s\x00 is", `{"kind":"car"}`, `{"apiVersion":"v1"}` + strings.Repeat(" ", ObjectHead) + `"kind"`} {
		if MayHoldObjects([]byte("longer than a tag " + other)) {
			t.Errorf("%q", other)
		}
	}
}
