package nodefix

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

const (
	scheduler     = "kube-scheduler"
	etcdPath      = nodesetup.DefaultManifests + "/etcd.yaml"
	schedulerPath = nodesetup.DefaultManifests + "/kube-scheduler.yaml"

	// needsKubeadm is in the error of an action that has passed its checks, because the nodes of these tests have no kubeadm.
	needsKubeadm = "kubeadm is needed"
)

// kubeadmFiles returns the files of a node with kubeadm's manifests.
func kubeadmFiles(t *testing.T) *nodetest.Node {
	t.Helper()
	files := nodetest.New(t)
	files.WriteControlPlane(t)
	return files
}

// onlyMember returns a node with these files, which is the only member of its cluster. None of its programs runs.
func onlyMember(t *testing.T, files *nodetest.Node) *Node {
	t.Helper()
	n := nodeWith(t, files.ManifestFolder())
	n.Host = files.Node
	n.Time = time.Now()
	n.Setup.Programs = files.Root
	n.Manifests.Path = files.ManifestFolder()
	n.Live.Err = errors.New("etcd does not answer")
	n.Data.Dir = node.Directory{Path: nodesetup.DefaultDataDir, Local: files.Path(nodesetup.DefaultDataDir)}
	n.Data.Source = evidence.Source{MemberID: 1, Members: []schema.Member{{ID: 1, Name: n.Etcd.Name, PeerURLs: n.Etcd.PeerURLs}}}
	return n
}

func TestChangeRefusals(t *testing.T) {
	t.Parallel()
	const address, stray = "127.0.0.2", "notes.txt"
	files := kubeadmFiles(t)
	kit.Must(t, os.Rename(files.Path(schedulerPath), files.Path("/etc/kubernetes/kube-scheduler.yaml")))
	unchanged := func(*Node) {}
	addMember := func(n *Node) { n.Data.Source.Members = append(n.Data.Source.Members, schema.Member{ID: 2}) }
	asUnit := func(n *Node) { n.Etcd.Unit = "etcd.service" }

	for name, tc := range map[string]struct {
		action  decision.Action
		change  func(*Node)
		refusal string
	}{
		"address":             {decision.ChangeAddress{Address: address}, unchanged, needsKubeadm},
		"address, another":    {decision.ChangeAddress{Address: "127.0.0.3"}, unchanged, "127.0.0.3"},
		"address, none":       {decision.ChangeAddress{}, func(n *Node) { n.Repairs.NewAddress = "" }, `""`},
		"address with a peer": {decision.ChangeAddress{Address: address}, addMember, "2 members"},

		"peer URL":                  {decision.PublishAddress{}, unchanged, ""},
		"peer URL with a peer":      {decision.PublishAddress{}, addMember, "one member"},
		"peer URL without the flag": {decision.PublishAddress{}, func(n *Node) { n.Etcd.PeerURLs = nil }, "one member"},

		"certificate":         {decision.CreateCertificate{Name: "etcd-peer"}, unchanged, needsKubeadm},
		"certificate, intact": {decision.CreateCertificate{Name: "etcd-server"}, unchanged, "etcd-server"},

		"manifest":             {decision.RestoreManifest{Component: scheduler}, unchanged, ""},
		"manifest that exists": {decision.RestoreManifest{Component: apiServer}, unchanged, "has a manifest"},
		"manifest of any pod":  {decision.RestoreManifest{Component: "../web"}, unchanged, "not a component"},

		"stray file":             {decision.MoveStray{File: stray}, unchanged, ""},
		"stray file, a manifest": {decision.MoveStray{File: "etcd.yaml"}, unchanged, "not a stray"},
		"stray file in effect":   {decision.MoveStray{File: stray}, func(n *Node) { n.Manifests.Findings[0].Idle = false }, "not a stray"},
		"stray file in use":      {decision.MoveStray{File: stray}, func(n *Node) { n.Manifests.Findings[0].NamedBy = "a-link" }, "a-link"},

		"flag":                {decision.SetFlag{Component: apiServer, Name: "etcd-servers", Value: "https://127.0.0.2:2379"}, unchanged, ""},
		"flag that it has":    {decision.SetFlag{Component: apiServer, Name: "etcd-servers", Value: "https://127.0.0.1:2379"}, unchanged, "no change"},
		"dataDir":             {decision.PublishDataDir{}, unchanged, ""},
		"dataDir of a unit":   {decision.PublishDataDir{}, asUnit, "dataDir"},
		"dataDir with a WAL":  {decision.PublishDataDir{}, func(n *Node) { n.Etcd.Storage.WAL = new(staticpod.Location) }, "dataDir"},
		"dataDir in a volume": {decision.PublishDataDir{}, func(n *Node) { n.Etcd.Storage.Data.Below = "data" }, "dataDir"},
		"unit without a run":  {decision.SetDataDir{}, asUnit, "not known"},
	} {
		n := onlyMember(t, files)
		n.Repairs = symptom.Repairs{NewAddress: address, Signable: []string{"etcd-peer"}}
		n.Manifests.Findings = []staticpod.Finding{{File: stray, Problem: staticpod.ProblemMalformed, Idle: true}}
		tc.change(n)

		_, err := planOf(t, n, tc.action)
		checkRefusal(t, name, err, tc.refusal)
		if err != nil && tc.refusal != needsKubeadm && !errors.Is(err, ErrRefused) {
			t.Errorf("%s: %v is not ErrRefused", name, err)
		}
	}
}

func TestUnitEditNeedsChange(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]error{"--force-new-cluster": nil, "": ErrRefused} {
		files := nodetest.New(t)
		files.Write(t, "/etc/systemd/system/etcd.service", "[Service]\nExecStart=/opt/etcd/etcd --data-dir=/data "+flags+"\n")
		_, err := (&Node{Host: files.Node}).editUnit(t.Context(), nodesetup.EtcdComponent, "etcd.service", "force-new-cluster", "", false)
		if !errors.Is(err, want) {
			t.Errorf("with %q: got %v, want %v", flags, err, want)
		}
	}
}
