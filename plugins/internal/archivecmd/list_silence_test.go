package archivecmd

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// TestSilences checks that periods without an archiver are found, and that a long --interval is not one.
func TestSilences(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 12, 18, 12, 0, 0, 0, time.UTC)
	between := func(seconds ...int) (all []silence) {
		for pair := range slices.Chunk(seconds, 2) {
			all = append(all, silence{noon.Add(time.Duration(pair[0]) * time.Second), noon.Add(time.Duration(pair[1]) * time.Second)})
		}
		return all
	}
	for name, tc := range map[string]struct {
		snapshots, changes []int // seconds
		want               []silence
	}{
		"nothing yet":             {[]int{0}, nil, []silence{}},
		"all the time":            {[]int{0, 22}, []int{10, 20, 31, 40}, []silence{}},
		"every five minutes":      {[]int{0}, []int{300, 600, 905, 1200}, []silence{}},
		"begun with five minutes": {[]int{0}, []int{300}, []silence{}},
		"a snapshot more":         {[]int{0, 450}, []int{300, 600, 905, 1200}, []silence{}},
		"no archiver":             {[]int{0}, []int{10, 20, 500, 510, 520, 530}, between(20, 500)},
		"a snapshot in between":   {[]int{0, 200}, []int{10, 20, 500, 510, 520, 530}, between(20, 200, 200, 500)},
		"only snapshots":          {[]int{0, 3600, 7200}, nil, between(0, 3600, 3600, 7200)},
		"an archiver has ended":   {[]int{0, 3600}, []int{10, 20, 30}, between(30, 3600)},
	} {
		l := &archive.Line{}
		for _, s := range tc.snapshots {
			l.Bases = append(l.Bases, &archive.Folder{Taken: noon.Add(time.Duration(s) * time.Second)})
		}
		for i, s := range tc.changes { // changes after different snapshots may overlap
			f := l.Bases[i%len(l.Bases)]
			f.Changes = append(f.Changes, archive.Piece{Until: noon.Add(time.Duration(s) * time.Second)})
		}
		if diff := cmp.Diff(tc.want, silences(l)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
