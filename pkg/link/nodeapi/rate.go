package nodeapi

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// MeasureRate returns the bytes per second with which data reaches a node. It sends at most budget random bytes, which
// the node does not store, and ends early on a slow link.
func MeasureRate(ctx context.Context, n transport.Node, budget int64) (rate float64, err error) {
	err = transport.Bridge(ctx, n.Name(), func(func()) error {
		running, end := context.WithCancel(ctx)

		r, w := io.Pipe()
		p := &probe{w: w, arrived: make(chan int64), ended: running.Done()}
		measured := make(chan float64)
		go func() {
			rate := p.rate(budget)
			end()
			w.Close()
			measured <- rate
		}()

		reports, stdout := io.Pipe()
		defer stdout.Close()
		go func() {
			p.follow(reports)
			end()
			_, _ = io.Copy(io.Discard, reports)
		}()

		err := n.Run(ctx, transport.Command{Args: []string{"node", "receive", "--discard"}, Stdin: r, Stdout: stdout})
		end()
		r.Close()

		rate = <-measured
		if rate == 0 && err == nil {
			err = fmt.Errorf("%s: %w: it has not confirmed the data", n.Name(), transport.ErrProgram)
		}
		return err
	})
	return rate, err
}

// probe sends bursts of data to node receive --discard.
type probe struct {
	w       io.Writer
	sent    int64
	arrived chan int64      // the totals that the node reports
	ended   <-chan struct{} // closed when the command or the measurement has ended
}

// follow passes on the totals in the reports of the node, up to the first invalid report.
func (p *probe) follow(reports io.Reader) {
	var a transport.Arrived
	for lines := bufio.NewScanner(reports); lines.Scan() && json.Unmarshal(lines.Bytes(), &a) == nil; {
		select {
		case p.arrived <- a.Have:
		case <-p.ended:
		}
	}
}

// rate doubles the size of its bursts, as TCP does with its window, and returns the rate of the last one. It returns 0 if
// the command ends early.
func (p *probe) rate(budget int64) (rate float64) {
	p.burst(1) // waits for the start of the command
	latency, _ := p.burst(1)

	size := budget / 2
	for size > 32<<10 {
		size /= 2
	}

	for size = max(size, 1); p.sent+size <= budget; size *= 2 {
		took, ok := p.burst(size)
		if !ok {
			return 0
		}
		took = max(took-latency, took/10, time.Microsecond)
		rate = float64(size) / took.Seconds()
		if took > time.Second {
			break
		}
	}
	return rate
}

// burst returns the time until the node has confirmed a number of bytes.
func (p *probe) burst(size int64) (took time.Duration, ok bool) {
	data := make([]byte, size)
	rand.Read(data)
	p.sent += size

	began := time.Now()
	go func() { _, _ = p.w.Write(data) }() // only fails after the command has ended
	for {
		select {
		case total := <-p.arrived:
			if total >= p.sent {
				return time.Since(began), true
			}
		case <-p.ended:
			return 0, false
		}
	}
}
