package disk

import (
	"os"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestLinkInACircle(t *testing.T) {
	t.Parallel()
	h := host{root: t.TempDir()}
	kit.Must(t, os.Symlink("/data", h.local("/link")), os.Symlink("/circle", h.local("/circle")))
	for link, want := range map[string]string{"/link": "/data", "/circle": "/circle"} {
		if got := h.resolve(link); last(got) != want {
			t.Errorf("%s leads to %v", link, got)
		}
	}
}
