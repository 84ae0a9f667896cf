package pod

import (
	"bytes"
	"io"
	"sync"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Only an answer above the limit of small ones makes other large answers wait, and only until its end.
func TestLargeInTurn(t *testing.T) {
	t.Parallel()
	for size, want := range map[bounded.Limit]bool{bounded.Answer: false, bounded.Answer + 1: true} {
		var turn sync.Mutex
		answer := &largeInTurn{Reader: bytes.NewReader(make([]byte, size)), turn: &turn}
		_, err := io.Copy(io.Discard, answer)
		kit.Must(t, err)
		if answer.holds != want {
			t.Errorf("%d bytes: it has the turn: %t", size, answer.holds)
		}

		answer.end()
		if !turn.TryLock() {
			t.Errorf("%d bytes: it has kept the turn", size)
		}
	}
}
