package kubediff

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestFieldPath(t *testing.T) {
	t.Parallel()
	path := "spec"
	for range 9000 {
		path = FieldPath(path + ".größe")
		if len(path) > maxPath || !utf8.ValidString(path) || strings.Count(path, "…") > 1 {
			t.Fatal(path)
		}
	}
	if !strings.HasPrefix(path, "spec.größe") || !strings.HasSuffix(path, ".größe") {
		t.Error(path)
	}
}

func TestEqual(t *testing.T) {
	t.Parallel()
	texts := []string{`null`, `1`, `"1"`, `{}`, `[]`, `{"a":null}`, `{"b":null}`, `{"a":{"a":1}}`, `{"a":{"a":2}}`, `[1,2]`, `[2,1]`, `[{"a":[1]}]`, `[{"a":[2]}]`}
	for _, a := range texts {
		for _, b := range texts {
			var x, y any
			kit.Must(t, json.Unmarshal([]byte(a), &x), json.Unmarshal([]byte(b), &y))
			var c Comparer
			for range 2 {
				if c.Equal(x, y) != (a == b) {
					t.Errorf("%s and %s", a, b)
				}
			}
		}
	}
}

// TestEqualRemembers changes the innermost of two maps after their comparison. A second visit would find them equal.
func TestEqualRemembers(t *testing.T) {
	t.Parallel()
	a := map[string]any{"a": 1}
	b := map[string]any{"a": 2}
	var c Comparer
	if c.Equal(map[string]any{"a": a}, map[string]any{"a": b}) {
		t.Fatal("the outer maps are equal")
	}

	b["a"] = 1
	if c.Equal(a, b) {
		t.Error("the inner maps were compared again")
	}
}
