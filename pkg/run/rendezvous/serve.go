package rendezvous

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// statePath is the path at which a node publishes its state. etcd does not use it.
const statePath = "/etcd-restore/v1/state"

// contentType distinguishes a state from all other responses.
const contentType = "application/vnd.etcd-restore.state.v1+json"

// requestTimeout limits each request to another node, and each part of it.
const requestTimeout = 5 * time.Second

// memberHeader is the header with the name of the client's member. It is only informative, and not
// verified.
const memberHeader = "Etcd-Restore-Member"

// Listener uses the peer address of a node's etcd while that etcd is stopped.
type Listener struct {
	// Heard, if it is set before Serve, is called after each answer with the name that the client has sent.
	// It may be called concurrently.
	Heard func(member string)

	inner net.Listener
}

// Listen starts to listen on an address, which must be free. No request is answered before Serve.
func Listen(address string, files Files) (*Listener, error) {
	cfg, err := files.config()
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, hint.New(fmt.Errorf("%w: %w", ErrListen, err), "check which program listens there: ss -ltnp; it may be an etcd that was not stopped")
	}
	return &Listener{inner: tls.NewListener(l, cfg)}, nil
}

// Serve answers requests, also concurrent ones, with the current result of state until the context ends.
// When it returns, etcd can use the address.
func (l *Listener) Serve(ctx context.Context, state func() State) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+statePath, func(w http.ResponseWriter, r *http.Request) {
		s := state()
		s.Time = time.Now().UTC()
		text, err := s.encode()
		if err != nil {
			http.Error(w, "cannot report the state of this node", http.StatusInternalServerError)
			return
		}

		w.Header().Set("Content-Type", contentType)
		_, err = w.Write(text) // a client that has not received the answer asks again
		if by := r.Header.Get(memberHeader); err == nil && by != "" && l.Heard != nil {
			l.Heard(by)
		}
	})

	server := &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: requestTimeout,
		ReadTimeout:       requestTimeout,
		WriteTimeout:      requestTimeout,
		IdleTimeout:       requestTimeout,
		MaxHeaderBytes:    8 << 10,
		ErrorLog:          slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	}

	stopped := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = server.Close()
		close(stopped)
	})

	err := server.Serve(l.inner)
	if !stop() {
		<-stopped
	}
	_ = server.Close()

	if ctx.Err() != nil && errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrListen, err)
}

// State is the progress of a node. If ClusterID is set, all other fields are empty: then an etcd has
// answered, and not a restore.
type State struct {
	PlanSHA256 string `json:"planSHA256"` // digest of the node's plan, in hexadecimal; nodes with another plan do not count
	Member     string `json:"member"`
	Phase      string `json:"phase"`
	Stopped    bool   `json:"stopped"` // it has proved that its old etcd has stopped and will not start again
	Aborted    bool   `json:"aborted"` // it is rolling back, or about to
	// NoCommit, if Aborted is also set, means that the node's new etcd has stopped and that its log does
	// not contain a commit.
	NoCommit bool      `json:"noCommit,omitempty"`
	Time     time.Time `json:"time"` // time of the answer, by the node's own clock

	ClusterID uint64 `json:"-"`
}

// These constants limit the size of an answer.
const (
	maxAnswer = 16 << 10 // bytes; a larger answer is refused
	maxText   = 256      // bytes; an answer with a longer text is refused
)

// encode returns the state as it is sent.
func (s State) encode() ([]byte, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	return json.Marshal(s)
}

// decode parses a state that was received.
func decode(text []byte) (State, error) {
	var s State
	if err := json.Unmarshal(text, &s); err != nil {
		return State{}, fmt.Errorf("%w: malformed state", ErrStranger)
	}
	if err := s.check(); err != nil {
		return State{}, err
	}
	return s, nil
}

// check checks that the state is complete and contains no control characters, which a terminal would
// execute.
func (s State) check() error {
	if digest, err := hex.DecodeString(s.PlanSHA256); err != nil || len(digest) != 32 || hex.EncodeToString(digest) != s.PlanSHA256 {
		return fmt.Errorf("%w: the state has no digest of a plan", ErrStranger)
	}
	for _, text := range []string{s.Member, s.Phase} {
		if text == "" || len(text) > maxText || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
			return fmt.Errorf("%w: malformed name in the state: %.40q", ErrStranger, text)
		}
	}
	return nil
}

// Files are the certificates that etcd uses for its peers.
type Files struct {
	Cert string // peer.crt
	Key  string // peer.key
	CA   string // ca.crt

	ClientCert, ClientKey string // of --peer-client-cert-file; "" if Cert is also used for a client
}

// forClient returns the files with which etcd connects to a peer.
func (f Files) forClient() Files {
	if f.ClientCert == "" {
		return f
	}
	return Files{Cert: f.ClientCert, Key: f.ClientKey, CA: f.CA}
}

// config returns the TLS configuration for clients and servers.
func (f Files) config() (*tls.Config, error) {
	const next = "give the files of etcd's --peer-cert-file, --peer-key-file and --peer-trusted-ca-file"
	pair, err := bounded.KeyPair(f.Cert, f.Key)
	if err != nil {
		return nil, hint.New(fmt.Errorf("%w: %s with %s: %w", ErrCertificate, f.Cert, f.Key, err), next)
	}
	if end := pair.Leaf.NotAfter; time.Now().After(end) {
		return nil, hint.New(fmt.Errorf("%w: %s expired on %s", ErrCertificate, f.Cert, end.UTC().Format(time.DateTime)), "for the command that renews it, run: %s", hint.OnNode("status"))
	}

	pem, err := bounded.ReadFile(f.CA, bounded.File)
	if err != nil {
		return nil, hint.New(fmt.Errorf("%w: %w", ErrCertificate, err), next)
	}
	ca := x509.NewCertPool()
	if !ca.AppendCertsFromPEM(pem) {
		return nil, hint.New(fmt.Errorf("%w: %s contains no certificate", ErrCertificate, f.CA), next)
	}

	return &tls.Config{
		MinVersion:   tls.VersionTLS12,
		Certificates: []tls.Certificate{pair},
		RootCAs:      ca,
		ClientCAs:    ca,
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}, nil
}
