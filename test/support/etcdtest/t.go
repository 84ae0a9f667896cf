package etcdtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
)

// T is the part of *testing.T that this package needs. [Run] provides one to programs that are not tests.
type T interface {
	Context() context.Context
	Helper()
	Logf(format string, args ...any)
	Fatalf(format string, args ...any)
	Skipf(format string, args ...any)
	Failed() bool
	Cleanup(func())
	TempDir() string
}

// Run calls f and then the cleanups in reverse order. It returns the error with which f failed or skipped. logf receives
// the log.
func Run(ctx context.Context, logf func(format string, args ...any), f func(T)) error {
	p := &program{ctx: ctx, logf: logf}
	done := make(chan struct{})
	// Fatalf ends this goroutine, and so f.
	go func() {
		defer close(done)
		defer p.cleanup()
		f(p)
	}()
	<-done
	return p.err
}

// program is the T of a program. It must only be used by one goroutine.
type program struct {
	ctx      context.Context
	logf     func(format string, args ...any)
	err      error
	cleanups []func()
}

func (p *program) Context() context.Context        { return p.ctx }
func (p *program) Helper()                         {}
func (p *program) Logf(format string, args ...any) { p.logf(format, args...) }
func (p *program) Skipf(format string, a ...any)   { p.Fatalf(format, a...) }
func (p *program) Failed() bool                    { return p.err != nil }
func (p *program) Cleanup(f func())                { p.cleanups = append(p.cleanups, f) }

func (p *program) Fatalf(format string, args ...any) {
	p.err = errors.Join(p.err, fmt.Errorf(format, args...))
	runtime.Goexit()
}

func (p *program) TempDir() string {
	dir, err := os.MkdirTemp("", "etcd-restore-")
	if err != nil {
		p.Fatalf("%v", err)
	}
	p.Cleanup(func() { p.err = errors.Join(p.err, os.RemoveAll(dir)) })
	return dir
}

// cleanup runs the cleanups in reverse order. If one fails, it runs the others anyway.
func (p *program) cleanup() {
	last := len(p.cleanups) - 1
	if last < 0 {
		return
	}
	f := p.cleanups[last]
	p.cleanups = p.cleanups[:last]
	defer p.cleanup()
	f()
}
