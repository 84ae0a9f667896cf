package nodefix

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

func TestManifestNeedsClusterVersion(t *testing.T) {
	t.Parallel()
	n := onlyMember(t, kubeadmFiles(t))
	n.Setup.Versions.Kubernetes = "v1.37.2"
	for tag, refusal := range map[string]string{"v1.37.0": "", "v1.36.2": "1.36", "v1.38.2": "1.38"} {
		checkRefusal(t, tag, n.checkVersion(t.Context(), "registry.k8s.io/kube-scheduler:"+tag, nil), refusal)
	}
}

func TestDataMustShowMember(t *testing.T) {
	t.Parallel()
	n := onlyMember(t, kubeadmFiles(t))
	kit.Must(t, checkMember(n.Etcd, n.Data.Source))
	n.Data.Source.MemberID = 2
	checkRefusal(t, "a removed member", checkMember(n.Etcd, n.Data.Source), "its member")
}

// A data directory that is only guessed needs the confirmation of etcd's mirror pod.
func TestMirrorMustNameGuessedData(t *testing.T) {
	t.Parallel()
	n := onlyMember(t, kubeadmFiles(t))
	known := n.trustedFor(nodesetup.EtcdComponent, nil, nil)
	mirror := mirrorOf(t, nodesetup.EtcdComponent, "", "")
	for _, tc := range []struct {
		dir     string
		guessed bool
		refusal string
	}{
		{nodesetup.DefaultDataDir, true, needsKubeadm},
		{"/var/lib/other", false, needsKubeadm},
		{"/var/lib/other", true, "/var/lib/other"},
	} {
		n.Data.Dir.Path = tc.dir
		n.Data.Guessed = tc.guessed
		_, err := n.fromMirror(t.Context(), known, mirror)
		checkRefusal(t, tc.dir, err, tc.refusal)
	}
}

func TestRevertRefusals(t *testing.T) {
	t.Parallel()
	const refusal = "no other settings"
	n := onlyMember(t, kubeadmFiles(t))
	revert := func(mirror *kubeadm.Mirror) error {
		_, err := n.revertTo(t.Context(), n.trustedFor(scheduler, nil, nil), mirror)
		return err
	}
	other := mirrorOf(t, scheduler, "END", "--v=4")

	checkRefusal(t, "other flags", revert(other), "")
	checkRefusal(t, "the same flags", revert(mirrorOf(t, scheduler, "", "")), refusal)
	checkRefusal(t, "no mirror pod", revert(nil), refusal)
	n.Manifests.Services = map[string]service.UnitState{scheduler: {}}
	checkRefusal(t, "a unit", revert(other), refusal)
}

// A kubelet creates an empty file or directory for a volume that is missing. Neither contains the keys.
func TestKeysMustHaveContent(t *testing.T) {
	t.Parallel()
	files := nodetest.New(t)
	files.Write(t, "/keys/valid", keysText)
	files.Write(t, "/keys/empty", "")
	g := &guard{Node: &Node{Host: files.Node}}
	for file, refusal := range map[string]string{"/keys/valid": "", "/keys/empty": "empty", "/keys": "not a file"} {
		checkRefusal(t, file, g.checkKeys(file, true), refusal)
	}
}
