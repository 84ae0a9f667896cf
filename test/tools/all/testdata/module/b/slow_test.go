//go:build slow

package b

import (
	"testing"

	"example.com/m/control"
)

func TestAlone(t *testing.T) { control.Act(t) }

func TestSplit(t *testing.T) {
	t.Run("one", func(t *testing.T) {
		t.Run("x", control.Act)
		t.Run("y", control.Act)
	})
	t.Run("two", control.Act)
}
