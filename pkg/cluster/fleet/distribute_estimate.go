package fleet

import (
	"context"
	"fmt"
	"math"
	"os"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Assumed rates, in bytes per second.
const (
	linkRate = 20e6 / 8 // of a workstation's link
	fileRate = 50e6     // before compression, where processors and disks are the limit, as between nodes
)

// TransferEstimate is the expected cost of bringing a snapshot to the nodes.
type TransferEstimate struct {
	Seconds        float64 `json:"seconds"`            // if the nodes can connect to each other
	BlockedSeconds float64 `json:"blockedSeconds"`     // if they cannot
	LinkBytes      int64   `json:"linkBytes"`          // of one compressed copy; 0 if the snapshot is on a node
	LinkRate       float64 `json:"linkBytesPerSecond"` // assumed, from the workstation to a node
	Measured       bool    `json:"measured"`           // always false: that rate is assumed
}

// FileSizes are the sizes of a local file, in bytes.
type FileSizes struct{ Plain, Compressed int64 }

// SampleSizes begins to estimate the sizes of a local file, which takes seconds for a large one. The function waits for the result.
func SampleSizes(ctx context.Context, path string) func() (FileSizes, error) {
	result := sync.OnceValues(func() (FileSizes, error) {
		info, err := os.Stat(path)
		if err != nil {
			return FileSizes{}, err
		}
		if !info.Mode().IsRegular() { // a pipe can only be read once
			return FileSizes{}, nil
		}
		compressed, err := compressedSize(ctx, transport.File{Path: path, Size: info.Size()})
		return FileSizes{info.Size(), compressed}, err
	})

	go func() { _, _ = result() }()
	return result
}

// EstimateUpload returns the cost of Distribute for a file on the workstation and a number of receivers.
func EstimateUpload(size FileSizes, receivers int) *TransferEstimate {
	pass := float64(size.Plain) / fileRate
	upload := max(pass, float64(size.Compressed)/linkRate)
	return &TransferEstimate{
		Seconds: math.Ceil(upload + float64(receivers-1)*pass), BlockedSeconds: math.Ceil(float64(receivers) * upload),
		LinkBytes: size.Compressed, LinkRate: linkRate,
	}
}

// EstimatePass returns the cost of Distribute for a file on one of the receivers. It assumes that the file cannot be compressed.
func EstimatePass(size int64, receivers int) *TransferEstimate {
	bytes := float64(size) * float64(receivers-1)
	return &TransferEstimate{Seconds: math.Ceil(bytes / fileRate), BlockedSeconds: math.Ceil(bytes / linkRate), LinkRate: linkRate}
}

// Words returns the estimate and its assumptions as text for the user.
func (e *TransferEstimate) Words() string {
	period := func(seconds float64) string { return notation.Period(time.Duration(seconds) * time.Second) }
	text := "about " + period(e.Seconds)
	if blocked := period(e.BlockedSeconds); blocked != period(e.Seconds) {
		text += ", or " + blocked + " without an open port between the nodes"
	}
	return fmt.Sprintf("%s; assuming %.0f Mbit/s from here", text, e.LinkRate*8/1e6)
}

// compressedSize estimates how many bytes transport.Send needs for a local file, from samples.
func compressedSize(ctx context.Context, f transport.File) (int64, error) {
	const samples, sampleSize = 8, 2 << 20
	file, err := os.Open(f.Path)
	if err != nil {
		return 0, err
	}
	defer file.Close()

	compressor := transport.NewCompressor(file, f.Size)
	var total float64
	step := max(sampleSize, f.Size/samples+1)
	for at := int64(0); at < f.Size; at += step {
		part := min(step, f.Size-at)
		length := min(sampleSize, part)
		begin := at + (part-length)/2

		var written counter
		if err := compressor.Compress(ctx, &written, begin, begin+length); err != nil {
			return 0, fmt.Errorf("read %s: %w", f.Path, err)
		}
		total += float64(written) * float64(part) / float64(length)
	}
	return int64(total), nil
}

// counter counts the bytes that are written to it.
type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}
