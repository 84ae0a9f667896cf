package ssh

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

// The heartbeat notices a connection that has gone silent. ssh's keepalive cannot do that in time: it also limits the wait
// for an approval during the login, and the user's own master may have none.
//
// It counts beats instead of reading the clock, so that a suspended process does not give up its connections.
const (
	beat       = time.Second
	probeAfter = 5  // silent beats
	lostAfter  = 20 // silent beats
)

// pulse is a writer that records that bytes have arrived through a master, which may be nil.
type pulse struct{ master *master }

func (p pulse) Write(data []byte) (int, error) {
	p.master.heard()
	return len(data), nil
}

// heard records that the host has answered, and so have the jump hosts before it. m may be nil.
func (m *master) heard() {
	for ; m != nil; m = m.via {
		m.silence.Store(0)
	}
}

// watch starts the heartbeat of a master, unless it has one.
func (l *link) watch(m *master) {
	m.watched.Do(func() { go l.heartbeat(m) })
}

// heartbeat abandons a master whose host has gone silent. It returns when the master or the link has ended.
func (l *link) heartbeat(m *master) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	quiet := int32(probeAfter)
	if l.depth > 0 { // the probe of a node behind the jump host comes first
		quiet *= 2
	}

	for m.process == nil || !isClosed(m.process.ended) {
		select {
		case <-l.closed:
			return
		case <-time.After(cmp.Or(l.group.beat, beat)):
		}

		switch m.silence.Add(1) {
		case quiet:
			go l.probe(ctx, m)
		case lostAfter:
			close(m.lost)
			m.abandon()
			return
		}
	}
}

// probe asks the server for a subsystem that does not exist. The refusal needs no shell, no disk and no free session.
func (l *link) probe(ctx context.Context, m *master) {
	options := slices.Concat(l.settings().options(), m.options(), []string{"-s"})
	_ = command(ctx, l.ssh, append(l.args(options...), "etcd-restore-heartbeat")...).Run()
	m.heard()
}

// isLost reports whether the heartbeat has abandoned the master. m may be nil.
func (m *master) isLost() bool { return m != nil && isClosed(m.lost) }

// killIfLost ends a process that uses the master when that is lost, because the user's master keeps running. m may be nil.
func (m *master) killIfLost(p *process) {
	if m == nil {
		return
	}
	select {
	case <-m.lost:
		_ = p.cmd.Process.Kill()
	case <-p.ended:
	}
}

// silenceFailure returns the error of the commands of a lost master.
func silenceFailure() *failure {
	return &failure{cause: dropped, text: fmt.Sprintf("it has not answered for %s", lostAfter*beat), next: checkNode}
}
