package transport

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"
)

// Effort is how much processor time a sender spends on compression.
type Effort int

// The efforts.
const (
	Thorough Effort = iota // for the link of a workstation
	Light                  // between nodes: no repeats, and the fastest level of zstd
)

// sampleSize returns the number of compressed bytes after which a link is judged.
func (e Effort) sampleSize() int64 {
	if e == Light {
		return 2 << 20 // a wrong judgment costs little there
	}
	return 8 << 20 // more than the buffers of the link hold
}

// headStart is how far uncompressed data may fall behind, because a receiver pauses to sync.
const headStart = 500 * time.Millisecond

// SendAdaptive is like Compressor.Compress, but stops compressing for as long as the file arrives sooner that way.
func SendAdaptive(ctx context.Context, w io.Writer, file io.ReaderAt, offset, end int64, effort Effort) error {
	if _, err := io.WriteString(w, magic); err != nil {
		return err
	}
	s := &sender{file: file, at: offset, end: end, effort: effort}
	link := &meter{to: w, begun: time.Now(), sample: effort.sampleSize()}
	if err := s.compress(ctx, link, link.isFast); !errors.Is(err, errSwitch) {
		return err
	}
	perBlock := time.Since(link.begun) / time.Duration(max(1, (s.at-offset)/recordSize))
	if err := s.sendPlain(ctx, w, perBlock); !errors.Is(err, errSwitch) {
		return err
	}
	return s.compress(ctx, w, never)
}

// errSwitch ends a part of a stream before the end of the file.
var errSwitch = errors.New("the rest is sent in another way")

func never() bool { return false }

// sender writes the frames of one stream.
type sender struct {
	file    io.ReaderAt
	at, end int64 // offsets of the part that is still to be sent
	effort  Effort
	finder  *finder // nil: each compressed frame has a new one
}

// plainFrame begins a zstd frame with a window of 1 MiB, and without a checksum (RFC 8878, 3.1.1).
const plainFrame = "\x28\xb5\x2f\xfd\x00\x50"

// sendPlain writes uncompressed frames. It returns errSwitch if the blocks take longer than perBlock each.
func (s *sender) sendPlain(ctx context.Context, w io.Writer, perBlock time.Duration) error {
	due := time.Now().Add(headStart)
	var frame []byte
	return eachBlock(ctx, s.file, s.at, s.end, func(block []byte, _ int64) error {
		if time.Now().After(due) {
			return errSwitch
		}
		due = due.Add(perBlock)

		frame = append(frame[:0], plainFrame...)
		frame = appendRawBlock(frame, appendNumbers(nil, 0, uint64(len(block))), false)
		frame = appendRawBlock(frame, block, true)
		s.at += int64(len(block))
		_, err := w.Write(frame)
		return err
	})
}

// appendRawBlock appends an uncompressed zstd block (RFC 8878, 3.1.1.2).
func appendRawBlock(frame, data []byte, last bool) []byte {
	header := len(data) << 3
	if last {
		header |= 1
	}
	frame = append(frame, byte(header), byte(header>>8), byte(header>>16))
	return append(frame, data...)
}

// meter measures a link.
type meter struct {
	to      io.Writer
	begun   time.Time
	sample  int64        // bytes
	written atomic.Int64 // bytes
	waited  atomic.Int64 // nanoseconds in Write
}

func (m *meter) Write(p []byte) (int, error) {
	begun := time.Now()
	n, err := m.to.Write(p)
	m.waited.Add(int64(time.Since(begun)))
	m.written.Add(int64(n))
	return n, err
}

// isFast reports whether the link has mostly waited for the compression. The rate of the compressed bytes does not show
// that: it is also low if the processor is busy, as during an outage.
func (m *meter) isFast() bool {
	waited := time.Duration(m.waited.Load())
	return m.written.Load() >= m.sample && waited <= time.Since(m.begun)/2
}
