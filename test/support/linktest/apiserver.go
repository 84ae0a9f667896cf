package linktest

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// APIServer returns a URL that leads over the link to an API server, with the credentials of config. Its requests have names
// such as "POST pods". A command passes no point before its first answer, because the plugin does not wait for an API
// server that may be down.
func (l *Link) APIServer(t *testing.T, config *rest.Config) string {
	t.Helper()
	target, err := url.Parse(config.Host)
	kit.Must(t, err)
	config = rest.CopyConfig(config)
	config.NextProtos = []string{"http/1.1"} // for WebSocket
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, err = rest.TransportFor(config)
	kit.Must(t, err)
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	proxy.ModifyResponse = func(answer *http.Response) error {
		if stream, is := answer.Body.(io.ReadWriteCloser); is {
			answer.Body = &execStream{ReadWriteCloser: stream, link: l}
		} else if !l.passAPI("after", answer.Request) {
			return io.ErrClosedPipe
		}
		l.answers.Add(1)
		return nil
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l.passAPI("before", r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return "http://127.0.0.1:" + strconv.Itoa(l.Forward(t, server.Listener.Addr().String()))
}

var resource = regexp.MustCompile(`^/(?:api|apis/[^/]+)/[^/]+/namespaces/[^/]+/([^/]+)`)

// passAPI is pass for a request to the API server. All requests outside of a namespace share one name, because a comparison
// of objects lists each kind.
func (l *Link) passAPI(moment string, r *http.Request) bool {
	name := "cluster"
	if found := resource.FindStringSubmatch(r.URL.Path); found != nil {
		name = found[1]
	}
	return l.answers.Load() == 0 || l.pass(moment+" "+r.Method+" "+name)
}

// execStream is the WebSocket of a command in a pod. It reports the points of a request to a node.
type execStream struct {
	io.ReadWriteCloser
	link *Link
	sent []byte                 // the first frames from the workstation
	name atomic.Pointer[string] // nil until it is known
}

var volumeAction = regexp.MustCompile(`"Action":"([a-z-]+)"`)

func (s *execStream) Write(p []byte) (int, error) {
	if s.name.Load() != nil || len(s.sent) > 1<<16 {
		return s.ReadWriteCloser.Write(p)
	}
	s.sent = append(s.sent, p...)
	input := inputOf(s.sent)
	name := requestName(input)
	if action := volumeAction.FindStringSubmatch(input); action != nil {
		name += " " + action[1]
	}
	if name != "" && name != "volume" {
		if s.name.Store(&name); !s.link.pass("before " + name) {
			return 0, io.ErrClosedPipe
		}
		time.AfterFunc(10*time.Millisecond, func() { s.link.pass("during " + name) }) // any moment has to work
	}
	return s.ReadWriteCloser.Write(p)
}

func (s *execStream) Read(p []byte) (int, error) {
	const result = "\x03{" // the channel for the exit code, and the beginning of its JSON
	n, err := s.ReadWriteCloser.Read(p)
	if name := s.name.Load(); name != nil && bytes.Contains(p[:n], []byte(result)) && !s.link.pass("after "+*name) {
		return 0, io.ErrClosedPipe
	}
	return n, err
}

// inputOf returns the standard input in the frames of a client, see RFC 6455, 5.2. The last frame may be incomplete.
func inputOf(frames []byte) string {
	var input strings.Builder
	for len(frames) > 8 {
		size, head := int(frames[1]&0x7f), 2
		if size == 126 {
			size, head = int(frames[2])<<8|int(frames[3]), 4
		}
		mask, rest := frames[head:head+4], frames[head+4:]
		size = min(size, len(rest))
		for i := 1; i < size; i++ { // the first byte is the channel
			input.WriteByte(rest[i] ^ mask[i%4])
		}
		frames = rest[size:]
	}
	return input.String()
}
