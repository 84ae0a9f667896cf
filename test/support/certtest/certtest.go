// Package certtest makes certificates for tests.
package certtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"time"
)

// T is what is needed of a test, or of a program that plays one.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Authority signs certificates.
type Authority struct {
	PEM  []byte // its own certificate
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// New makes an authority that is valid from one time to another.
func New(t T, from, to time.Time) *Authority {
	t.Helper()
	template := newTemplate("authority", from, to)
	template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign
	key := newKey(t)
	return &Authority{sign(t, template, template, key, key), template, key}
}

// Issue makes a certificate and its key, in PEM. It is for both ends of a connection: etcd's
// peers call each other with the certificate they serve, and its gateway calls its server.
func (a *Authority) Issue(t T, from, to time.Time, hosts ...string) (cert, key []byte) {
	t.Helper()
	return a.issue(t, from, to, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, hosts)
}

// IssueForServer returns a certificate that clients must not use, and its key, in PEM.
func (a *Authority) IssueForServer(t T, from, to time.Time, hosts ...string) (cert, key []byte) {
	t.Helper()
	return a.issue(t, from, to, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, hosts)
}

func (a *Authority) issue(t T, from, to time.Time, usage []x509.ExtKeyUsage, hosts []string) (cert, key []byte) {
	t.Helper()
	template := newTemplate("cp1", from, to)
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = usage
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	private := newKey(t)
	return sign(t, template, a.cert, private, a.key), encodeKey(t, private)
}

// KeyPEM returns the private key of the CA.
func (a *Authority) KeyPEM(t T) []byte {
	t.Helper()
	return encodeKey(t, a.key)
}

func encodeKey(t T, key *ecdsa.PrivateKey) []byte {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatalf("%v", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

func newTemplate(name string, from, to time.Time) *x509.Certificate {
	return &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, NotBefore: from, NotAfter: to}
}

func newKey(t T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatalf("%v", err)
	}
	return key
}

func sign(t T, template, parent *x509.Certificate, key, by *ecdsa.PrivateKey) []byte {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), by)
	if err != nil {
		t.Fatalf("%v", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
