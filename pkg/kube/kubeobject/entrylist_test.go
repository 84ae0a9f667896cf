package kubeobject

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// TestEntryList compares lists with sorted slices, at the boundaries of blocks and batches.
func TestEntryList(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, blockLength, blockLength + 1, batchLength, 3*batchLength + 1} {
		var sorter entrySorter
		var want []entry
		for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
			key := fmt.Appendf(nil, "/registry/pods/namespace-%d/%d", i%7, i)
			e := entry{key: key, main: int64(i), sub: int64(i % 3), create: int64(i / 2), size: 500, dir: 15, resource: i % 200}
			if i == 0 { // a damaged record can contain any number
				e.create = math.MaxInt64
			}
			sorter.add(e)
			want = append(want, e)
		}
		slices.SortFunc(want, func(a, b entry) int { return bytes.Compare(a.key, b.key) })
		list := sorter.finish()
		if size := len(slices.Concat(list.blocks...)); list.length != n || size > 100+20*n {
			t.Errorf("%d entries: the list has %d, in %d bytes", n, list.length, size)
		}
		checkFrom(t, list, "", want, n+1)
		for i := n - 1; i >= 0; i -= 13 {
			checkFrom(t, list, string(want[i].key), want[i:], 2)
			checkFrom(t, list, string(want[i].key)+"\x00", want[i+1:], 2)
		}
	}
}

// checkFrom compares up to limit entries, beginning at key.
func checkFrom(t *testing.T, list entryList, key string, want []entry, limit int) {
	t.Helper()
	i := 0
	for e := range list.from(key) {
		if i == len(want) || !reflect.DeepEqual(*e, want[i]) {
			t.Fatalf("from %q: entry %d is %+v", key, i, e)
		}
		i++
		if i == limit {
			return
		}
	}
	if i != len(want) {
		t.Fatalf("from %q: %d entries, want %d", key, i, len(want))
	}
}
