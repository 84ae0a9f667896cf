package safety_test

import (
	"errors"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
)

// TestMinorKeepsRevision checks that a minor version is only enough if all of its patch versions are safe.
func TestMinorKeepsRevision(t *testing.T) {
	t.Parallel()
	for minor, want := range map[string]error{"": safety.ErrVersion, "3.4": safety.ErrVersion, "3.5": safety.ErrVersion, "3.6": nil, "3.7": nil} {
		if err := safety.MinorKeepsRevision(minor, "the StatefulSet"); !errors.Is(err, want) {
			t.Errorf("%q: %v", minor, err)
		}
	}
}
