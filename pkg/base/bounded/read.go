package bounded

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ErrTooLarge is returned if the input exceeds its limit.
var ErrTooLarge = errors.New("it is larger than the limit")

func tooLarge(limit Limit) error {
	err := fmt.Errorf("%w of %s", ErrTooLarge, limit)
	return hint.New(err, "check that the path or address is the intended one; to see all limits, run: %s", hint.Help("limits"))
}

// Reader returns a reader of r that fails with ErrTooLarge after limit bytes, unless r ends there.
func Reader(r io.Reader, limit Limit) io.Reader {
	return &reader{from: io.LimitedReader{R: r, N: int64(limit) + 1}, limit: limit}
}

type reader struct {
	from  io.LimitedReader // allows one byte more than limit
	limit Limit
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if r.from.N == 0 {
		return max(n-1, 0), tooLarge(r.limit)
	}
	return n, err
}

// Read returns the content of r. A refusal needs hardly more memory than limit, because Read joins its chunks only at
// the end.
func Read(r io.Reader, limit Limit) ([]byte, error) {
	const (
		firstChunk   = 1 << 10
		largestChunk = 1 << 20
	)

	r = Reader(r, limit)
	var full [][]byte
	chunk := make([]byte, 0, firstChunk)
	for {
		n, err := r.Read(chunk[len(chunk):cap(chunk)])
		chunk = chunk[:len(chunk)+n]
		if err == io.EOF { // not errors.Is: the error of a broken connection may wrap io.EOF
			return join(full, chunk), nil
		}
		if err != nil {
			return nil, err
		}

		if len(chunk) == cap(chunk) {
			full = append(full, chunk)
			chunk = make([]byte, 0, min(2*len(chunk), largestChunk))
		}
	}
}

// join never returns nil, because callers use nil for a missing file.
func join(full [][]byte, last []byte) []byte {
	if len(full) == 0 {
		return last
	}
	return bytes.Join(append(full, last), nil)
}
