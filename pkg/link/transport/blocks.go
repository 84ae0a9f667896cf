package transport

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

const (
	blockSize  = 32 << 10 // bytes
	sumSize    = 8        // bytes; the SHA-256 of the whole file detects a collision
	maxBlocks  = 2048     // in a request
	maxChanged = 128      // in an answer
)

// BlockSums has the checksums of consecutive blocks of the part.
type BlockSums struct {
	Offset int64  `json:"offset"` // of the first block, in bytes
	Sums   []byte `json:"sums"`
}

// BlockChanges has the blocks of the new file that differ.
type BlockChanges struct {
	Differs []bool `json:"differs"` // for each block from the first one; it may end early
	Data    []byte `json:"data"`    // the differing blocks, compressed
}

var errAnswer = errors.New("the node has sent other blocks than were requested")

// read fills block, and returns its checksum.
func read(file io.ReaderAt, block []byte, offset int64) ([]byte, error) {
	_, err := file.ReadAt(block, offset)
	sum := sha256.Sum256(block)
	return sum[:sumSize], err
}

// CompareBlocks returns the blocks of file that have other checksums.
func CompareBlocks(file io.ReaderAt, s BlockSums) (c BlockChanges, err error) {
	var changed, packed bytes.Buffer
	block := make([]byte, blockSize)
	for theirs := range slices.Chunk(s.Sums, sumSize) {
		ours, err := read(file, block, s.Offset+int64(len(c.Differs))*blockSize)
		if err != nil {
			return c, err
		}

		differs := !bytes.Equal(ours, theirs)
		c.Differs = append(c.Differs, differs)
		if differs {
			changed.Write(block)
		}
		if changed.Len() == maxChanged*blockSize {
			break
		}
	}

	err = Compress(&packed, &changed)
	c.Data = packed.Bytes()
	return c, err
}

// UpdateBlocks changes part into the beginning of a file of size bytes. compare calls CompareBlocks for that file.
func UpdateBlocks(part *os.File, size int64, compare func(BlockSums) (BlockChanges, error)) error {
	info, err := part.Stat()
	if err != nil {
		return err
	}

	end := min(info.Size(), size) / blockSize * blockSize
	block := make([]byte, blockSize)
	for s := (BlockSums{}); s.Offset < end; {
		for at := s.Offset + int64(len(s.Sums)/sumSize)*blockSize; at < min(end, s.Offset+maxBlocks*blockSize); at += blockSize {
			sum, err := read(part, block, at)
			if err != nil {
				return err
			}
			s.Sums = append(s.Sums, sum...)
		}

		c, err := compare(s)
		if err != nil {
			return err
		}
		if len(c.Differs) == 0 || len(c.Differs)*sumSize > len(s.Sums) {
			return errAnswer
		}

		if err := c.apply(part, s.Offset); err != nil {
			return err
		}
		s = BlockSums{s.Offset + int64(len(c.Differs))*blockSize, s.Sums[len(c.Differs)*sumSize:]}
	}

	return part.Truncate(end)
}

func (c BlockChanges) apply(part io.WriterAt, offset int64) error {
	data, w := io.Pipe()
	defer data.Close()
	go func() { w.CloseWithError(Decompress(w, bytes.NewReader(c.Data))) }()
	for i, differs := range c.Differs {
		if !differs {
			continue
		}
		if _, err := io.CopyN(io.NewOffsetWriter(part, offset+int64(i)*blockSize), data, blockSize); err != nil {
			return fmt.Errorf("write a changed block: %w", err)
		}
	}
	return nil
}
