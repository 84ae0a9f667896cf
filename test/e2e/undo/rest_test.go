//go:build e2e

package undo

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// commandAfter returns the first undo command after a text in the output.
func (s *scene) commandAfter(r kubetest.Result, text string) string {
	s.t.Helper()
	pattern := strings.ReplaceAll(text, " ", `\s+`) + `(?s:.*?)(kubectl.etcd.restore undo .*)`
	found := regexp.MustCompile(pattern).FindStringSubmatch(r.Stdout + r.Stderr)
	if found == nil {
		s.t.Fatalf("no command after %q: %s", text, r)
	}
	return found[1]
}

// One object is deleted, and a file in another one is changed. Each result says what remains.
func (s *scene) partly() {
	const file = `{apiVersion: v1, kind: ConfigMap, metadata: {name: app}, data: {conf: "port 1\nhost %s\n"}}`
	s.apply(settings, fmt.Sprintf(file, "right"))
	s.save()
	s.k("delete configmap/settings")
	s.apply(fmt.Sprintf(file, "wrong"))
	s.require(done, "configmaps", "That is only a partial restore.", "data.conf: - host wrong + host right")
	s.require(done, "configmaps --yes", "The restore is incomplete.")
	s.require(done, "configmaps", "Nothing was changed. To replace")
	r := s.require(incomplete, "configmaps --yes", "Objects from")
	s.check(s.paste(s.t, ".", s.commandAfter(r, "Nothing was restored.")), done, "1 object restored")
	s.require(done, "configmaps --yes", "Nothing to restore")
}

// The history has more than the restored state reverts: older edits, a change of an encrypted Secret, and a new object.
func (s *scene) longHistory() {
	s.apply(settings)
	s.k("create secret generic login")
	s.k("label secret/login changed=yes")
	for _, color := range []string{"red", "blue", "black"} {
		s.apply(strings.Replace(settings, "green", color, 1))
	}
	s.k("create configmap later")
	dir := s.t.TempDir()
	r := s.OnNode(s.t, dir, s.plugin, "undo", "live", "--local", "-n", s.namespace)
	s.check(r, done, "created later: configmaps/NS/later", "cannot be shown: secrets/NS/login")
	s.check(s.paste(s.t, dir, s.commandAfter(r, "before these changes:")+" --yes"), done)
	s.equal("get configmap/settings -o jsonpath={.data.color}", "green")
}

// undo takes the arguments of the kubectl command that has deleted the objects.
func (s *scene) categories() {
	const show = "get deployments,services,configmaps,widgets.NS.test -l app=NS -o name"
	s.apply(strings.Replace(crd("Widget", "served: true, "+anySchema), "names: {", "names: {categories: [all], ", 1),
		`{apiVersion: NS.test/v1, kind: Widget, metadata: {name: w, labels: {app: NS}}}`,
		`{apiVersion: v1, kind: ConfigMap, metadata: {name: c, labels: {app: NS}}}`)
	s.k("create service clusterip NS --tcp=80")
	s.k("create deployment NS --image=web:1")
	s.await("get pods -o yaml", "web:1")
	s.k("set image deployment/NS web=web:2")
	s.await("get pods -o yaml", "web:2")
	before := s.k(show)
	s.save()
	s.k("delete deployments,services,configmaps,widgets.NS.test -l app=NS")
	s.await("get replicasets,pods", "No resources")
	r := s.require(done, "all", "5 objects to restore", "left out: 2 objects that Kubernetes generates itself")
	if strings.Count(r.Stdout, "replicasets") != 1 {
		s.t.Errorf("the ReplicaSets do not share a line: %s", r)
	}
	s.check(s.text(s.t, s.source, "all,cm", "-A", "-l", "app="+s.namespace, "--yes"), done)
	s.equal(show, before)
}

// A user without permissions gets a command that only needs kubeadm's other kubeconfig.
func (s *scene) lockedOut() {
	s.apply(settings)
	s.k("create configmap intact")
	s.save()
	s.k("delete configmap/settings")
	r := s.require(incomplete, "configmaps --yes --as kubernetes-admin", "x configmaps (2) not compared", "0 cannot be restored")
	command := strings.Replace(s.commandAfter(r, "locked out"), "/etc/kubernetes/super-admin.conf", s.far, 1)
	s.check(s.paste(s.t, ".", command), done, "1 object restored")
}
