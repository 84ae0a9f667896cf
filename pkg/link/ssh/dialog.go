package ssh

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
)

// errUnanswered is returned if the user has ended the input at a question.
var errUnanswered = errors.New("the question was not answered")

// dialog passes the questions of one login to the user. The zero value is for an ssh that does not log in.
type dialog struct {
	options []string // for ssh
	program string   // for SSH_ASKPASS
	socket  string   // "" if the dialog receives no questions

	waiting  atomic.Int32 // number of questions without an answer
	answered atomic.Bool  // sudo has received an answer since the last check
	unseen   messages
	failed   chan error // receives the reason why a question gets no answer

	link     *link
	listener io.Closer
	stop     context.CancelFunc
	mu       sync.Mutex
	asked    map[string]bool // by text; not nil while this login has the terminal
}

// newDialog returns the dialog for a login. direct is false if a proxy of ssh may have questions, too. Close the dialog.
func (l *link) newDialog(ctx context.Context, direct bool) (*dialog, error) {
	d := &dialog{link: l, failed: make(chan error)}
	timeout := l.settings().connectTimeout(l.destination)
	switch {
	case l.group.OwnAskpass:
	case l.group.Ask == nil || isClosed(l.closed):
		d.options = []string{"-o", "BatchMode=yes"}
	default:
		if err := d.listen(ctx); err != nil {
			return nil, err
		}
		if !direct { // ssh's limit would run while the user answers the proxy
			timeout = 0
		}
	}

	d.options = append(d.options, "-o", "ConnectTimeout="+seconds(timeout))
	return d, nil
}

func (d *dialog) listen(ctx context.Context) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}

	d.program = program
	d.socket = d.link.newSocket()
	ctx, d.stop = context.WithCancel(context.WithoutCancel(ctx))

	d.listener, err = listenForQuestions(d.socket, func(q Question) (string, error) {
		text, err := d.answer(ctx, q)
		if err != nil { // ssh must end first, because it would try an empty password
			select {
			case d.failed <- errUnanswered:
			case <-ctx.Done():
			}
			<-ctx.Done()
		}
		return text, err
	})
	return err
}

// environment adds the variables for ssh.
func (d *dialog) environment(env []string) []string {
	switch {
	case d.socket != "":
		return askpassEnvironment(env, d.program, d.socket)
	case d.link != nil && d.link.group.OwnAskpass:
		return env
	}
	return append(env, "SSH_ASKPASS_REQUIRE=never") // BatchMode does not reach the ssh of a proxy
}

// answer asks the user. Only the passphrase of a key is used again, because other answers may be valid once, or on one host.
func (d *dialog) answer(ctx context.Context, q Question) (string, error) {
	d.waiting.Add(1)
	defer d.waiting.Add(-1)
	d.mu.Lock()
	defer d.mu.Unlock()

	if err := ctx.Err(); err != nil {
		return "", err
	}

	g := d.link.group
	if d.asked == nil {
		if err := g.terminal.take(ctx); err != nil {
			return "", err
		}
		d.asked = map[string]bool{}
	}

	again := d.asked[q.Text]
	d.asked[q.Text] = true
	if text, known := g.passphrases[q.Text]; known && !again {
		return text, nil
	}

	preface := d.link.preface(d.unseen.take(0))
	text, err := g.Ask(ctx, Question{Text: preface + NameOf(d.link.host) + ": " + q.Text, Kind: q.Kind})
	if err == nil && strings.HasPrefix(q.Text, "Enter passphrase for key ") && d.link.settings().labelsQuestions() {
		if g.passphrases == nil {
			g.passphrases = map[string]string{}
		}
		g.passphrases[q.Text] = text
	}
	return text, err
}

// close withdraws an open question, and gives the terminal to the next login. Further calls do nothing.
func (d *dialog) close() {
	if d.listener == nil {
		return
	}
	_ = d.listener.Close()
	d.listener = nil
	d.stop()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.asked != nil {
		d.link.group.terminal.release()
	}
}
