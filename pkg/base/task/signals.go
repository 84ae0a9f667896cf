package task

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// repeatWindow is how long another SIGINT or SIGTERM counts as a copy of the first one. timeout(1) sends its signal
// twice: to the command, and to the process group. A later signal kills the process.
const repeatWindow = 500 * time.Millisecond

// SignalContext returns a context that ends with SIGINT, SIGTERM or SIGHUP. Only main calls it.
//
// SIGHUP stays ignored under nohup. It never kills, because both the shell and the kernel send it when a terminal
// closes. A closed pipe does not end the context: the write fails with EPIPE, and the command decides.
func SignalContext() context.Context {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // child processes would inherit signal.Ignore

	hangup := make(chan os.Signal, 1)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(hangup, syscall.SIGHUP)
	}
	interrupt := make(chan os.Signal, 1)
	signal.Notify(interrupt, os.Interrupt, syscall.SIGTERM)

	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		<-hangup
		cancel()
	}()
	go func() {
		<-interrupt
		cancel()
		time.Sleep(repeatWindow)
		signal.Stop(interrupt)
	}()
	return ctx
}

// IgnoreHangup makes this process continue after SIGHUP, as nohup does.
func IgnoreHangup() { signal.Ignore(syscall.SIGHUP) }
