//go:build e2e

package undo

import (
	"bytes"
	"crypto/sha256"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// TestUndoGuards has the situations in which a command must not write, or must not call objects equal.
func TestUndoGuards(t *testing.T) {
	w := newWorld(t)
	for name, test := range map[string]func(*scene){
		"other-cluster": (*scene).otherCluster, "damaged": (*scene).damaged, "twice": (*scene).twice, "compacted": (*scene).compacted,
		"private-file": (*scene).privateFile,
		"for-apply":    (*scene).forApply, "same-revision": (*scene).sameRevision, "hidden-deletion": (*scene).hiddenDeletion,
	} {
		t.Run(name, func(t *testing.T) { test(w.scene(t, name)) })
	}
}

// Another cluster gets no request with an object, even from a user who cannot read its identity.
func (s *scene) otherCluster() {
	s.apply(settings)
	s.save()
	other := *s
	other.world = &world{Cluster: kubetest.Start(s.t), plugin: s.plugin, keys: s.keys}
	other.far = other.Proxy(s.t, 0, func(r *http.Request) bool {
		s.t.Errorf("the other cluster gets %s %s", r.Method, r.URL)
		return false
	})
	other.k("create namespace NS")
	for _, c := range []*scene{s, &other} {
		c.k("create role settings --verb=* --resource=configmaps")
		c.k("create rolebinding settings --role=settings --user=developer")
		c.await("auth can-i create configmaps --as developer", "yes")
	}

	for _, flags := range []string{"", " --force --yes"} {
		other.require(refused, "configmap/settings"+flags, "the snapshot is from another cluster")
		other.require(refused, "configmap/settings --as developer"+flags, "cannot determine whether the snapshot is from this cluster")
	}

	s.k("delete configmap/settings")
	s.require(done, "configmap/settings --as developer --yes", "1 object restored")

	other.far = other.Kubeconfig
	preview := s.paste(s.t, ".", s.commandAfter(other.require(refused, "configmap/settings"), "preview that:"))
	s.check(s.paste(s.t, ".", s.commandAfter(preview, "To apply this plan:")), done)
	other.equal("get configmap/settings -o jsonpath={.data.color}", "green")
}

// flip replaces a text in the snapshot by another one of the same length.
func (s *scene) flip(text, by string) []byte {
	content, err := os.ReadFile(s.source)
	kit.Must(s.t, err)
	return bytes.ReplaceAll(content, []byte(text), []byte(by))
}

// A value with a flipped bit can still be decoded.
func (s *scene) damaged() {
	s.k("create configmap login --from-literal=word=correct-horse")
	s.save()
	s.k("delete configmap/login")
	s.source = s.Write(s.t, "damaged.db", string(s.flip("correct-horse", "correct-hosse")))

	s.require(integrity, "configmap/login --yes", "expected sha256")
	for _, flag := range []string{"--for-apply", "-o=raw", "-o=yaml"} {
		r := s.Run(s.t, "", s.plugin, "get", s.source, "configmap/login", "-n", s.namespace, flag)
		if r.Code != integrity || r.Stdout != "" {
			s.t.Errorf("get %s: %s", flag, r)
		}
	}
	s.await("get configmap/login", "NotFound")
}

// live runs undo live with --force and --yes on a node.
func (s *scene) live(root, selection string) kubetest.Result {
	return s.onNode(root, "undo live --local --force --yes "+selection)
}

// The second command writes nothing. The first mistakes stay in the history of the later ones.
func (s *scene) twice() {
	const versions = "get configmaps/settings configmaps/other -o jsonpath={.items[*].metadata.resourceVersion}"
	root := s.t.TempDir()
	s.apply(settings, strings.Replace(settings, "settings", "other", 1))
	s.k("label configmap/other wanted=yes")

	for _, tc := range []struct{ mistake, selection string }{
		{`patch configmap/settings -p {"data":{"color":"red"}}`, "configmap/settings -n NS"},
		{"label configmap/settings wrong=yes", "configmap/settings -n NS"},
		{"delete configmap/settings", "-n NS"},
		{"delete namespace/NS", "namespaces/NS"},
	} {
		s.k(tc.mistake)
		s.check(s.live(root, tc.selection), done, "Restored from")
		s.equal("get configmaps/settings configmaps/other -o jsonpath={.items[*].data.color},{.items[*].metadata.labels}", `green green,{"wanted":"yes"}`)
		before := s.k(versions)
		s.check(s.live(root, tc.selection), done, "0 objects restored")
		s.equal(versions, before)
	}

	s.k("label configmap/settings wanted=too")
	s.k("label configmap/settings wanted-")
	r := s.live(root, "configmap/settings -n NS")
	s.check(s.onNode(root, s.commandAfter(r, "If it was the mistake:")+" --yes"), done)
	s.equal("get configmap/settings -o jsonpath={.metadata.labels.wanted}", "too")
}

// undo has only removed a label, and etcd has compacted the state before the mistake.
func (s *scene) compacted() {
	root := s.t.TempDir()
	s.apply(settings)
	s.k("label configmap/settings wrong=yes")
	mistake := s.Etcd.Members[0].Revision(s.t)
	s.check(s.live(root, "configmap/settings -n NS"), done)
	_, err := s.Etcd.Client(s.t).Compact(s.t.Context(), mistake, clientv3.WithCompactPhysical())
	kit.Must(s.t, err)

	s.check(s.live(root, "configmap/settings -n NS"), 1, "no deletion or change was found")
	s.equal("get configmap/settings --show-managed-fields -o jsonpath={.metadata.labels}{.metadata.managedFields[*].manager}", "kubectl")
}

// The snapshot of a preview is not in the current directory, and cleanup removes it.
func (s *scene) privateFile() {
	root := s.t.TempDir()
	s.apply(settings)
	s.k("delete configmap/settings")
	r := s.onNode(root, "undo live configmap/settings -n NS --local")
	file := regexp.MustCompile(`/\S+/\.cache/etcd-restore/undo/undo-etcd-\S+\.db`).FindString(r.Stdout)
	dir, err := os.Stat(filepath.Dir(file)) // the node shares the home directory with the test
	kit.Must(s.t, err)
	if file == "" || dir.Mode().Perm() != 0o700 {
		s.t.Fatalf("the directory has the mode %v: %s", dir.Mode(), r)
	}

	s.check(s.OnNode(s.t, root, s.plugin, "cleanup", "--local"), done, "removed "+file)
	if _, err := os.Stat(file); err == nil {
		s.t.Error("the file is still there")
	}
}

// The output of get --for-apply does not refer to the deleted owner.
func (s *scene) forApply() {
	s.apply(`{apiVersion: lab.test/v1, kind: Notice, metadata: {name: sale}}`)
	s.await("get secrets", "notice-sale")
	s.save()
	s.k("delete notice/sale --cascade=foreground")
	printed := s.Must(s.t, "", s.plugin, "get", s.source, "secret/notice-sale", "-n", s.namespace, "--for-apply", "--show-secrets", "--encryption-provider-config", s.keys)
	s.Must(s.t, printed, "kubectl", "apply", "-f", "-")
	s.equal("get secret/notice-sale -o jsonpath={.metadata.ownerReferences}", "")
}

// After a restore without a revision bump, an object can have the revision of the snapshot, and other content.
func (s *scene) sameRevision() {
	s.k("create configmap web --from-literal=image=same-revision:1")
	s.k("create secret generic login")
	s.settled(s.t)
	s.save()
	diff := func(args ...string) kubetest.Result {
		return s.Run(s.t, "", s.plugin, append([]string{"diff", s.source}, args...)...)
	}
	s.check(diff("--live", "--encryption-provider-config", s.keys), done, "No difference.")
	s.check(diff("--live"), done, "No difference in what was compared.", "not compared: the content of secrets whose revision is unchanged")

	s.k("create clusterrole NS --verb=list --resource=apiservices,configmaps")
	s.k("create clusterrolebinding NS --clusterrole=NS --user=reader")
	s.await("auth can-i list configmaps --as reader", "yes")
	s.check(diff("--live", "--as", "reader", "configmaps,secrets"), 1, "the comparison is incomplete")

	original, content := s.source, s.flip("same-revision:1", "same-revision:2")
	database := content[:len(content)-sha256.Size]
	sum := sha256.Sum256(database)
	s.source = s.Write(s.t, "fork.db", string(database)+string(sum[:]))
	for _, other := range []string{original, "--live", "--endpoints=" + s.Etcd.Members[0].ClientURL} {
		s.check(diff(other, "-n", s.namespace), done, "~ configmaps/NS/web")
	}
	s.require(incomplete, "configmap/web --yes", "it exists and differs in data.image")
}

// The user may restore an operator, but cannot see that one of its objects waits for the finalizer.
func (s *scene) hiddenDeletion() {
	s.apply(crd("App", "served: true, "+anySchema), application,
		`{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: operator}, rules: [{apiGroups: [NS.test], resources: ["*"], verbs: [patch]}]}`)
	s.k("create rolebinding operator --role=operator --serviceaccount=NS:operator")
	s.apply(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: operator}, spec: {selector: {matchLabels: {a: b}},
  template: {metadata: {labels: {a: b}}, spec: {serviceAccountName: operator, containers: [{name: a, image: a}]}}}}`)
	s.k("create role deploy --verb=* --resource=deployments,replicasets")
	s.k("create rolebinding deploy --role=deploy --user=developer")
	s.await("auth can-i create deployments --as developer", "yes")
	s.save()
	s.k("delete deployment/operator --cascade=foreground")
	s.k("delete apps.NS.test/shop --wait=false")
	s.require(incomplete, "deployment/operator --yes --as developer", "apps.NS.test, which you may not list")
	s.equal("get deployments -o name", "")

	s.k(`patch apps.NS.test/shop --type=merge -p {"metadata":{"finalizers":null}}`) // sameRevision waits for all deletions
}
