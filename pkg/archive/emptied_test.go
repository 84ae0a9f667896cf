package archive_test

import (
	"cmp"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// hourly adds n timelines with one snapshot each, as "archive --once" from cron does.
func (s *source) hourly(n int) {
	for range n {
		s.Restored(archive.Forgotten)
		s.Now = s.Now.Add(time.Hour)
		s.ends = append(s.ends, s.Put("hour", nil))
		s.Compact()
		s.Base()
	}
}

// TestCostOfEmptiedTimelines counts the requests of each task after prune has deleted few timelines, and many.
func TestCostOfEmptiedTimelines(t *testing.T) {
	t.Parallel()
	s, costs := newSource(t).days(1), map[string]int{}
	s.versions = true
	for _, n := range []int{5, 15} {
		s.hourly(n)
		policy, to := archive.Policy{Since: s.Now}, newMemory()
		s.prune(s.store, policy)
		s.copy(to, archive.CopyOptions{})
		for name, task := range map[string]func(){
			"restore": func() { s.requireStates(to, s.store, 0) },
			"prune":   func() { s.prune(s.store, policy) },
			"copy":    func() { s.copy(to, archive.CopyOptions{}) },
		} {
			s.store.cost, to.cost = cost{}, cost{}
			task()
			got := s.store.cost.requests + to.cost.requests
			if costs[name] = cmp.Or(costs[name], got); got > costs[name] {
				t.Errorf("%s: %d requests, and %d with fewer timelines", name, got, costs[name])
			}
		}
	}
}

// TestIndexHidesNoMoment asks for a revision of an emptied timeline, before and after the store has brought it back. It
// then begins a timeline among the emptied ones, as a wrong clock does.
func TestIndexHidesNoMoment(t *testing.T) {
	t.Parallel()
	s := newSource(t).days(1)
	s.hourly(6)
	whole := s.store.clone()
	s.prune(s.store, archive.Policy{Since: s.Now, Monthly: copyDay(0)})
	if _, err := restored(t, s.reader(s.store), s.ends[3]); !errors.Is(err, archive.ErrNotCovered) || !strings.Contains(err.Error(), "prune has deleted") {
		t.Errorf("a pruned revision between two timelines: %v", err)
	}
	back := s.store.clone()
	maps.Copy(back.objects, whole.objects)
	s.requireStates(back, whole, s.ends[3])

	s.Now = s.Now.Add(-210 * time.Minute)
	s.hourly(1)
	if got, err := rebuilt(t, s.reader(s.store)); err != nil || got != s.ends[7] {
		t.Errorf("the newest state has revision %d, want %d: %v", got, s.ends[7], err)
	}
}
