package notation_test

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

func TestBelow(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		path, dir, rest string
		inside          bool
	}{
		{"/a", "/a", "", true},
		{"/a/b/c", "/a", "b/c", true},
		{"/a/b", "/a/", "b", true},
		{"/a", "/", "a", true},
		{"/ab", "/a", "", false},
		{"/a", "/a/b", "", false},
	} {
		if rest, inside := notation.Below(c.path, c.dir); inside != c.inside || inside && rest != c.rest {
			t.Errorf("%s in %s: %q, %t", c.path, c.dir, rest, inside)
		}
	}
}
