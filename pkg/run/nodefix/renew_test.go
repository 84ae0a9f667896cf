package nodefix

import (
	"os"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/test/support/certtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

const (
	year       = 365 * 24 * time.Hour
	serverCert = nodesetup.DefaultCertificates + "/apiserver.crt"
	caKey      = nodesetup.DefaultCertificates + "/ca.key"
)

// writeServerCert writes a CA, and a certificate of the API server that expires after this time.
func writeServerCert(t *testing.T, files *nodetest.Node, left time.Duration) *certtest.Authority {
	t.Helper()
	now := time.Now()
	ca := certtest.New(t, now.Add(-year), now.Add(year))
	cert, key := ca.Issue(t, now.Add(-year), now.Add(left))
	files.Write(t, nodesetup.DefaultCertificates+"/ca.crt", string(ca.PEM))
	files.Write(t, caKey, string(ca.KeyPEM(t)))
	files.Write(t, serverCert, string(cert))
	files.Write(t, nodesetup.DefaultCertificates+"/apiserver.key", string(key))
	return ca
}

func TestRenewalRefusals(t *testing.T) {
	t.Parallel()
	files := kubeadmFiles(t)
	renew := func() error {
		_, err := planOf(t, onlyMember(t, files), decision.RenewCertificates{})
		return err
	}

	writeServerCert(t, files, year)
	checkRefusal(t, "valid", renew(), "no certificate")
	writeServerCert(t, files, -time.Hour)
	checkRefusal(t, "expired", renew(), needsKubeadm)
	kit.Must(t, os.Remove(files.Path(caKey)))
	checkRefusal(t, "without the key of the CA", renew(), "ca.key")
}
