package kubelog

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestShrink checks that the last version of a key is still known after the spool was rebuilt.
func TestShrink(t *testing.T) {
	t.Parallel()
	for size, rebuilt := range map[int64]bool{minRebuild - 1: false, minRebuild: true} {
		s, err := newSpool()
		kit.Must(t, err)
		r := &reader{spool: s, last: map[string]int64{"deleted": none, "owned": made}}
		for _, value := range []string{"old", "new"} {
			for _, key := range []string{"a", "b"} {
				r.last[key], err = s.add(version{key: key, value: []byte(key + value)})
				kit.Must(t, err)
			}
		}
		s.size = size
		kit.Must(t, s.out.Flush(), s.file.Truncate(size), r.shrink())
		for _, key := range []string{"a", "b"} {
			if v, err := r.spool.read(r.last[key]); err != nil || string(v.value) != key+"new" {
				t.Errorf("%d bytes: %s is %q: %v", size, key, v.value, err)
			}
		}
		if (r.spool.size < size) != rebuilt || r.last["owned"] != made {
			t.Errorf("%d bytes have become %d, with %v", size, r.spool.size, r.last)
		}
		r.spool.close()
	}
}

func TestManagerOfLateChange(t *testing.T) {
	t.Parallel()
	then := time.Date(2026, 12, 20, 14, 32, 0, 0, time.UTC)
	fields := []metav1.ManagedFieldsEntry{
		{Manager: "helm", Time: &metav1.Time{Time: then}, FieldsV1: metav1.NewFieldsV1("{}")},
	}
	for after, want := range map[time.Duration]string{2 * time.Second: "helm", 3 * time.Second: ""} {
		if got := manager(fields, fields, then.Add(after)); got != want {
			t.Errorf("after %s: %q", after, got)
		}
	}
}
