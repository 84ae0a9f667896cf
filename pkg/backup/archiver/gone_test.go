package archiver

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestIsGone expects that the objects decide, and not a list that is incomplete or outdated.
func TestIsGone(t *testing.T) {
	t.Parallel()
	complete := archive.Since{Whole: true, Changes: []archive.Piece{{Name: "1"}, {Name: "2"}}}
	for name, tc := range map[string]struct {
		listed  archive.Since
		deleted string
	}{
		"intact":             {complete, ""},
		"an empty list":      {archive.Since{}, ""},
		"without a base":     {archive.Since{Changes: complete.Changes}, "base"},
		"without a snapshot": {archive.Since{Changes: complete.Changes}, "snapshot"},
		"without a segment":  {archive.Since{Whole: true, Changes: complete.Changes[1:]}, "1"},
		"an outdated list":   {complete, "2"},
	} {
		b, err := bucket.Open(t.Context(), t.TempDir(), bucket.S3Options{})
		kit.Must(t, err)
		for _, object := range slices.DeleteFunc([]string{"1", "2", "base", "snapshot"}, func(name string) bool { return name == tc.deleted }) {
			kit.Must(t, b.Put(t.Context(), "line/day/"+object, strings.NewReader("x"), 1))
		}
		if got := isGone(t.Context(), b, &archive.Head{Line: "line", Folder: "day"}, []string{"1", "2"}, tc.listed); got != (tc.deleted != "") {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
