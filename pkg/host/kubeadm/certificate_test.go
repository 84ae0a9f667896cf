package kubeadm_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/certtest"
)

var (
	now                = time.Date(2026, 11, 26, 12, 0, 0, 0, time.UTC)
	lastYear, nextYear = now.AddDate(-1, 0, 0), now.AddDate(1, 0, 0)
)

func TestCheck(t *testing.T) {
	t.Parallel()
	good, old, other := certtest.New(t, lastYear, nextYear), certtest.New(t, lastYear, now.AddDate(0, 0, -1)), certtest.New(t, lastYear, nextYear)
	for name, tc := range map[string]struct {
		signedBy, ca *certtest.Authority
		from, to     time.Time
		want         string // in the error; "": no error
	}{
		"good":              {good, good, lastYear, nextYear, ""},
		"expired":           {good, good, lastYear, now.AddDate(0, 0, -2), "expired on 2026-11-24"},
		"not yet":           {good, good, now.AddDate(0, 0, 1), nextYear, "not valid before 2026-11-27"},
		"both expired":      {old, old, lastYear, now.AddDate(0, 0, -2), "expired on 2026-11-24"},
		"CA expired":        {old, old, lastYear, nextYear, "cannot be verified with"},
		"signed by another": {other, good, lastYear, nextYear, "cannot be verified with"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := kubeadm.Node{Root: t.TempDir()}
			files := node.Certificates()[0]
			cert, key := tc.signedBy.Issue(t, tc.from, tc.to)
			write(t, files.Cert, cert)
			write(t, files.Key, key)
			write(t, files.CA, tc.ca.PEM)
			c, err := node.ReadCertificate(files)
			if err != nil {
				t.Fatal(err)
			}
			err = c.Check(now)
			if renew := strings.Contains(hint.Of(err), "certs renew"); c.Outlived(now) != (tc.ca == old) || renew && c.Outlived(now) {
				t.Errorf("the hint is to renew a certificate whose CA certificate has expired: %s", hint.Of(err))
			}
			if tc.want == "" && err != nil || tc.want != "" && (!errors.Is(err, kubeadm.ErrCertificate) || !strings.Contains(err.Error(), tc.want)) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
		})
	}
}

func TestCovers(t *testing.T) {
	t.Parallel()
	node := kubeadm.Node{Root: t.TempDir()}
	files := node.Certificates()[1]
	ca := certtest.New(t, lastYear, nextYear)
	cert, key := ca.Issue(t, lastYear, nextYear, "198.51.100.11", "localhost")
	write(t, files.Cert, cert)
	write(t, files.Key, key)
	write(t, files.CA, ca.PEM)
	c, err := node.ReadCertificate(files)
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]bool{"198.51.100.11": true, "localhost": true, "198.51.100.12": false, "cp1": false} {
		if err := c.Covers(host); (err == nil) != want || err != nil && !errors.Is(err, kubeadm.ErrCertificate) {
			t.Errorf("%s: %v", host, err)
		}
	}
	if a, err := node.Authority(files.CA); err != nil || !a.NotAfter.Equal(nextYear) {
		t.Errorf("CA certificate: %v", err)
	}
}

func TestReadCertificateRefuses(t *testing.T) {
	t.Parallel()
	ca := certtest.New(t, lastYear, nextYear)
	cert, key := ca.Issue(t, lastYear, nextYear)
	_, otherKey := ca.Issue(t, lastYear, nextYear)
	for name, tc := range map[string]struct{ cert, key, ca []byte }{
		"another key": {cert, otherKey, ca.PEM},
		"no PEM":      {[]byte("hello"), key, ca.PEM},
		"no CA":       {cert, key, []byte("hello")},
		"key as CA":   {cert, key, key},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := kubeadm.Node{Root: t.TempDir()}
			files := node.Certificates()[0]
			write(t, files.Cert, tc.cert)
			write(t, files.Key, tc.key)
			write(t, files.CA, tc.ca)
			_, err := node.ReadCertificate(files)
			if !errors.Is(err, kubeadm.ErrCertificate) {
				t.Errorf("got %v, want ErrCertificate", err)
			}
			if err != nil && strings.Contains(err.Error(), "PRIVATE") {
				t.Errorf("the error shows a key: %v", err)
			}
		})
	}
}
