package cli

import (
	"time"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// patience is the duration after which progress is shown.
const patience = time.Second

// SlowProgress shows progress only if the work turns out to be slow.
type SlowProgress struct {
	Reporter *output.Progress

	what        string
	total, done int64
	since       time.Time
	told        bool
}

// Start begins a piece of work.
func (p *SlowProgress) Start(what string, total int64) {
	*p = SlowProgress{Reporter: p.Reporter, what: what, total: total, since: time.Now()}
}

// Add counts n more bytes as done.
func (p *SlowProgress) Add(n int64) {
	p.done += n
	switch {
	case p.told:
		p.Reporter.Add(n)
	case time.Since(p.since) > patience:
		p.told = true
		p.Reporter.Start(p.what, p.total)
		p.Reporter.Add(p.done)
	}
}

// Finish ends the piece of work.
func (p *SlowProgress) Finish() { p.Reporter.Finish() }
