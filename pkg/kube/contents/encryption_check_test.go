package contents

import (
	"errors"
	"fmt"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/test/support/encryptiontest"
)

const (
	at       = "/registry/secrets/default/s"
	anObject = "k8s\x00 an object, as it is stored"
)

func config(t *testing.T, text string) *encryption.Config {
	t.Helper()
	c, err := encryption.Read([]byte(text))
	if err != nil {
		t.Fatalf("%v, of\n%s", err, text)
	}
	return c
}

func TestSurvey(t *testing.T) {
	t.Parallel()
	now, was := encryptiontest.NewKey("now", 32), encryptiontest.NewKey("was", 32)
	c := config(t, encryptiontest.Config("secrets", encryptiontest.Provider("aesgcm", now), "identity: {}"))
	s := newSurvey(c)
	for i := range 100 {
		at := fmt.Appendf(nil, "/registry/secrets/default/%d", i)
		s.add("configmaps", at, []byte(anObject))
		if i == 97 { // only found if all values are tried
			at = append(at, "moved"...)
		}
		s.add("secrets", at, encryptiontest.Encrypt(t, "aesgcm", now, fmt.Sprintf("/registry/secrets/default/%d", i), []byte(anObject)))
		if i%10 == 0 {
			s.add("secrets", at, encryptiontest.Encrypt(t, "aesgcm", was, string(at), []byte(anObject)))
		}
	}
	groups := s.result()
	if len(groups) != 3 {
		t.Fatalf("%+v", groups)
	}
	plain, current, old := groups[0], groups[1], groups[2]
	if plain.Resource != "configmaps" || plain.Values != 100 || !plain.Readable() || plain.Stored != (encryption.Stored{}) {
		t.Errorf("%+v", plain)
	}
	if old.Values != 10 || old.Failed != old.Values || !errors.Is(old.Err, encryption.ErrNoKey) || old.Key != "/registry/secrets/default/0" {
		t.Errorf("%+v", old)
	}
	switch {
	case current.Values != 100 || current.Stored != encryption.Stored{Provider: "aesgcm", Version: "v1", Key: "now"}:
		t.Errorf("%+v", current)
	case current.Failed != 1 || !errors.Is(current.Err, encryption.ErrWrongKey) || current.Key != "/registry/secrets/default/97moved":
		t.Errorf("%+v", current)
	}
}

// TestNonsense decrypts aescbc values with another key of the same name. Sometimes the padding is valid by
// chance.
func TestNonsense(t *testing.T) {
	t.Parallel()
	key := encryptiontest.NewKey("k", 32)
	c := config(t, encryptiontest.Config("secrets", encryptiontest.Provider("aescbc", key.Other())))
	opened := 0
	for i := range 1000 {
		value := encryptiontest.Encrypt(t, "aescbc", key, at, fmt.Append([]byte(anObject), i))
		s := newSurvey(c)
		s.add("secrets", []byte(at), value)
		if g := s.result()[0]; !errors.Is(g.Err, encryption.ErrWrongKey) {
			t.Fatalf("%+v", g)
		}
		if _, err := c.Decrypt("secrets", []byte(at), value); err == nil {
			opened++
		}
	}
	if opened == 0 {
		t.Error("the wrong key decrypted none of 1000 values, so that this test checks nothing")
	}
}

func TestSurveyIsBounded(t *testing.T) {
	t.Parallel()
	s := newSurvey(encryption.None())
	for i := range 3 * maxGroups {
		s.add(fmt.Sprint("resource", i), nil, []byte(anObject))
	}
	total := 0
	for _, g := range s.result() {
		total += g.Values
	}
	if len(s.result()) > maxGroups+1 || total != 3*maxGroups {
		t.Errorf("%d groups of %d values", len(s.result()), total)
	}
}
