package pod

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// limit is how long a request is repeated. It is shorter than the timeouts of the clients for pods, so that they get the
// cause.
const limit = 10 * time.Second

// APILink is the link of one command. It only waits for an API server that has answered since the last long outage, because
// one that is down must not delay a recovery.
type APILink struct {
	up        atomic.Bool
	first     sync.Once    // later requests use the connection of the first one
	handshake atomic.Int64 // duration of the last one for a command in a pod
	large     sync.Mutex   // held while an answer above bounded.Answer is read
}

// Bridged returns a configuration whose clients use the link. They cannot watch, because they read each answer to its end.
// l may be nil.
func (l *APILink) Bridged(config *rest.Config) *rest.Config {
	if l == nil {
		return config
	}
	config = rest.CopyConfig(config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return bridge{l, next} })
	return config
}

// IsDrop reports whether a request has failed because of the network.
func IsDrop(err error) bool {
	if op, is := errors.AsType[*net.OpError](err); is {
		return op.Op != "remote error" // an alert of TLS is an answer
	}
	if closed, is := errors.AsType[*websocket.CloseError](err); is { // the stream of a command in a pod
		return closed.Code == websocket.CloseAbnormalClosure
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(dropped))
}

// dropped is the error of a request to an API server that has answered earlier ones. Many errors of a broken connection
// have no exported type in net/http.
type dropped struct{ error }

func (d dropped) Unwrap() error { return d.error }

type bridge struct {
	link *APILink
	next http.RoundTripper
}

// WrappedRoundTripper lets client-go find the settings of TLS.
func (b bridge) WrappedRoundTripper() http.RoundTripper { return b.next }

func (b bridge) RoundTrip(r *http.Request) (answer *http.Response, err error) {
	if strings.HasSuffix(r.URL.Path, "/exec") { // nodeapi repeats the commands in pods
		return b.upgrade(r)
	}

	quiet := transport.WithSharedOutage(r.Context(), func(error) {}) // a restore stops the API server on purpose
	ctx, cancel := context.WithTimeout(quiet, limit)
	defer cancel()

	lasts := transport.Bridge(ctx, r.URL.Host, func(func()) error {
		answer, err = b.send(r)
		if errors.Is(err, bounded.ErrTooLarge) { // the link works
			return nil
		}
		if err == nil || r.Context().Err() != nil || !b.link.up.Load() || errors.As(err, new(*tls.CertificateVerificationError)) {
			return nil
		}
		if err = (dropped{err}); IsDrop(err) && mayRepeat(r) {
			return transport.ErrConnection
		}
		return nil
	})

	if err == nil || errors.Is(lasts, transport.ErrConnection) {
		b.link.up.Store(err == nil)
	}
	return answer, err
}

// attempt sends a request, and reads the whole answer, because the link may drop in the middle of it. It calls begun when
// it has the header.
func (b bridge) attempt(r *http.Request, begun func()) (_ *http.Response, err error) {
	if r.GetBody != nil {
		r = r.Clone(r.Context())
		if r.Body, err = r.GetBody(); err != nil {
			return nil, err
		}
	}

	answer, err := b.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	begun()

	inTurn := &largeInTurn{Reader: answer.Body, turn: &b.link.large}
	defer inTurn.end()
	body, err := bounded.Read(inTurn, limitOf(r, answer))
	if errors.Is(err, bounded.ErrTooLarge) {
		runtime.GC() // otherwise the next answer could take as much memory again
		return nil, fmt.Errorf("read the answer of the API server: %w", err)
	}
	if err != nil {
		return nil, err
	}

	answer.Body = io.NopCloser(bytes.NewReader(body))
	return answer, nil
}

// largeInTurn reads an answer. Above bounded.Answer, it waits until no other such answer is being read. Otherwise each
// simultaneous request could take the memory of bounded.List.
type largeInTurn struct {
	io.Reader
	turn  *sync.Mutex
	read  int64 // bytes
	holds bool  // it has locked turn
}

func (l *largeInTurn) Read(p []byte) (int, error) {
	if l.read > int64(bounded.Answer) && !l.holds {
		l.turn.Lock()
		l.holds = true
	}
	n, err := l.Reader.Read(p)
	l.read += int64(n)
	return n, err
}

func (l *largeInTurn) end() {
	if l.holds {
		l.turn.Unlock()
	}
}

// listPath matches the paths of lists. A proxy may add a prefix.
var listPath = regexp.MustCompile(`/(api|apis/[^/]+)/[^/]+/(namespaces/[^/]+/)?[^/]+$`)

// limitOf returns the limit for an answer. Only a list can be large.
func limitOf(r *http.Request, answer *http.Response) bounded.Limit {
	if answer.StatusCode < http.StatusMultipleChoices && listPath.MatchString(r.URL.Path) {
		return bounded.List
	}
	return bounded.Answer
}

// mayRepeat reports whether a request has the same effect if it arrives twice. The callers of other requests have to find out
// what the first attempt has done.
func mayRepeat(r *http.Request) bool {
	if r.Body != nil && r.GetBody == nil { // the body cannot be read again
		return false
	}
	applies := r.Header.Get("Content-Type") == string(types.ApplyPatchType)
	return r.Method == http.MethodGet || r.Method == http.MethodDelete || applies
}
