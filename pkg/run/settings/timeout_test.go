package settings

import (
	"testing"
	"time"
)

func TestServeFor(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		given time.Duration
		size  int64
		want  time.Duration
	}{
		{serveTimeout, 100 << 20, serveTimeout},
		{serveTimeout, 2 << 30, 11 * time.Minute},
		{time.Second, 2 << 30, time.Second},
	} {
		if got := (Settings{Serve: tc.given}).ServeFor(tc.size); got != tc.want {
			t.Errorf("%+v: %s", tc, got)
		}
	}
}
