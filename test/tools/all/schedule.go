package main

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
)

// runParts starts the parts in their order, and adds their attempts to h. Tests often wait for a timeout or a kubelet,
// so up to jobs parts run simultaneously. While a part runs, the next one only starts when hasRoom returns true.
// Parts without labs never run beside labs, which would take the processors from their servers.
func runParts(ctx context.Context, parts []part, h *history, jobs int, hasRoom func(context.Context) bool, out io.Writer) (err error) {
	type end struct {
		attempts []*attempt
		err      error
	}
	waiting := slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return len(h.pending(p)) == 0 })
	ended, running := make(chan end, len(waiting)), 0
	labs := false // the running parts have labs
	out = &lockedWriter{w: out}
	for {
		more := len(waiting) > 0 && err == nil && ctx.Err() == nil
		mixes := more && running > 0 && waiting[0].labs != labs
		full := running >= max(jobs, 1) || mixes
		switch {
		case !more && running == 0:
			return cmp.Or(err, context.Cause(ctx))
		case !more || full || len(ended) > 0:
			e := <-ended
			running--
			h.attempts, err = append(h.attempts, e.attempts...), cmp.Or(err, e.err)
		case running == 0 || hasRoom(ctx):
			p, own, known := waiting[0], *h, len(h.attempts)
			own.attempts = slices.Clone(h.attempts) // no test is in two parts, so the parts are independent
			waiting, running, labs = waiting[1:], running+1, p.labs
			go func() {
				err := runPart(ctx, p, &own, out)
				ended <- end{own.attempts[known:], err}
			}()
		}
	}
}

// lockedWriter lets several goroutines write to w.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(data []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(data)
}
