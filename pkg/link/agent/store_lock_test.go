package agent

import (
	"bytes"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// An upload whose input is silent ends soon if it is repeated, and otherwise after idleTimeout.
func TestSilentUpload(t *testing.T) {
	sum, size, err := transport.Digest(t.Context(), strings.NewReader("abcdef"))
	kit.Must(t, err)
	for _, repeated := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s, err := OpenStore(filepath.Join(t.TempDir(), "state", "uploads"))
			kit.Must(t, err)
			defer s.Close()
			receive := func(text string, rest io.Reader) (last transport.Arrived) {
				var in bytes.Buffer
				_ = transport.Compress(&in, strings.NewReader(text))
				if err := s.Receive(t.Context(), transport.File{Size: size, SHA256: sum}, io.MultiReader(&in, rest), func(a transport.Arrived) error {
					last = a
					return nil
				}); err != nil {
					t.Error(err)
				}
				return last
			}
			silent, w := io.Pipe()
			defer w.Close()
			began, first := time.Now(), make(chan transport.Arrived, 1)
			go func() { first <- receive("abc", silent) }()
			synctest.Wait()
			if repeated && (!receive("def", new(bytes.Buffer)).Complete || time.Since(began) > 3*yieldTimeout) {
				t.Errorf("the repeated upload is incomplete, or late: %s", time.Since(began))
			}
			if a := <-first; a.Have != 3 || !repeated && time.Since(began) < idleTimeout {
				t.Errorf("%+v after %s", a, time.Since(began))
			}
		})
	}
}
