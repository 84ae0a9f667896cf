//go:build integration

package nodefix

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// The stray manifest of etcd stays if the one that would remain could not continue the member's data.
func TestRemainingEtcdMustFitData(t *testing.T) {
	t.Parallel()
	const path = nodesetup.DefaultManifests + "/etcd.yaml"
	n := nodetest.New(t)
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 2})
	n.Host(t, c, c.Members[0])
	c.Start(t)
	_, err := c.Client(t).Put(t.Context(), "/registry/a", "value")
	kit.Must(t, err)
	c.Stop(t)
	text, err := os.ReadFile(n.Path(path))
	kit.Must(t, err)
	original := string(text)
	n.Write(t, path+".bak", original)

	for name, tc := range map[string]struct {
		remaining string
		want      error
	}{
		"the same":            {original, nil},
		"--force-new-cluster": {strings.Replace(original, "- etcd\n", "- etcd\n    - --force-new-cluster\n", 1), ErrRefused},
		"an older etcd":       {strings.Replace(original, "etcd:3.7.", "etcd:3.6.", 1), ErrRefused},
	} {
		n.Write(t, path, tc.remaining)
		if _, err := planOf(t, inspectFiles(t, n), decision.MoveStray{File: "etcd.yaml.bak"}); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}
