package output

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// ProgressMode is the format of the progress. It can be used as the value of a flag.
type ProgressMode string

// The modes of --progress. Auto is ProgressBar on a terminal that can redraw lines, and ProgressPlain otherwise.
const (
	ProgressAuto  ProgressMode = "auto"
	ProgressBar   ProgressMode = "bar"
	ProgressPlain ProgressMode = "plain"
	ProgressJSON  ProgressMode = "json"
	ProgressNone  ProgressMode = "none"
)

// ProgressModes returns all modes, for help texts and completion.
func ProgressModes() []string {
	return []string{string(ProgressAuto), string(ProgressBar), string(ProgressPlain), string(ProgressJSON), string(ProgressNone)}
}

func (m *ProgressMode) String() string { return string(*m) }

// Type returns the placeholder for the value in help texts.
func (m *ProgressMode) Type() string { return "mode" }

// Set implements pflag.Value.
func (m *ProgressMode) Set(s string) error { return Choose(m, s, ProgressModes()) }

// On returns the mode for w: for ProgressAuto either ProgressBar or ProgressPlain, otherwise m itself.
func (m ProgressMode) On(w io.Writer) ProgressMode {
	switch {
	case m != ProgressAuto:
		return m
	case Redraws(w):
		return ProgressBar
	}
	return ProgressPlain
}

// renderer draws the progress of an operation.
type renderer interface {
	interval() time.Duration
	draw(s state)
	finish(s state) // draws the last state, whether or not the operation is complete
}

// Progress counts the progress of an operation and draws it regularly. It implements the Progress
// interfaces of the packages in pkg/. Its methods can be called from any goroutine.
type Progress struct {
	renderer renderer
	now      func() time.Time

	mu   sync.Mutex // guards work
	work *work
}

// work is an operation between Start and Finish.
type work struct {
	what  string
	total int64
	start time.Time
	done  atomic.Int64
	stop  chan struct{}
	idle  sync.WaitGroup // waits for the goroutine that draws
}

// NewProgress returns a reporter that draws on w.
func NewProgress(mode ProgressMode, w io.Writer) *Progress {
	r := &Progress{now: time.Now}
	switch mode.On(w) {
	case ProgressBar:
		r.renderer = &bar{w: w}
	case ProgressJSON:
		r.renderer = &jsonLines{w: w}
	case ProgressPlain:
		r.renderer = &plain{w: w}
	default:
		r.renderer = silent{}
	}
	return r
}

// Start begins an operation of total bytes, or of unknown size if total is not positive. If another
// operation has not been finished yet, Start finishes it.
func (r *Progress) Start(what string, total int64) {
	r.Finish()
	w := &work{what: what, total: total, start: r.now(), stop: make(chan struct{})}
	r.mu.Lock()
	r.work = w
	r.mu.Unlock()
	w.idle.Go(func() { r.tick(w) })
}

// Add adds n bytes to the progress.
func (r *Progress) Add(n int64) {
	r.mu.Lock()
	w := r.work
	r.mu.Unlock()
	if w != nil {
		w.done.Add(n)
	}
}

// Finish draws the last state and ends the operation. It does nothing if there is none, so callers can both
// defer and call it.
func (r *Progress) Finish() {
	r.mu.Lock()
	w := r.work
	r.work = nil
	r.mu.Unlock()
	if w == nil {
		return
	}
	close(w.stop)
	w.idle.Wait()
	r.renderer.finish(r.state(w))
}

func (r *Progress) tick(w *work) {
	t := time.NewTicker(r.renderer.interval())
	defer t.Stop()
	for {
		select {
		case <-w.stop:
			return
		case <-t.C:
			r.renderer.draw(r.state(w))
		}
	}
}

// state is the progress of an operation at one point in time.
func (r *Progress) state(w *work) state {
	return state{what: w.what, done: w.done.Load(), total: w.total, elapsed: r.now().Sub(w.start)}
}

// state is the work at one moment.
type state struct {
	what        string
	done, total int64
	elapsed     time.Duration
}

// percent returns 0 to 100, or -1 if the total is unknown.
func (s state) percent() int {
	if s.total <= 0 {
		return -1
	}
	return int(min(100, 100*float64(s.done)/float64(s.total)))
}

// rate returns the average rate since the start, in bytes per second.
func (s state) rate() float64 {
	if s.elapsed <= 0 {
		return 0
	}
	return float64(s.done) / s.elapsed.Seconds()
}

// left returns the estimated remaining time. It is negative if that is unknown, which includes the first
// two seconds.
func (s state) left() time.Duration {
	rate := s.rate()
	if s.total <= 0 || rate <= 0 || s.elapsed < 2*time.Second {
		return -1
	}
	return time.Duration(float64(max(0, s.total-s.done)) / rate * float64(time.Second))
}
