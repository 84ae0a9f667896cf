//go:build integration

package nodefix

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// kubeadm also succeeds if it has renewed nothing.
func TestRenewalIsVerified(t *testing.T) { // not parallel: a concurrent fork would keep the new script open for writing
	t.Setenv("TMPDIR", t.TempDir())
	for renews, want := range map[bool]error{true: nil, false: kubeadm.ErrCertificate} {
		files := kubeadmFiles(t)
		fresh, _ := writeServerCert(t, files, -time.Hour).Issue(t, time.Now().Add(-time.Hour), time.Now().Add(year))
		script := "#!/bin/sh\necho 'apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration'\n"
		if renews {
			script += fmt.Sprintf("[ $1 != certs ] || echo '%s' >'%s'\n", fresh, files.Path(serverCert))
		}
		kit.Must(t, os.WriteFile(files.Path("/kubeadm"), []byte(script), 0o700))

		change, err := planOf(t, onlyMember(t, files), decision.RenewCertificates{})
		kit.Must(t, err)
		if err := change.Do(t.Context(), t.TempDir()); !errors.Is(err, want) {
			t.Errorf("renews: %t: got %v, want %v", renews, err, want)
		}
	}
}
