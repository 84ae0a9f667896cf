package ssh

import (
	"context"
	"sync/atomic"
	"time"
)

// password contains the user's answers to sudo, for all hosts of a group.
type password struct {
	wanted atomic.Bool // by the sudo of any host

	// Only one host at a time tries a password, so that a typo does not lock an account that the hosts share.
	turn     turn              // guards the following fields
	accepted map[string]string // the first password that a host has accepted, by account
	unusable error             // why the user is not asked any more
}

// SudoAsks reports whether the sudo of a host has asked for a password. g may be nil.
func (g *Group) SudoAsks() bool { return g != nil && g.password.wanted.Load() }

// sudoState contains what is known about the sudo of one host.
type sudoState struct {
	asks   atomic.Bool // it has needed a password
	worked atomic.Bool // it has started a command

	turn       turn // held while sudo may be checking a password; guards the following fields
	password   string
	accepted   bool
	unanswered bool // the link has dropped while sudo checked a password that it had not accepted before
	rejected   error
}

// claim is one caller's access to a turn. It can be taken repeatedly.
type claim struct {
	turn *turn
	held bool
}

func (c *claim) take(ctx context.Context) error {
	if c.held {
		return nil
	}
	err := c.turn.take(ctx)
	c.held = err == nil
	return err
}

func (c *claim) release() {
	if c.held {
		c.turn.release()
	}
}

// slowSudo is how long the first sudo of a host waits for the sudo of another host that has not asked anything.
const slowSudo = 2 * time.Second

// queue delays the first sudo of a host while the user answers another one, because sudo counts an abandoned question as
// a failure. s may be nil.
func (s *sudoCall) queue(ctx context.Context) error {
	if s == nil || !s.interactive || s.host.worked.Load() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, slowSudo)
	defer cancel()
	if s.groupTurn.take(limited) != nil && !s.group.wanted.Load() {
		return ctx.Err()
	}
	if err := s.groupTurn.take(ctx); err != nil {
		return err
	}
	s.interactive = s.group.unusable == nil
	return nil
}

// choosePassword returns the answer to a question of sudo. Only an accepted password is used without asking the user.
// lines are sudo's messages before the question.
func (s *sudoCall) choosePassword(ctx context.Context, lines []string) (string, error) {
	if err := s.hostTurn.take(ctx); err != nil {
		return "", err
	}
	if s.host.rejected != nil {
		return "", s.host.rejected
	}
	if s.host.accepted && s.answers == 0 {
		return s.host.password, nil
	}

	s.host.accepted = false
	if err := s.groupTurn.take(ctx); err != nil {
		return "", err
	}
	if s.group.unusable != nil {
		return "", s.group.unusable
	}
	if text, known := s.group.accepted[s.account]; known && s.answers == 0 && !s.host.unanswered {
		return text, nil
	}

	return s.ask(ctx, lines)
}

func (s *sudoCall) ask(ctx context.Context, lines []string) (string, error) {
	g := s.node.link.group
	if err := g.terminal.take(ctx); err != nil {
		return "", err
	}
	defer g.terminal.release()

	where := "the nodes"
	if len(s.group.accepted) > 0 {
		where = s.node.Name()
	}
	text := s.node.link.preface(lines) + "[sudo] password for " + s.account + " on " + where + ": "
	if s.host.unanswered && s.answers == 0 {
		text = "The connection to " + s.node.Name() + " ended before sudo accepted or rejected the password.\n" + text
	}

	answer, err := g.Ask(ctx, Question{Text: text})
	if err != nil && ctx.Err() == nil {
		return "", &failure{cause: noPassword, text: "sudo asks for a password there, and none was given", next: "run it again, and type the password"}
	}
	return answer, err
}

// recordSuccess stores the password with which sudo has started the command, if it has needed one.
func (s *sudoCall) recordSuccess() {
	s.host.worked.Store(true)
	if s.answers == 0 {
		return
	}

	s.host.password = s.password
	s.host.accepted = true
	s.host.unanswered = false
	if !s.groupTurn.held {
		return
	}

	if s.group.accepted == nil {
		s.group.accepted = map[string]string{}
	}
	if _, known := s.group.accepted[s.account]; !known {
		s.group.accepted[s.account] = s.password
	}
}

// recordFailure prevents further attempts that could lock the user's account.
func (s *sudoCall) recordFailure(err error) {
	why := causeOf(err)
	if s.answers == 0 && why != noPassword {
		return
	}
	if !why.lasts() {
		s.host.unanswered = !s.host.accepted
		return
	}

	s.host.rejected = err
	if !s.groupTurn.held || len(s.group.accepted) > 0 {
		return
	}

	switch why {
	case noPassword:
		s.group.unusable = err
	case wrongPassword:
		text := "the password for sudo was not tried, because " + s.node.Name() + " has not accepted it"
		s.group.unusable = &failure{cause: rejected, text: text, next: trySudo}
	}
}
