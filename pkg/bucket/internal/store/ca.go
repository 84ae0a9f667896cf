package store

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// TrustCAs makes t trust the CA certificates in a PEM file, in addition to those of the system. It does nothing if file
// is "". variable is the environment variable that names the file.
func TrustCAs(t *http.Transport, file, variable string) error {
	if file == "" {
		return nil
	}

	pem, err := bounded.ReadFile(file, bounded.File)
	if err != nil {
		return hint.New(fmt.Errorf("%w: CA certificates: %w", ErrSetting, err), "correct %s", variable)
	}

	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(bounded.DecodeText(pem)) {
		return hint.New(fmt.Errorf("%w: CA certificates: %s contains none", ErrSetting, file), "set %s to a PEM file", variable)
	}

	t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}
	return nil
}
