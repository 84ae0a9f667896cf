package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"
)

// TestWindow decompresses the frames of other programs, which can ask for any amount of memory.
func TestWindow(t *testing.T) {
	t.Parallel()
	for exponent, want := range map[byte]bool{25: true, 26: false} {
		empty := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, (exponent - 10) << 3, 1, 0, 0} // magic, flags, window, last block
		if err := decompressFrames(io.Discard, bytes.NewReader(empty)); (err == nil) != want {
			t.Errorf("a window of 2^%d bytes: %v", exponent, err)
		}
	}
}

func TestLargestFrame(t *testing.T) {
	t.Parallel()
	for size, want := range map[uint32]error{maxPacked: nil, maxPacked + 1: ErrDamagedFrame} {
		in := append(binary.LittleEndian.AppendUint32(bytes.Clone(head), size), make([]byte, size)...)
		if err := new(frame).read(bytes.NewReader(in)); !errors.Is(err, want) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
