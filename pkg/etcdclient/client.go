package etcdclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// Flow control of one connection. gRPC starts with windows of 64 KiB, and increases them after
// measurements. A snapshot always transfers much data, so the windows are large from the beginning.
// Together with the queues of a stream they limit its memory.
const (
	windowSize     = 16 << 20
	readBufferSize = 256 << 10
)

// Client has one connection for each endpoint.
type Client struct {
	cfg     Config
	members []*member
}

// member is the connection to one endpoint.
type member struct {
	endpoint    string // in the form that the caller gave
	target      string // in the form that etcd's client accepts
	client      *clientv3.Client
	maintenance pb.MaintenanceClient
	err         error // not nil: why there is no connection, and no client

	cfg       Config
	tlsConfig *tls.Config
}

// Dial reads the certificates, and prepares a connection to each endpoint simultaneously. It returns no
// error if an endpoint is down or refuses the user. Members returns that error, and each call that needs
// the endpoint.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	cfg = cfg.withDefaults()
	if len(cfg.Endpoints) == 0 {
		return nil, hint.New(errors.New("no endpoints"), "give the client URL of at least one member")
	}
	tlsConfig, err := cfg.tlsConfig(time.Now())
	if err != nil {
		return nil, err
	}
	members := task.Map(cfg.Endpoints, func(endpoint string) *member { return dial(ctx, cfg, endpoint, tlsConfig) })
	return &Client{cfg: cfg, members: members}, nil
}

// dial connects to an endpoint if it has to log in. Otherwise the first call connects.
func dial(ctx context.Context, cfg Config, endpoint string, tlsConfig *tls.Config) *member {
	m := &member{endpoint: endpoint, cfg: cfg, tlsConfig: tlsConfig}
	var err error
	if m.target, err = parseEndpoint(strings.TrimSpace(endpoint)); err != nil {
		m.err = fmt.Errorf("%w: %w", ErrUnreachable, err)
		return m
	}

	client, err := m.connect(ctx, cfg.callTimeout())
	if cfg.Username != "" && errors.Is(err, context.DeadlineExceeded) && m.hasLeader(ctx) {
		client, err = m.connect(ctx, slowLogin*cfg.callTimeout())
	}
	if err != nil {
		m.err = m.explain(ctx, err)
		if cfg.Username != "" && !errors.Is(m.err, ErrDenied) && answers(ctx, cfg, endpoint) {
			m.err = fmt.Errorf("%s: %w", endpoint, withoutQuorum("it answers, but cannot check a password"))
		}
		return m
	}

	m.client = client
	m.maintenance = pb.NewMaintenanceClient(client.ActiveConnection())
	return m
}

// slowLogin multiplies the timeout for the second attempt to log in. A busy member needs much longer to check a password
// than for other requests, and continues to check those of attempts that have timed out.
const slowLogin = 5

// connect returns etcd's client for the member. login limits the time to log in.
func (m *member) connect(ctx context.Context, login time.Duration) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints:            []string{m.target},
		TLS:                  m.tlsConfig.Clone(),
		Username:             m.cfg.Username,
		Password:             m.cfg.Password,
		Token:                m.cfg.Token,
		DialTimeout:          login,
		DialKeepAliveTime:    m.cfg.KeepAliveTime,
		DialKeepAliveTimeout: m.cfg.KeepAliveTimeout,
		Context:              ctx,
		Logger:               zap.NewNop(),
		DialOptions:          m.dialOptions(),
	})
}

// hasLeader reports whether the member answers and has a leader. It does not log in, because etcd checks for a leader
// before it checks the user.
func (m *member) hasLeader(ctx context.Context) bool {
	cfg := m.cfg
	cfg.Username = ""
	cfg.Password = ""
	anonymous := dial(ctx, cfg, m.endpoint, m.tlsConfig)
	if anonymous.err != nil {
		return false
	}
	defer anonymous.client.Close()
	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), cfg.callTimeout())
	defer cancel()
	_, err := anonymous.maintenance.Status(ctx, &pb.StatusRequest{})
	return err == nil || m.denied(messageOf(err)) != nil
}

func (m *member) dialOptions() []grpc.DialOption {
	options := []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(m.guard),
		grpc.WithInitialWindowSize(windowSize),
		grpc.WithInitialConnWindowSize(windowSize),
		grpc.WithReadBufferSize(readBufferSize),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retries(), MinConnectTimeout: m.cfg.DialTimeout}),
	}
	if m.cfg.Found {
		options = append(options, grpc.WithNoProxy())
	}
	return options
}

// answers reports whether a member answers a client that does not log in, even if it refuses the request.
func answers(ctx context.Context, cfg Config, endpoint string) bool {
	cfg.Endpoints = []string{endpoint}
	cfg.Username = ""
	cfg.Password = ""
	c, err := Dial(ctx, cfg)
	if err != nil {
		return false
	}
	defer c.Close()
	err = c.Members(ctx)[0].Err
	return err == nil || errors.Is(err, ErrDenied)
}

// Close ends all connections.
func (c *Client) Close() error {
	var errs []error
	for _, m := range c.members {
		if m.client != nil {
			errs = append(errs, m.client.Close())
		}
	}
	return errors.Join(errs...)
}

// member returns the connection to an endpoint, and the reason if that cannot be used.
func (c *Client) member(endpoint string) (*member, error) {
	i := slices.IndexFunc(c.members, func(m *member) bool { return m.endpoint == endpoint })
	if i < 0 {
		return nil, fmt.Errorf("%s is not one of the endpoints", endpoint)
	}
	return c.members[i], c.members[i].err
}

// Raw returns etcd's own client for one endpoint, for calls that have no method here. Close closes it.
func (c *Client) Raw(endpoint string) (*clientv3.Client, error) {
	m, err := c.member(endpoint)
	if err != nil {
		return nil, err
	}
	return m.client, nil
}

// short returns a context for one short request, including the connection.
func (c *Client) short(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.cfg.callTimeout())
}

// callTimeout returns the timeout for one short request, including the connection.
func (c Config) callTimeout() time.Duration { return c.DialTimeout + c.RequestTimeout }

// retries returns the delays between attempts to connect. With gRPC's defaults, they grow from one second to two minutes,
// even if the member is available again.
func retries() backoff.Config {
	b := backoff.DefaultConfig
	b.BaseDelay = 100 * time.Millisecond
	b.MaxDelay = 3 * time.Second
	return b
}

// Config contains the endpoints, the credentials and the timeouts of a client.
type Config struct {
	Endpoints []string // client URLs, or host:port

	CAFile   string // PEM file with the CA certificates for the servers; empty: the system's
	CertFile string // client certificate, together with KeyFile
	KeyFile  string

	RequireTLS         bool // use TLS for endpoints without a scheme, too
	InsecureSkipVerify bool // accept any server certificate

	Username string
	Password string
	Token    string // a JWT to use instead of Username and Password

	ServerName string // the name that the servers' certificates must contain; empty: the host of each endpoint

	// Found means that the endpoints and files were found on this machine, so that hints contain no flags for them. The
	// client then ignores HTTPS_PROXY: a node reaches its etcd directly, and the NO_PROXY of a login rarely says so.
	Found bool

	DialTimeout      time.Duration // to connect to one endpoint; zero: 2 s
	RequestTimeout   time.Duration // for one short request; zero: 5 s
	KeepAliveTime    time.Duration // zero: 10 s, below which gRPC does not go
	KeepAliveTimeout time.Duration // zero: 6 s
}

func (c Config) withDefaults() Config {
	for _, d := range []struct {
		value    *time.Duration
		standard time.Duration
	}{
		{&c.DialTimeout, 2 * time.Second},
		{&c.RequestTimeout, 5 * time.Second},
		{&c.KeepAliveTime, 10 * time.Second},
		{&c.KeepAliveTimeout, 6 * time.Second},
	} {
		if *d.value <= 0 {
			*d.value = d.standard
		}
	}
	return c
}

// tlsConfig reads the certificates. It returns nil if c has no settings for TLS: for https:// endpoints,
// etcd's client then creates a configuration itself.
func (c Config) tlsConfig(now time.Time) (*tls.Config, error) {
	hasFiles := c.CAFile != "" || c.CertFile != "" || c.KeyFile != ""
	hasOptions := c.RequireTLS || c.InsecureSkipVerify || c.ServerName != ""
	if !hasFiles && !hasOptions {
		return nil, nil
	}

	cfg := &tls.Config{
		MinVersion:         tls.VersionTLS12,
		InsecureSkipVerify: c.InsecureSkipVerify, // only if the user has set it
	}

	if c.CAFile != "" {
		roots, err := c.readCA()
		if err != nil {
			return nil, err
		}
		cfg.RootCAs = roots
	}
	if c.ServerName != "" && !c.InsecureSkipVerify {
		verifyName(cfg, c.ServerName)
	}

	if c.CertFile != "" || c.KeyFile != "" {
		pair, err := c.readPair(now)
		if err != nil {
			return nil, err
		}
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			renewed, err := c.readPair(time.Now()) // an archiver reconnects for years
			if err != nil {
				return &pair, nil
			}
			return &renewed, nil
		}
	}
	return cfg, nil
}

func (c Config) readCA() (*x509.CertPool, error) {
	pem, err := readPEM(c.CAFile)
	if err != nil {
		return nil, unreadable("CA certificate", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, c.advise(fmt.Errorf("%w: %s contains no CA certificate", ErrCertificate, nameOf(c.CAFile)),
			"give the PEM file of the CA that signed the members' certificates", "--cacert CA-FILE")
	}
	return roots, nil
}

// verifyName changes cfg to accept only certificates for a name, which may differ from the host of the
// endpoint. cfg.ServerName cannot do that, because etcd's client replaces it by the host.
func verifyName(cfg *tls.Config, name string) {
	cfg.InsecureSkipVerify = true // VerifyConnection replaces the standard verification
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		opts := x509.VerifyOptions{DNSName: name, Roots: cfg.RootCAs, Intermediates: x509.NewCertPool()}
		for _, c := range s.PeerCertificates[1:] {
			opts.Intermediates.AddCert(c)
		}
		_, err := s.PeerCertificates[0].Verify(opts)
		return err
	}
}

func (c Config) readPair(now time.Time) (tls.Certificate, error) {
	if c.CertFile == "" || c.KeyFile == "" {
		return tls.Certificate{}, c.advise(fmt.Errorf("%w: the client certificate and its key were not both given", ErrCertificate),
			"give both files", "--cert CERT-FILE --key KEY-FILE")
	}

	cert, err := readPEM(c.CertFile)
	if err != nil {
		return tls.Certificate{}, unreadable("client certificate", err)
	}
	key, err := readPEM(c.KeyFile)
	if err != nil {
		return tls.Certificate{}, unreadable("client key", err)
	}

	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return tls.Certificate{}, c.explainPair(cert, key, err)
	}

	// A server would only answer "bad certificate".
	if end := pair.Leaf.NotAfter; now.After(end) {
		return tls.Certificate{}, hint.New(fmt.Errorf("%w: %s expired on %s", ErrCertificate, nameOf(c.CertFile), end.UTC().Format(time.DateTime)),
			"give another one, or renew it; with kubeadm, on the host that has etcd/ca.key: %s", c.renewAll())
	}
	if begin := pair.Leaf.NotBefore; now.Before(begin) {
		return tls.Certificate{}, hint.New(fmt.Errorf("%w: %s is valid from %s, and here it is %s", ErrCertificate, nameOf(c.CertFile),
			begin.UTC().Format(time.DateTime), now.UTC().Format(time.DateTime)), "set the clock of this machine if it is slow, or give another certificate")
	}
	return pair, nil
}

// explainPair adds the reason and the next step to the error for a certificate and a key that do not match.
func (c Config) explainPair(cert, key []byte, err error) error {
	certFile := nameOf(c.CertFile)
	keyFile := nameOf(c.KeyFile)
	has := func(text []byte, what string) bool { return bytes.Contains(text, []byte(what)) }
	switch {
	case has(key, "ENCRYPTED"):
		return hint.New(fmt.Errorf("%w: the key in %s is encrypted with a passphrase", ErrCertificate, keyFile),
			"decrypt it, and give the new file as --key: openssl pkey -in %s -out plain.key", hint.Path(keyFile))
	case has(cert, "PRIVATE KEY-----") && !has(cert, "-----BEGIN CERTIFICATE") && has(key, "-----BEGIN CERTIFICATE"):
		return c.advise(fmt.Errorf("%w: %s has the key, and %s the certificate", ErrCertificate, certFile, keyFile),
			"exchange them", "--cert "+hint.Path(keyFile)+" --key "+hint.Path(certFile))
	}
	return c.advise(fmt.Errorf("%w: %s and %s: %w", ErrCertificate, certFile, keyFile, err),
		"give a PEM certificate and the private key that belongs to it", "--cert CERT-FILE --key KEY-FILE")
}

// nameOf returns the name of a file for a message. The user may have given the content instead of the name.
func nameOf(file string) string {
	if strings.Contains(file, "-----BEGIN ") {
		return "the given PEM text"
	}
	return file
}

// readPEM reads a file in any text encoding. It also accepts the content in place of the name.
func readPEM(file string) ([]byte, error) {
	if strings.Contains(file, "-----BEGIN ") {
		return []byte(strings.ReplaceAll(file, `\n`, "\n")), nil
	}
	text, err := bounded.ReadFile(file, bounded.File)
	return bounded.DecodeText(text), err
}

// unreadable adds the next step to the error for a file that cannot be read.
func unreadable(what string, err error) error {
	next := "check that the file is readable PEM"
	switch {
	case errors.Is(err, fs.ErrNotExist):
		next = "check the path"
	case errors.Is(err, fs.ErrPermission):
		next = "run it as a user with read permission, usually root"
	}
	return hint.New(fmt.Errorf("%w: %s: %w", ErrCertificate, what, err), "%s", next)
}
