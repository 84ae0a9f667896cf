package rendezvous

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/http"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
)

// PeerClient returns a client for etcd's peer port, which connects as a member with these files does. It uses no proxy.
func PeerClient(files Files) (*http.Client, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}

	if files.Cert != "" {
		pair, err := bounded.KeyPair(cmp.Or(files.ClientCert, files.Cert), cmp.Or(files.ClientKey, files.Key))
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}

	if files.CA != "" {
		pem, err := bounded.ReadFile(files.CA, bounded.File)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM(pem)
	}

	return &http.Client{Transport: &http.Transport{TLSClientConfig: config}}, nil
}
