package archive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
)

// TestLimitsOfInput accepts headers, keys and prefixes up to their limits, and refuses longer ones.
func TestLimitsOfInput(t *testing.T) {
	t.Parallel()
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	for extra, refused := range []bool{false, true} {
		_, err := readLine(bufio.NewReader(strings.NewReader(strings.Repeat("x", headerLimit-1+extra) + "\n")))
		if errors.Is(err, ErrForged) != refused {
			t.Errorf("a header, %d above the limit: %v", extra, err)
		}
		text := key.ReadingText()
		text += strings.Repeat("#", int(bounded.ArchiveKey)-len(text)+extra)
		if _, err := ParseKey(strings.NewReader(text)); err != nil != refused {
			t.Errorf("a key, %d above the limit: %v", extra, err)
		}
		prefix := strings.Repeat("a/", (maxKey-maxName)/2-1+extra) + "a"
		if err := checkPrefix("s3://bucket/" + prefix); err != nil != refused {
			t.Errorf("a prefix of %d bytes: %v", len(prefix), err)
		}
	}
}

// TestTallySettles loses most keys in two steps. That is one loss unless enough time lies between them.
func TestTallySettles(t *testing.T) {
	t.Parallel()
	for pause, want := range map[time.Duration]bool{settleTime: true, settleTime + time.Second: false} {
		b := &Base{Keys: new(int64(100))}
		tally := newTally(b)
		tally.add(1, b.Taken, turnover{lost: 70})
		tally.add(2, b.Taken.Add(pause), turnover{})
		tally.add(3, b.Taken.Add(pause), turnover{lost: 21})
		if tally.lost(tally.now.keys) != want {
			t.Errorf("after %s, the keys count as lost: %v", pause, !want)
		}
	}
}

// TestHugeValue refuses a value by its length, before it is read.
func TestHugeValue(t *testing.T) {
	t.Parallel()
	revision := binary.AppendUvarint([]byte{0, 1}, (valueLimit+1)<<1)
	const value = "the beginning of the value"
	r := revisionReader{in: bufio.NewReader(bytes.NewReader(append(revision, value...)))}
	if _, err := r.next(); err == nil || r.in.Buffered() != len(value) {
		t.Errorf("%v, with %d bytes left", err, r.in.Buffered())
	}
}
