package ssh

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Group contains what the hosts of one command share: the user's terminal, the user's answers, and the logins to jump
// hosts. The zero value asks no questions.
type Group struct {
	// Ask asks the user, and returns early if its context ends. It is nil if there is no terminal. A program that sets it
	// must handle CalledAsAskpass.
	Ask func(context.Context, Question) (string, error)
	// OwnAskpass lets ssh use the SSH_ASKPASS of the environment instead of Ask.
	OwnAskpass bool
	// Warn prints a warning, or a message of an ssh or sudo that waits. It may be nil, and is called concurrently.
	Warn func(text string)

	terminal    turn              // held from the first question of a login to its end
	passphrases map[string]string // of keys, by the text of ssh's question; guarded by terminal
	password    password
	beat        time.Duration // interval of the heartbeat; 0 is the default

	mu    sync.Mutex
	links []*link // all that are open
	keeps bool    // see KeepLogins
}

// link returns the link to a destination. The caller has to close it. Links to jump hosts are shared.
func (g *Group) link(to destination) (*link, error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	for _, l := range g.links {
		if (to.depth > 0 || g.keeps) && l.destination == to {
			l.users++
			return l, nil
		}
	}

	l, err := newLink(g, to)
	if err != nil {
		return nil, err
	}
	if g.keeps {
		l.users++
	}
	g.links = append(g.links, l)
	return l, nil
}

// KeepLogins keeps the logins of closed nodes for the next Dial, until end is called. Call it before the first Dial.
func (g *Group) KeepLogins() (end func()) {
	g.keeps = true
	return func() {
		g.mu.Lock()
		kept := slices.Clone(g.links)
		g.keeps = false
		g.mu.Unlock()
		for _, l := range kept {
			_ = l.close() // only a directory without data can be left
		}
	}
}

// forget removes one user of a link, and reports whether it was the last one.
func (g *Group) forget(l *link) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	l.users--
	g.links = slices.DeleteFunc(g.links, func(l *link) bool { return l.users == 0 })
	return l.users == 0
}

// online reports whether a host is connected, which shows that the network of this machine works.
func (g *Group) online() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(g.links, func(l *link) bool { return l.depth == 0 && l.connected() != nil })
}

// turn is a mutex for which a caller only waits until its context ends.
type turn struct {
	once sync.Once
	held chan struct{}
}

func (t *turn) take(ctx context.Context) error {
	t.once.Do(func() { t.held = make(chan struct{}, 1) })
	select {
	case t.held <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *turn) release() { <-t.held }
