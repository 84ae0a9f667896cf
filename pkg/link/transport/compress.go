package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"
)

// magic distinguishes a stream from plain zstd.
const magic = "dns1"

// Sizes in bytes.
const (
	recordSize   = 128 << 10 // of the data in one record; a larger record is refused
	recordWindow = 2 << 20   // of zstd
)

var errFormat = errors.New("the compressed stream is invalid")

// repeat is a part of a block that equals an earlier part of the file. Its source ends before the block begins.
type repeat struct{ gap, length, distance uint64 }

// Compressor compresses parts of a file in ascending order. The parts share one index of the earlier bytes.
type Compressor struct{ finder *finder }

// NewCompressor returns a Compressor for a file with a size in bytes.
func NewCompressor(file io.ReaderAt, size int64) Compressor { return Compressor{newFinder(file, size)} }

// Compress writes the bytes of the file from offset to end, for a receiver that has those before offset.
func (c Compressor) Compress(ctx context.Context, w io.Writer, offset, end int64) error {
	if _, err := io.WriteString(w, magic); err != nil {
		return err
	}
	s := &sender{file: c.finder.file, at: offset, end: end, finder: c.finder}
	return s.compress(ctx, w, never)
}

// compress writes one frame. If stop reports true, it ends the frame early, and returns errSwitch.
func (s *sender) compress(ctx context.Context, w io.Writer, stop func() bool) error {
	options := []zstd.EOption{zstd.WithEncoderConcurrency(2), zstd.WithAllLitEntropyCompression(true)} // for base64, as in the Secrets of Helm
	if s.effort == Light {
		options = []zstd.EOption{zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest)}
	}
	z, err := zstd.NewWriter(w, append(options, zstd.WithWindowSize(recordWindow), zstd.WithEncoderCRC(false))...)
	if err != nil {
		return err
	}

	err = s.writeRecords(ctx, z, stop)
	if closeErr := z.Close(); closeErr != nil {
		return closeErr
	}
	return err
}

// splitter returns the repeats and the new bytes of the block at an offset.
type splitter func(block []byte, at int64) ([]repeat, []byte, error)

func (s *sender) newSplitter(ctx context.Context) (splitter, error) {
	if s.effort == Light {
		return func(block []byte, _ int64) ([]repeat, []byte, error) { return nil, block, nil }, nil
	}
	f := s.finder
	if f == nil {
		f = newFinder(s.file, s.end)
	}
	return f.split, eachBlock(ctx, s.file, max(f.indexed, s.at-history), s.at, func(block []byte, at int64) error {
		f.remember(block, at)
		return nil
	})
}

func (s *sender) writeRecords(ctx context.Context, w io.Writer, stop func() bool) error {
	split, err := s.newSplitter(ctx)
	if err != nil {
		return err
	}

	var record []byte
	return eachBlock(ctx, s.file, s.at, s.end, func(block []byte, at int64) error {
		if stop() {
			return errSwitch
		}

		repeats, fresh, err := split(block, at)
		if err != nil {
			return err
		}
		s.at += int64(len(block))

		record = appendNumbers(record[:0], uint64(len(repeats)), uint64(len(fresh)))
		for _, r := range repeats {
			record = appendNumbers(record, r.gap, r.length, r.distance)
		}
		record = append(record, fresh...)
		_, err = w.Write(record)
		return err
	})
}

func eachBlock(ctx context.Context, file io.ReaderAt, offset, end int64, do func(block []byte, at int64) error) error {
	buffer := make([]byte, recordSize)
	for at := offset; at < end && ctx.Err() == nil; at += recordSize {
		block := buffer[:min(recordSize, end-at)]
		if _, err := file.ReadAt(block, at); err != nil {
			return err
		}
		if err := do(block, at); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// IsCompressed reports whether r has the output of a Compressor. It consumes nothing.
func IsCompressed(r *bufio.Reader) bool {
	start, _ := r.Peek(len(magic)) // the next read fails, too
	return string(start) == magic
}

// DecompressFile writes the bytes from offset on to w, which must append them to file. Begins must be true for r. If the
// stream ends early, DecompressFile has written what it could.
func DecompressFile(w io.Writer, r *bufio.Reader, file io.ReaderAt, offset int64) error {
	if _, err := r.Discard(len(magic)); err != nil {
		return err
	}

	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(recordWindow), zstd.WithDecoderLowmem(false))
	if err != nil {
		return err
	}
	defer z.Close()

	records := bufio.NewReader(z)
	block := make([]byte, recordSize)
	for {
		if _, err := records.Peek(1); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}

		n, readErr := readBlock(block, records, file, offset)
		if _, err := w.Write(block[:n]); err != nil || readErr != nil {
			return errors.Join(err, readErr)
		}
		offset += int64(n)
	}
}

// readBlock decodes one record. It returns the number of valid bytes in block, also with an error.
func readBlock(block []byte, records *bufio.Reader, file io.ReaderAt, at int64) (n int, err error) {
	repeats, rest, err := readRepeats(records, at)
	if err != nil {
		return 0, err
	}

	for _, r := range repeats {
		read, err := io.ReadFull(records, block[n:][:r.gap])
		n += read
		if err != nil {
			return n, err
		}

		read, err = file.ReadAt(block[n:][:r.length], at-int64(r.distance))
		n += read
		if err != nil {
			return n, err
		}
	}

	read, err := io.ReadFull(records, block[n:][:rest])
	return n + read, err
}

// readRepeats reads and checks the start of a record. rest is the number of new bytes after the last repeat.
func readRepeats(records *bufio.Reader, at int64) (repeats []repeat, rest uint64, err error) {
	var count uint64
	if err := readNumbers(records, &count, &rest); err != nil {
		return nil, 0, err
	}
	if count > recordSize/shortest || rest > recordSize || count+rest == 0 {
		return nil, 0, errFormat
	}

	repeats = make([]repeat, count)
	free := recordSize - rest
	for i := range repeats {
		r := &repeats[i]
		if err := readNumbers(records, &r.gap, &r.length, &r.distance); err != nil {
			return nil, 0, err
		}
		if r.gap > rest || r.length < shortest || r.length > min(free, r.distance) || r.distance > uint64(at) {
			return nil, 0, errFormat
		}

		rest -= r.gap
		free -= r.length
	}
	return repeats, rest, nil
}

func appendNumbers(to []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		to = binary.AppendUvarint(to, n)
	}
	return to
}

func readNumbers(r io.ByteReader, numbers ...*uint64) (err error) {
	for _, n := range numbers {
		if *n, err = binary.ReadUvarint(r); err != nil {
			return err
		}
	}
	return nil
}

// CompressSource is a file whose read errors can be distinguished from the errors of a stream.
type CompressSource struct {
	io.ReaderAt
	Err error // of the last failed read
}

// ReadAt implements io.ReaderAt.
func (f *CompressSource) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.ReaderAt.ReadAt(p, at)
	if err != nil {
		f.Err = err
	}
	return n, err
}
