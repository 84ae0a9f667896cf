package pod

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// An API server whose etcd hangs still accepts connections, so a load balancer may keep using it. The only way to another one
// is a new connection.
const (
	patience = time.Second // for an answer, before another connection is tried
	detours  = 3           // further connections
)

// send sends a request. The first request of a link looks for an API server that answers. Later requests wait for that search.
func (b bridge) send(r *http.Request) (*http.Response, error) {
	var answers <-chan result
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	b.link.first.Do(func() {
		if r.Method == http.MethodGet {
			answers = b.hedge(r.WithContext(ctx))
		}
	})
	if answers == nil {
		return b.attempt(r, func() {})
	}
	first := <-answers
	return first.answer, first.err
}

type result struct {
	answer *http.Response
	err    error
}

// hedge sends a request on further connections until an answer begins or an attempt fails, and returns the channel for the
// results. It cancels no attempt, because the API server may only be slow.
func (b bridge) hedge(r *http.Request) <-chan result {
	results := make(chan result, detours+1)
	arrived := make(chan struct{})
	arrive := sync.OnceFunc(func() { close(arrived) })

	for n := 0; ; n++ {
		go func() {
			answer, err := b.attempt(r, arrive)
			results <- result{answer, err}
			arrive()
		}()

		if n == detours {
			return results
		}
		select {
		case <-arrived:
			return results
		case <-time.After(patience):
			b.retire(r)
		}
	}
}

// retire keeps new requests away from the connection that HTTP/2 shares. net/http does that after a request with Close.
func (b bridge) retire(like *http.Request) {
	ctx, cancel := context.WithTimeout(like.Context(), patience/10)
	defer cancel()
	r := like.Clone(ctx)
	r.URL = &url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: "/version"}
	r.Close = true
	if answer, err := b.next.RoundTrip(r); err == nil {
		answer.Body.Close()
	}
}

// upgrade opens the connection for a command in a pod. It repeats a WebSocket handshake that takes much longer than the last
// one. The command has got no input by then.
func (b bridge) upgrade(r *http.Request) (*http.Response, error) {
	for n := 0; n < 2*detours && r.Method == http.MethodGet; n++ {
		begun := time.Now()
		limit := max(patience, 3*time.Duration(b.link.handshake.Load())) << (n / 2)
		ctx, cancel := context.WithTimeout(r.Context(), limit)
		answer, err := b.next.RoundTrip(r.Clone(ctx))
		cancel()

		if err == nil {
			b.link.handshake.Store(int64(time.Since(begun)))
		}
		if err == nil || time.Since(begun) < limit {
			return answer, err
		}
	}
	return b.next.RoundTrip(r)
}
