package setrestore

import (
	"testing"
	"time"
)

func TestLargeSnapshotGetsMoreTime(t *testing.T) {
	t.Parallel()
	var plan Plan
	plan.Decision.Snapshot.Size = 2 << 30
	if r := newRestoring(&driver{Options: Options{Serve: 3 * time.Minute}}, &plan, nil); r.Serve != 11*time.Minute {
		t.Errorf("the pods get %s", r.Serve)
	}
}
