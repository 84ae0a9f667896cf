package headroom

import (
	"runtime"
	"testing"
)

func TestCollectionIsLate(t *testing.T) {
	Keep()
	runtime.GC()

	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	if stats.NextGC < 20<<20 {
		t.Errorf("the next collection begins at %d bytes", stats.NextGC)
	}
}
