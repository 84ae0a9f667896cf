package agent

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The SHA-256 is checked for a file that arrives in one upload, and for a file that arrives in several.
func TestReceiveChecksDigest(t *testing.T) {
	t.Parallel()
	sum, size, err := transport.Digest(t.Context(), strings.NewReader("abcdef"))
	kit.Must(t, err)
	for parts, intact := range map[string]bool{"abcdef": true, "abc def": true, "Xbcdef": false, "Xbc def": false, "abc deX": false} {
		s, err := OpenStore(filepath.Join(t.TempDir(), "state", "uploads"))
		kit.Must(t, err)
		t.Cleanup(s.Close)
		var last transport.Arrived
		for part := range strings.FieldsSeq(parts) {
			var in bytes.Buffer
			kit.Must(t, transport.Compress(&in, strings.NewReader(part)))
			kit.Must(t, s.Receive(t.Context(), transport.File{Size: size, SHA256: sum}, &in, func(a transport.Arrived) error {
				last = a
				return nil
			}))
		}
		if last.Complete != intact || last.Wrong == intact {
			t.Errorf("%s: %+v", parts, last)
		}
	}
}
