package probe

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/rest"
)

// The intervals between two requests. Each request makes the API server ask etcd, so frequent requests would be a
// large part of the work of an idle cluster.
const (
	changingPace = 200 * time.Millisecond
	steadyPace   = time.Second // after the API server has been ready for that long
)

// Readiness requests /readyz from an API server repeatedly, from Watch to Close. It keeps its
// connection until a request fails, because a TLS handshake costs more than the request.
type Readiness struct {
	url   string
	http  *http.Client
	stop  context.CancelFunc
	done  chan struct{}
	hurry chan struct{} // a value starts the next request

	mu      sync.Mutex
	answers []answer
}

type answer struct {
	at    time.Time // when the request began
	ready bool
}

// Watch starts the requests.
func Watch(ctx context.Context, config *rest.Config) (*Readiness, error) {
	tls, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, fmt.Errorf("ask %s whether it is ready: %w", config.Host, err)
	}
	ctx, stop := context.WithCancel(ctx)
	r := &Readiness{
		url:   config.Host + "/readyz",
		stop:  stop,
		done:  make(chan struct{}),
		hurry: make(chan struct{}, 1),
		http: &http.Client{
			Timeout: time.Second,
			Transport: &http.Transport{
				TLSClientConfig: tls,
				DialContext:     (&net.Dialer{Timeout: time.Second}).DialContext,
			},
		},
	}
	go r.ask(ctx)
	return r, nil
}

// Close stops the requests.
func (r *Readiness) Close() {
	r.stop()
	<-r.done
	r.http.CloseIdleConnections()
}

func (r *Readiness) ask(ctx context.Context) {
	defer close(r.done)
	for {
		at := time.Now()
		ready := r.ready(ctx)
		if ctx.Err() != nil {
			return
		}
		r.mu.Lock()
		r.answers = append(r.answers, answer{at, ready})
		r.mu.Unlock()
		next := at.Add(changingPace)
		if r.steady() >= steadyPace {
			next = at.Add(steadyPace)
		}
		select {
		case <-ctx.Done():
			return
		case <-r.hurry:
		case <-time.After(time.Until(next)):
		}
	}
}

func (r *Readiness) ready(ctx context.Context) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url, nil)
	if err != nil {
		return false
	}
	resp, err := r.http.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body) // only then can the connection be used again
	return err == nil && resp.StatusCode == http.StatusOK
}

// Now reports whether the API server was ready at the last request.
func (r *Readiness) Now() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.answers) > 0 && r.answers[len(r.answers)-1].ready
}

// Downtime returns the time from the first request after since that failed until the first successful
// request after the last failed one. It is 0 if all requests succeeded. If the last request failed, the
// time until that request counts.
func (r *Readiness) Downtime(since time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	answers := r.answers[r.from(since):]
	first := slices.IndexFunc(answers, func(a answer) bool { return !a.ready })
	if first < 0 {
		return 0
	}
	last := len(answers) - 1
	for answers[last].ready && answers[last-1].ready {
		last--
	}
	return answers[last].at.Sub(answers[first].at)
}

func (r *Readiness) from(since time.Time) int {
	i, _ := slices.BinarySearchFunc(r.answers, since, func(a answer, t time.Time) int { return a.at.Compare(t) })
	return i
}

// WaitReady waits until the API server has been ready without interruption for the time steady. That includes a
// request that has begun after the call.
func (r *Readiness) WaitReady(ctx context.Context, steady time.Duration) error {
	called := time.Now()
	select {
	case r.hurry <- struct{}{}:
	default:
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		if r.askedSince(called) && r.steady() >= steady {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w", r.url, ctx.Err())
		case <-tick.C:
		}
	}
}

// askedSince reports whether a request has ended that began at that time or later.
func (r *Readiness) askedSince(since time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.from(since) < len(r.answers)
}

// steady returns for how long the API server has been ready without interruption.
func (r *Readiness) steady() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, a := range slices.Backward(r.answers) {
		if !a.ready {
			if i == len(r.answers)-1 {
				return 0
			}
			return time.Since(r.answers[i+1].at)
		}
	}
	if len(r.answers) == 0 {
		return 0
	}
	return time.Since(r.answers[0].at)
}
