package fleet

import (
	"context"
	"fmt"
	"math"
	"os"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Assumed rates, in bytes per second.
const (
	linkRate = 20e6 / 8 // of a workstation's link that was not measured
	fileRate = 50e6     // before compression, where processors and disks are the limit, as between nodes
)

// A measurement of the link sends a share of the compressed file, within limits in bytes.
const (
	probeShare = 16
	minProbe   = 64 << 10 // below it, the link is not measured
	maxProbe   = 4 << 20

	probeTimeout = 15 * time.Second
)

// TransferEstimate is the expected cost of bringing a snapshot to the nodes.
type TransferEstimate struct {
	Seconds        float64 `json:"seconds"`            // if the nodes can connect to each other
	BlockedSeconds float64 `json:"blockedSeconds"`     // if they cannot
	LinkBytes      int64   `json:"linkBytes"`          // of one compressed copy; 0 if the snapshot is on a node
	LinkRate       float64 `json:"linkBytesPerSecond"` // from the workstation to a node
	Measured       bool    `json:"measured"`           // otherwise that rate is assumed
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

// EstimateUpload returns the cost of Distribute for a file on the workstation and a number of receivers. It measures the link to n.
func EstimateUpload(ctx context.Context, sample func() (FileSizes, error), receivers int, n transport.Node) (*TransferEstimate, error) {
	size, err := sample()
	if err != nil {
		return nil, err
	}

	e := &TransferEstimate{LinkBytes: size.Compressed, LinkRate: linkRate}
	if budget := min(size.Compressed/probeShare, maxProbe); budget >= minProbe {
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		if rate, err := nodeapi.MeasureRate(limited, n, budget); err == nil {
			e.LinkRate = math.Ceil(rate)
			e.Measured = true
		}
	}

	pass := float64(size.Plain) / fileRate
	upload := max(pass, float64(size.Compressed)/e.LinkRate)
	e.Seconds = math.Ceil(upload + float64(receivers-1)*pass)
	e.BlockedSeconds = math.Ceil(float64(receivers) * upload)
	return e, ctx.Err()
}

// EstimatePass returns the cost of Distribute for a file on one of the receivers. It assumes that the file cannot be compressed.
func EstimatePass(size int64, receivers int) *TransferEstimate {
	bytes := float64(size) * float64(receivers-1)
	return &TransferEstimate{Seconds: math.Ceil(bytes / fileRate), BlockedSeconds: math.Ceil(bytes / linkRate), LinkRate: linkRate}
}

// Words returns the estimate and its assumptions as text for the user.
func (e *TransferEstimate) Words() string {
	period := func(seconds float64) string { return notation.Period(time.Duration(seconds) * time.Second) }
	origin := "assumed"
	if e.Measured {
		origin = "measured"
	}
	text := "about " + period(e.Seconds)
	if blocked := period(e.BlockedSeconds); blocked != period(e.Seconds) {
		text += ", or " + blocked + " without an open port between the nodes"
	}
	return fmt.Sprintf("%s; %.1f Mbit/s from here (%s)", text, e.LinkRate*8/1e6, origin)
}

// compressedSize estimates how many bytes transport.Send needs for a local file, from samples.
func compressedSize(ctx context.Context, f transport.File) (int64, error) {
	const samples, sampleSize = 8, 2 << 20
	file, err := os.Open(f.Path)
	if err != nil {
		return 0, err
	}
	defer file.Close()

	var total float64
	step := max(sampleSize, f.Size/samples+1)
	for at := int64(0); at < f.Size; at += step {
		part := min(step, f.Size-at)
		length := min(sampleSize, part)
		begin := at + (part-length)/2

		var written counter
		if err := transport.CompressFile(ctx, &written, file, begin, begin+length); err != nil {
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
