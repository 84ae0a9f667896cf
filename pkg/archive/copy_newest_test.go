package archive_test

import (
	"errors"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestCopyStaysRestorable lets the source of a copy get new timelines in each way. The newest state of the copy can still be restored.
func TestCopyStaysRestorable(t *testing.T) {
	t.Parallel()
	h, common := inMemory(t)
	folder, end := h.base(2)
	_, end = h.changes(folder, end, 4)

	const refused = -1
	want := map[string]int64{"a lost link": 31, "a damaged link": 31, "emptied and begun again": refused}
	all := arrangements(30)
	all["emptied and begun again"] = func(s *side) {
		s.store.drop(s.store.names()...)
		s.grow(6) // the archiver has not noticed the loss yet
		s.line, s.begun = archive.NewLine(s.at(30)), false
		s.rebase(30)
	}

	for name, arrange := range all {
		s := &side{*h, common.clone(), folder, end}
		s.archive = &archive.Archive{Bucket: s.store}
		s.recorders, s.until = map[string]*archive.Recorder{}, map[string]time.Time{}
		arrange(s)

		to := common.clone()
		for _, accept := range []bool{false, true, false} {
			r := &requests{}
			_, err := (&source{t: t, store: s.store}).try(to, archive.CopyOptions{Accept: accept}, r)
			if want[name] != refused {
				kit.Must(t, err)
			} else if !errors.Is(err, archive.ErrOtherArchive) || r.puts() > 0 {
				t.Errorf("%s: %v, after %d uploads", name, err, r.puts())
			}

			past, err := (&archive.Archive{Bucket: to, Sure: true}).Recall(t.Context(), archive.Moment{}, nil)
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			past.Close()
			if want[name] > 0 && past.State.Revision != want[name] {
				t.Errorf("%s: the copy has revision %d", name, past.State.Revision)
			}
		}
	}
}
