package kubeadm

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/certtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// A certificate that was created with a wrong clock is valid whenever the node's other certificate is.
func TestWiden(t *testing.T) {
	t.Parallel()
	year := func(n int) time.Time { return time.Date(2020+n, 1, 1, 0, 0, 0, 0, time.UTC) }
	ca := certtest.New(t, year(0), year(10))
	other, _ := ca.Issue(t, year(4), year(5))
	root := t.TempDir()
	pki := filepath.Join(root, "etc/kubernetes/pki")
	kit.Must(t, os.MkdirAll(pki, 0o700))
	for name, text := range map[string][]byte{"ca.crt": ca.PEM, "ca.key": ca.KeyPEM(t), "apiserver.crt": other} {
		kit.Must(t, os.WriteFile(filepath.Join(pki, name), text, 0o600))
	}

	for clock, wantEnd := range map[int]int{1: 5, 4: 5, 8: 9} {
		cert, key := ca.Issue(t, year(clock), year(clock+1), "10.0.0.1")
		text, err := Node{Root: root}.Widen(slices.Concat(cert, key), filepath.Join(pki, "ca.crt"))
		kit.Must(t, err)
		pair, err := tls.X509KeyPair(text, text)
		kit.Must(t, err)

		c := pair.Leaf
		kit.Must(t, c.CheckSignatureFrom(firstCertificate(ca.PEM)), c.VerifyHostname("10.0.0.1"))
		if !c.NotBefore.Equal(year(0)) || !c.NotAfter.Equal(year(wantEnd)) {
			t.Errorf("created in %s: valid from %s to %s", year(clock), c.NotBefore, c.NotAfter)
		}
	}
}
