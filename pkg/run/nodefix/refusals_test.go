package nodefix

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// inspectFiles returns the facts of a node that has only files.
func inspectFiles(t *testing.T, n *nodetest.Node) *Node {
	t.Helper()
	facts := node.Look(t.Context(), node.Config{Root: n.Node})
	facts.Setup.Programs = n.Root
	return &Node{Facts: facts, Report: new(topology.Report), Host: n.Node}
}

// A certificate of etcd without its addresses would be refused by all peers and clients.
func TestEtcdCertificateNeedsAddresses(t *testing.T) {
	t.Parallel()
	n := &Node{Facts: new(node.Facts)}
	n.Etcd.ClientURLs = []string{"https://10.0.0.1:2379"}
	if hosts, err := n.hostsFor(t.Context(), "etcd-server", nil); err != nil || !slices.Equal(hosts, []string{"10.0.0.1"}) {
		t.Errorf("with an address: got %q, %v", hosts, err)
	}
	if hosts, err := n.hostsFor(t.Context(), "etcd-peer", nil); !errors.Is(err, ErrRefused) {
		t.Errorf("without an address: got %q, %v", hosts, err)
	}
}

// The action only edits kubeadm's data volume.
func TestSetDataDirNeedsDataVolume(t *testing.T) {
	t.Parallel()
	const path = nodesetup.DefaultManifests + "/etcd.yaml"
	n := nodetest.New(t)
	manifest := nodetest.KubeadmManifest(t, nodesetup.EtcdComponent)
	n.Write(t, path, strings.NewReplacer(dataVolume, "renamed", "--data-dir=/var/lib/etcd", "--data-dir=/elsewhere").Replace(manifest))

	if change, err := planOf(t, inspectFiles(t, n), decision.SetDataDir{}); !errors.Is(err, ErrRefused) {
		t.Errorf("got %+v, %v", change, err)
	}
}

// A file with the name of the missing manifest is not overwritten if it contains another pod.
func TestRestoreManifestKeepsOtherPod(t *testing.T) {
	t.Parallel()
	const component = "kube-scheduler"
	const path = nodesetup.DefaultManifests + "/" + component + ".yaml"
	for text, want := range map[string]error{
		"[": nil,
		"apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec: {containers: [{name: web, image: web}]}": ErrRefused,
	} {
		n := nodetest.New(t)
		n.WriteControlPlane(t)
		n.Write(t, "/root/"+component+".yaml", nodetest.KubeadmManifest(t, component))
		n.Write(t, path, text)

		if _, err := planOf(t, inspectFiles(t, n), decision.RestoreManifest{Component: component}); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
	}
}
