package nodefix

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestUselessAttemptIsForgotten(t *testing.T) {
	t.Parallel()
	tried := Plan{Does: "start kubelet.service", State: failed}
	for name, tc := range map[string]struct {
		plan    Plan
		age     time.Duration // of the record
		edited  string        // a file that is written afterwards
		refused bool
	}{
		"the same":          {plan: tried, age: time.Minute, refused: true},
		"a log was written": {plan: tried, age: time.Minute, edited: "/var/log/messages", refused: true},
		"another state":     {plan: Plan{Does: tried.Does, State: stopped}, age: time.Minute},
		"long ago":          {plan: tried, age: uselessFor + time.Minute},
		"a wrong clock":     {plan: tried, age: -time.Hour},
		"a new setting":     {plan: tried, age: time.Minute, edited: "/etc/default/kubelet"},
		"a new certificate": {plan: tried, age: time.Minute, edited: "/var/lib/kubelet/pki/kubelet.crt"},
	} {
		n := nodeWith(t, kubeadmManifests)
		n.Manifests.Path = "/etc/kubernetes/manifests"
		write := func(file string, text []byte) {
			kit.Must(t, os.MkdirAll(filepath.Dir(n.Host.Path(file)), 0o700))
			kit.Must(t, os.WriteFile(n.Host.Path(file), text, 0o600))
		}

		record, err := json.Marshal([]attempt{{tried.Does, tried.State}})
		kit.Must(t, err)
		write(uselessFile, record)
		kit.Must(t, os.Chtimes(n.Host.Path(uselessFile), time.Time{}, time.Now().Add(-tc.age)))
		if tc.edited != "" {
			write(tc.edited, nil)
		}

		if err := n.checkUseless(&tc.plan); errors.Is(err, ErrRefused) != tc.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
