package pod

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport/websocket"
	"k8s.io/streaming/pkg/httpstream/wsstream"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// balanced returns the configuration for a server that answers no request on its first connection.
func balanced(t *testing.T, answer http.HandlerFunc) (context.Context, *rest.Config) {
	type number struct{}
	var connections atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Context().Value(number{}) == int32(1) {
			<-r.Context().Done()
			return
		}
		answer(w, r)
	}))
	server.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, number{}, connections.Add(1))
	}
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx, new(APILink).Bridged(&rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{Insecure: true}})
}

func TestRequestsLeaveHangingServer(t *testing.T) {
	t.Parallel()
	ctx, config := balanced(t, func(http.ResponseWriter, *http.Request) {})
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		client, err := rest.HTTPClientFor(config)
		kit.Must(t, err)
		request, err := http.NewRequestWithContext(ctx, method, config.Host+"/api/v1/nodes", nil)
		kit.Must(t, err)
		answer, err := client.Do(request)
		kit.Must(t, err)
		if answer.Body.Close(); answer.ProtoMajor != 2 {
			t.Errorf("%s does not share connections", answer.Proto)
		}
	}
}

// An answer that takes long to arrive is not requested again.
func TestSlowAnswerIsNotRepeated(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	ctx, config := balanced(t, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			_ = http.NewResponseController(w).Flush()
			time.Sleep(2 * patience)
		}
	})
	client, err := rest.HTTPClientFor(config)
	kit.Must(t, err)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, config.Host+"/api/v1/nodes", nil)
	kit.Must(t, err)

	answer, err := client.Do(request)
	kit.Must(t, err)
	kit.Must(t, answer.Body.Close())
	if n := requests.Load(); n != 1 {
		t.Errorf("%d requests", n)
	}
}

func TestCommandLeavesHangingServer(t *testing.T) {
	t.Parallel()
	ctx, config := balanced(t, func(w http.ResponseWriter, r *http.Request) {
		conn := wsstream.NewConn(wsstream.NewDefaultChannelProtocols(nil))
		if _, _, err := conn.Open(w, r); err == nil {
			_ = conn.Close()
		}
	})
	next, holder, err := websocket.RoundTripperFor(config)
	kit.Must(t, err)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, config.Host+"/exec", nil)
	kit.Must(t, err)
	conn, err := websocket.Negotiate(next, holder, request, wsstream.ChannelWebSocketProtocol)
	kit.Must(t, err)
	_ = conn.Close()
}
