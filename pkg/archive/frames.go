package archive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"
)

// ErrDamagedFrame is returned if compressed data was changed or cut off.
var ErrDamagedFrame = errors.New("cannot be decompressed")

const (
	frameSize = 4 << 20                       // another frame begins after this many bytes, before compression
	maxPacked = frameSize + frameSize>>8 + 64 // a larger compressed frame is refused
	maxWindow = 32 << 20                      // zstd data with a larger window is refused
	parallel  = 4                             // processors; the single writer cannot keep up with more
)

// head begins a skippable frame in front of each compressed frame. Its content, which follows, is the size of
// the compressed frame. Other decoders skip it. pzstd writes the same.
var head = []byte("\x50\x2a\x4d\x18\x04\x00\x00\x00")

// compressFrames compresses in, with one processor.
func compressFrames(out io.Writer, in io.Reader) error {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	defer enc.Close()

	var plain bytes.Buffer
	plain.Grow(frameSize + bytes.MinRead)
	var packed []byte

	for {
		plain.Reset()
		n, ended := io.CopyN(&plain, in, frameSize)
		if ended != nil && ended != io.EOF {
			return ended
		}

		if n > 0 {
			packed = enc.EncodeAll(plain.Bytes(), packed[:0])
			if _, err := out.Write(binary.LittleEndian.AppendUint32(bytes.Clone(head), uint32(len(packed)))); err != nil {
				return err
			}
			if _, err := out.Write(packed); err != nil {
				return err
			}
		}

		if ended != nil {
			return nil
		}
	}
}

// decompressFrames decompresses zstd data: frames of compressFrames in parallel, any other data in one stream.
func decompressFrames(out io.Writer, in io.Reader) error {
	from := bufio.NewReaderSize(in, 1<<16)
	if first, _ := from.Peek(len(head)); bytes.Equal(first, head) {
		return decompress(out, from)
	}

	dec, err := zstd.NewReader(from, zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return err
	}
	defer dec.Close()

	_, err = dec.WriteTo(out)
	if errors.Is(err, zstd.ErrCRCMismatch) || errors.Is(err, zstd.ErrMagicMismatch) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("%w: %w", ErrDamagedFrame, err)
	}
	return err
}

// frame is a frame that is being decompressed. Its buffers are reused.
type frame struct {
	packed, plain []byte
	err           error
}

// decompress decompresses the frames of compressFrames. One goroutine reads them, another one per frame
// decompresses it, and decompress itself writes them in order.
func decompress(out io.Writer, in io.Reader) error {
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(parallel), zstd.WithDecoderMaxMemory(frameSize))
	if err != nil {
		return err
	}
	defer dec.Close()

	frames := make(chan chan *frame, min(parallel, runtime.GOMAXPROCS(0)))
	buffers := sync.Pool{New: func() any { return new(frame) }}
	var stop atomic.Bool
	var reader errgroup.Group

	reader.Go(func() error {
		defer close(frames)
		for !stop.Load() {
			f := buffers.Get().(*frame)
			if err := f.read(in); err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}

			done := make(chan *frame, 1)
			go func() {
				f.plain, f.err = dec.DecodeAll(f.packed, f.plain[:0])
				done <- f
			}()
			frames <- done
		}
		return nil
	})

	var failed error
	for done := range frames { // continue after an error, because the reader blocks until its frames are received
		f := <-done
		switch {
		case failed != nil:
		case f.err != nil:
			failed = fmt.Errorf("%w: %w", ErrDamagedFrame, f.err)
		default:
			_, failed = out.Write(f.plain)
		}
		stop.Store(failed != nil)
		buffers.Put(f)
	}

	readErr := reader.Wait()
	if failed != nil {
		return failed
	}
	return readErr
}

// read reads the next frame. It returns io.EOF if there is none.
func (f *frame) read(in io.Reader) error {
	var header [12]byte
	if _, err := io.ReadFull(in, header[:]); err == io.EOF {
		return err
	} else if err != nil {
		return damaged(err)
	}
	size := binary.LittleEndian.Uint32(header[len(head):])
	if !bytes.HasPrefix(header[:], head) || size > maxPacked {
		return fmt.Errorf("%w: the size of a frame is missing", ErrDamagedFrame)
	}
	f.packed = slices.Grow(f.packed[:0], int(size))[:size]
	_, err := io.ReadFull(in, f.packed)
	return damaged(err)
}

// damaged returns ErrDamagedFrame if the data ends too early. It returns other errors unchanged.
func damaged(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF { // as io.ReadFull returns them
		return fmt.Errorf("%w: %w", ErrDamagedFrame, io.ErrUnexpectedEOF)
	}
	return err
}
