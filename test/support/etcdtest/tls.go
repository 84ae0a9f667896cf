package etcdtest

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/certtest"
)

// TLS is a directory with certificates, named as kubeadm's: ca.crt and {server,peer,client}.{crt,key}. All are signed by
// the same CA and valid for a day on loopback.
type TLS struct{ Dir string }

// NewTLS creates the certificates in a temporary directory.
func NewTLS(t T) *TLS {
	t.Helper()
	return WriteTLS(t, t.TempDir())
}

// WriteTLS creates the certificates in an existing directory.
func WriteTLS(t T, dir string) *TLS {
	t.Helper()
	from, to := time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	ca, certs := certtest.New(t, from, to), &TLS{Dir: dir}
	files := map[string][]byte{certs.CA(): ca.PEM}
	for _, name := range []string{"server", "peer", "client"} {
		files[certs.Cert(name)], files[certs.Key(name)] = ca.Issue(t, from, to, "127.0.0.1", "localhost", "store.localhost", "direct.localhost") // names for tests with proxies
	}
	for file, text := range files {
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatalf("%v", err)
		}
	}
	return certs
}

// CA returns the path of the CA certificate.
func (c *TLS) CA() string { return filepath.Join(c.Dir, "ca.crt") }

// Cert returns the path of a certificate: name is "server", "peer" or "client".
func (c *TLS) Cert(name string) string { return filepath.Join(c.Dir, name+".crt") }

// Key returns the path of the private key for Cert(name).
func (c *TLS) Key(name string) string { return filepath.Join(c.Dir, name+".key") }

// ClientConfig returns the configuration with which a Go client connects to the servers.
func (c *TLS) ClientConfig() (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(c.Cert("client"), c.Key("client"))
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(c.CA())
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots}, nil
}

// serverFlags returns the flags with which a member requires certificates from clients and peers.
func (c *TLS) serverFlags() []string {
	return []string{
		"--client-cert-auth", "--trusted-ca-file", c.CA(), "--cert-file", c.Cert("server"), "--key-file", c.Key("server"),
		"--peer-client-cert-auth", "--peer-trusted-ca-file", c.CA(), "--peer-cert-file", c.Cert("peer"), "--peer-key-file", c.Key("peer"),
	}
}
