package nodefix

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// TestSetDataDirRefusals has a --data-dir that is in no volume, and no data in either directory.
func TestSetDataDirRefusals(t *testing.T) {
	t.Parallel()
	for flag, refusal := range map[string]string{"--log-level=info": "no current data", "--wal-dir=/var/lib/etcd/wal": "--wal-dir"} {
		files := nodetest.New(t)
		manifest := nodetest.KubeadmManifest(t, nodesetup.EtcdComponent, flag)
		files.Write(t, etcdPath, strings.Replace(manifest, "--data-dir=/var/lib/etcd", "--data-dir=/restored", 1))
		_, err := planOf(t, onlyMember(t, files), decision.SetDataDir{})
		checkRefusal(t, flag, err, refusal)
	}
}

// Of two directories, exactly one must be a restored snapshot that has never served.
func TestChooseDataNeedsOneRestored(t *testing.T) {
	t.Parallel()
	for indexes, want := range map[[2]uint64]error{{900, 1}: nil, {1, 1}: ErrRefused, {900, 800}: ErrRefused} {
		var both []evidence.Source
		for _, index := range indexes {
			both = append(both, evidence.Source{Members: make([]schema.Member, 1), ConsistentIndex: index})
		}
		if _, err := chooseData(both); !errors.Is(err, want) {
			t.Errorf("with the indexes %v: got %v, want %v", indexes, err, want)
		}
	}
}
