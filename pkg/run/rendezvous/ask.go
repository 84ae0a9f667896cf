package rendezvous

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Client reads the states of other nodes.
type Client struct {
	Member string // name of this node's member, for Listener.Heard; may be ""
	http   *http.Client
	ca     string // file with the CA certificate, for hints
}

// dialTimeout limits how long it takes to connect. It is a part of requestTimeout.
const dialTimeout = 2 * time.Second

// NewClient reads the certificates. It does not connect to any node.
func NewClient(files Files) (*Client, error) {
	cfg, err := files.forClient().config()
	if err != nil {
		return nil, err
	}

	return &Client{ca: files.CA, http: &http.Client{
		Transport: &http.Transport{
			Proxy:                  nil, // etcd also connects to its peers without a proxy
			DialContext:            (&net.Dialer{Timeout: dialTimeout}).DialContext,
			TLSClientConfig:        cfg,
			DisableKeepAlives:      true, // the next request may be answered by another program: etcd uses the same address
			MaxResponseHeaderBytes: 8 << 10,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// Ask returns the state of a node, which is identified by a peer URL of its etcd, such as
// https://10.0.0.12:2380.
func (c *Client) Ask(ctx context.Context, peerURL string) (State, error) {
	u, err := url.Parse(peerURL)
	if err != nil || !isPeerURL(u) {
		return State{}, hint.New(fmt.Errorf("%w: %q", ErrAddress, peerURL), "peer URLs are like https://10.0.0.12:2380")
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s, err := c.ask(ctx, &url.URL{Scheme: u.Scheme, Host: u.Host})
	if err != nil {
		return State{}, fmt.Errorf("%s: %w", peerURL, err)
	}
	return s, nil
}

func isPeerURL(u *url.URL) bool {
	return u.Scheme == "https" && u.Port() != "" && u.Hostname() != "" && u.User == nil
}

func (c *Client) ask(ctx context.Context, peer *url.URL) (State, error) {
	header, text, err := c.get(ctx, peer.JoinPath(statePath))
	if err != nil {
		return State{}, err
	}
	if header.Get("Content-Type") == contentType {
		return decode(text)
	}

	header, _, err = c.get(ctx, peer.JoinPath("/members"))
	if err != nil {
		return State{}, err
	}
	id, err := strconv.ParseUint(header.Get("X-Etcd-Cluster-ID"), 16, 64)
	if err != nil || id == 0 {
		return State{}, hint.New(ErrStranger, "check which program listens there: ss -ltnp")
	}
	return State{ClusterID: id}, nil
}

// get returns the header and the text of any response. It removes the content type if the response cannot
// be a state.
func (c *Client) get(ctx context.Context, u *url.URL) (http.Header, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrAddress, err)
	}
	if c.Member != "" {
		request.Header.Set(memberHeader, c.Member)
	}

	response, err := c.http.Do(request)
	if err != nil {
		return nil, nil, c.explain(err)
	}
	defer response.Body.Close()

	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	if err != nil {
		return nil, nil, c.explain(err)
	}
	if response.StatusCode != http.StatusOK || len(text) > maxAnswer {
		response.Header.Del("Content-Type") // an error page is not a state
	}
	return response.Header, text, nil
}

// explain returns an error of this package for an error of a connection, with a hint.
func (c *Client) explain(err error) error {
	if asked := (*url.Error)(nil); errors.As(err, &asked) {
		err = asked.Err // without the URL, which the caller adds
	}

	var (
		verify   *tls.CertificateVerificationError
		unknown  x509.UnknownAuthorityError
		received *net.OpError
	)
	switch {
	case errors.As(err, &verify), errors.As(err, &unknown):
		return hint.New(fmt.Errorf("%w: %w", ErrUntrusted, err), "etcd's peer certificate on that node must be valid and contain the node's address; to check it, run there: %s", hint.OnNode("status"))
	case errors.As(err, &received) && received.Op == "remote error":
		return hint.New(fmt.Errorf("%w: %w", ErrUntrusted, err), "all nodes need etcd certificates from the same CA: compare %s", hint.Path(c.ca))
	default:
		return hint.New(fmt.Errorf("%w: %w", ErrUnreachable, err), "check that the restore is running on that node, and that firewalls allow connections to etcd's peer port")
	}
}

// Answer is the last answer of a node: its state, or the error of the request.
type Answer struct {
	Peer  string
	State State
	Err   error
}

// errNotYet is the error for a node that has not been asked yet.
var errNotYet = errors.New("no answer yet")

// pollInterval is the interval between two requests to the same node.
const pollInterval = 100 * time.Millisecond

// Wait asks the nodes repeatedly until met returns true or an error. It calls met with the last answers, in
// the order of peers, whenever a node has answered. A node that does not answer does not delay the requests
// to the other nodes. If the context ends first, the error contains the last answer of each node.
func (c *Client) Wait(ctx context.Context, peers []string, met func([]Answer) (bool, error)) error {
	answers := make([]Answer, len(peers))
	for i, peer := range peers {
		answers[i] = Answer{Peer: peer, Err: errNotYet}
	}
	done, err := met(slices.Clone(answers))
	if err != nil {
		return err
	}
	if done {
		return nil
	}

	asking, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()

	received := make(chan numbered)
	for i, peer := range peers {
		running.Go(func() { c.follow(asking, i, peer, received) })
	}

	for {
		select {
		case n := <-received:
			answers[n.peer] = n.Answer
			done, err := met(slices.Clone(answers))
			if err != nil {
				return err
			}
			if done {
				return nil
			}
		case <-ctx.Done():
			return fmt.Errorf("%w: %w: %s", context.Cause(ctx), ErrBarrier, describe(answers))
		}
	}
}

// numbered is an answer with the index of its peer.
type numbered struct {
	peer int
	Answer
}

// follow asks one node repeatedly until the context ends. It drops an answer that was interrupted by that.
func (c *Client) follow(ctx context.Context, i int, peer string, received chan<- numbered) {
	ticks := time.NewTicker(pollInterval)
	defer ticks.Stop()
	for {
		s, err := c.Ask(ctx, peer)
		if ctx.Err() != nil {
			return
		}

		select {
		case received <- numbered{i, Answer{peer, s, err}}:
		case <-ctx.Done():
			return
		}
		select {
		case <-ticks.C:
		case <-ctx.Done():
			return
		}
	}
}

// describe returns one line about all nodes, for errors.
func describe(answers []Answer) string {
	var parts []string
	for _, a := range answers {
		s := a.State
		switch {
		case errors.Is(a.Err, errNotYet):
			parts = append(parts, fmt.Sprintf("%s: %v", a.Peer, a.Err))
		case a.Err != nil:
			parts = append(parts, a.Err.Error())
		case s.ClusterID != 0:
			parts = append(parts, fmt.Sprintf("%s: etcd of cluster %x", a.Peer, s.ClusterID))
		default:
			parts = append(parts, fmt.Sprintf("%s: %s is in phase %s, stopped: %t, aborted: %t, plan %.12s", a.Peer, s.Member, s.Phase, s.Stopped, s.Aborted, s.PlanSHA256))
		}
	}
	return strings.Join(parts, "; ")
}
