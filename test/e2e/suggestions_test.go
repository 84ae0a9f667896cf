//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// problem is a situation in which a command suggests other commands. After these, the command succeeds.
type problem struct {
	name  string
	cause string   // commands that cause it on the node
	enter string   // the command at the workstation
	next  []string // beginnings of the suggested commands, which are executed up to a semicolon, unless the beginning contains one; a flag is added to the command
	again string   // must succeed afterwards; default: enter
}

// TestSuggestions is like TestAdvice, but for the suggestions of save, plan, run and check when they refuse
// or fail. Each suggested command is executed exactly as printed.
func TestSuggestions(t *testing.T) {
	r := newReader(t, lab.Options{Systemd: true, Quota: 24 << 20})
	kit.Must(t, os.WriteFile(r.work.Path("other.db"), otherCluster(t), 0o600))
	ssh := r.sshFlags
	r.work.Shell(t, "kubectl etcd-restore plan snap.db -o json >old.json")
	const damaged = lab.RunsDir + "/20200101T000000Z-aaaaaa"
	save, plan, check := "kubectl etcd-restore save new.db", "kubectl etcd-restore plan snap.db"+ssh, "kubectl etcd-restore check"+ssh
	giveUp := "kubectl etcd-restore restore snap.db --yes --hook before-stop=false" + ssh
	r.try(t, []problem{
		{"the kubelet is down", "systemctl stop kubelet", plan, []string{"systemctl start kubelet"}, ""},
		{
			"kubeadm has another directory", edit("s,dataDir: .*,dataDir: "+elsewhere+",") + `
			mkdir -p ` + elsewhere + `/member/snap; echo old >` + elsewhere + `/member/snap/db`,
			"kubectl etcd-restore save noted.db; kubectl etcd-restore restore noted.db --dry-run=server --data-dir-mode=manifest" + ssh,
			[]string{"--data-dir-mode=swap"},
			"kubectl etcd-restore plan noted.db" + ssh,
		},
		{
			"the next upgrade would use another directory", "", `printf '#!/bin/sh\nsed -i s,` + elsewhere + `,/var/lib/etcd, "$1"\n' >bin/vi; chmod +x bin/vi; ` + check,
			[]string{"kubectl -n kube-system edit"},
			check,
		},
		{
			"kubeadm's directory is not a path", edit("s,dataDir: .*,dataDir: 7,"), `printf '#!/bin/sh\nsed -i "s,dataDir: 7,dataDir: /var/lib/etcd," "$1"\n' >bin/vi; ` + check,
			[]string{"kubectl -n kube-system edit"},
			check,
		},
		{"the kubelet's configuration is missing", "rm /var/lib/kubelet/config.yaml", plan, []string{"touch "}, ""},
		{"an additional file", "echo hello >/etc/kubernetes/manifests/notes", plan, []string{"mv "}, ""},
		{"a snapshot of another cluster", "", "kubectl etcd-restore restore other.db --dry-run=server" + ssh, []string{"--ignore-preflight-errors="}, plan},
		{"a plan's snapshot was moved", "", "mv snap.db FILE; kubectl etcd-restore restore old.json --dry-run=server" + ssh, []string{"--snapshot"}, "mv FILE snap.db; " + plan},
		{"a hook fails", "", giveUp, []string{"kubectl etcd-restore cleanup"}, check},
		// Both the confirmation and the error print a way back, and the user takes one of them.
		{"a hook fails, without a rollback", "", "set -o pipefail; " + giveUp + " --no-rollback 2>&1 | grep -v to-old-data", []string{"kubectl etcd-restore rollback"}, plan},
		{"a hook fails, after the confirmation", "", "set -o pipefail; " + giveUp + " --no-rollback 2>&1 | grep to-old-data", []string{"kubectl etcd-restore rollback"}, plan},
		{"a run is not finished", "", giveUp + " --no-rollback >run.log 2>&1; " + plan, []string{"kubectl etcd-restore rollback"}, plan},
		{"a run cannot be read", "mkdir -m 700 " + damaged + "; echo x >" + damaged + "/journal.jsonl", plan, []string{"ssh -F"}, ""},
		{
			"the workstation was interrupted", "", `set -m; kubectl etcd-restore restore snap.db --yes --progress plain` + ssh + ` >run.log 2>&1 &
			until grep -q "done .* stop/manifests" run.log; do sleep 0.1; done; kill -INT %1; wait %1; code=$?; cat run.log; exit $code`,
			[]string{"kubectl etcd-restore resume", "kubectl etcd-restore prune"},
			check,
		},
		{"nothing to roll back", "", "kubectl etcd-restore restore snap.db --yes" + ssh + " >run.log 2>&1; kubectl etcd-restore rollback" + ssh, []string{"kubectl etcd-restore rollback"}, check},
		{"a plan is too old", "", "kubectl etcd-restore plan old.json" + ssh, []string{"kubectl etcd-restore plan"}, check},
		{"its kubelet has ended", "systemctl stop kubelet", check, []string{"kubectl etcd-restore recover"}, ""},
		{"a helper pod is left", "", "kubectl -n kube-system run etcd-restore-0 --restart=Never --image-pull-policy=Never --image=" + r.node.Image(t, "kube-proxy") +
			" --labels=" + apiserver.Helpers + " --command -- false; kubectl -n kube-system wait --for=jsonpath={.status.phase}=Failed --timeout=1m pod/etcd-restore-0; " + check, []string{"kubectl -n kube-system delete"}, check},
		{"its namespace is restricted", "kubectl --kubeconfig /etc/kubernetes/admin.conf label namespace kube-system pod-security.kubernetes.io/enforce=baseline", save, []string{"kubectl label"}, ""},
		{
			"the database is full", "while head -c 1M /dev/zero | tr '\\0' x | " + strings.Join(lab.Etcdctl("put", "filler"), " ") + "; do :; done",
			"rm new.db; " + save,
			[]string{"kubectl -n kube-system exec etcd-cp1"},
			"",
		},
	})
}

// TestSuggestionsOnCertificates is like TestSuggestions, but for certificates, including those in
// kubeconfigs.
func TestSuggestionsOnCertificates(t *testing.T) {
	r := newReader(t, lab.Options{Systemd: true})
	const away = "rm /etc/kubernetes/super-admin.conf; "
	plan, check := "kubectl etcd-restore plan snap.db"+r.sshFlags, "kubectl etcd-restore check"+r.sshFlags
	warns := plan + " >said.log 2>&1; cat said.log; ! grep 'Warning:  ' said.log"
	r.try(t, []problem{
		{"a certificate expires soon", certificate("", "24h"), warns, []string{"kubeadm certs renew etcd-peer"}, ""},
		{"a certificate has expired", certificate("", "1s") + "; sleep 2", plan, []string{"kubeadm certs renew etcd-peer"}, ""},
		{"a certificate is for another address", certificate("192.0.2.1", "8760h"), warns, []string{"ls " + pki}, ""}, // the only member has no peer that checks it
		{"a certificate has lost its key", "rm " + pki + "/etcd/peer.key", plan, []string{"ls " + pki}, ""},
		{"the kubelet's certificate has expired", `cd /var/lib/kubelet/pki
			` + credentials(kubelet, "1s") + ` | sed -n s/.*client-[a-z]*-data:.//p | base64 -d >old.pem
			sleep 2
			ln -sfn old.pem kubelet-client-current.pem`, plan, []string{"umask 077;"}, ""},
		{"the kubelet's certificate is damaged", "cd /var/lib/kubelet/pki; echo damaged >new.pem; ln -sfn new.pem kubelet-client-current.pem", plan, []string{"umask 077;"}, ""},
		{"the kubelet's certificate is in its kubeconfig", credentials(kubelet, "8760h") + " >/etc/kubernetes/kubelet.conf", warns, []string{"sed -i"}, ""},
		{"the certificate in the kubelet's kubeconfig has expired", credentials(kubelet, "1s") + " >/etc/kubernetes/kubelet.conf; sleep 2", plan, []string{"umask 077;"}, ""},
		{"the administrator's certificate has expired", away + credentials("--org kubeadm:cluster-admins --client-name kubernetes-admin", "1s") + " >/etc/kubernetes/admin.conf; sleep 2", plan, []string{"kubeadm certs renew admin.conf"}, ""},
		{"the administrator's kubeconfig is missing", "rm /etc/kubernetes/admin.conf", check, []string{"kubeadm init phase kubeconfig"}, ""},
		{"the API server's certificate is for another address", `cd ` + pki + `; rm apiserver.*
			kubeadm init phase certs apiserver --kubernetes-version "$(kubeadm version -o short)" --apiserver-advertise-address 192.0.2.1
			while kubectl --kubeconfig /etc/kubernetes/admin.conf get --raw /readyz; do sleep 1; done`, check, []string{"ls " + pki}, ""},
	})
}

// elsewhere is a directory that etcd has never used.
const elsewhere = "/var/lib/elsewhere/etcd"

// certificate returns a script that creates etcd's peer certificate with kubeadm. address is the address in
// it, or "" for the node's own one. period is how long it is valid.
func certificate(address, period string) string {
	return `cd ` + pki + `/etcd; rm peer.crt peer.key
		echo "apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: ` + address + `}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version -o short)
certificateValidityPeriod: ` + period + `" >/tmp/peer.yaml
		kubeadm init phase certs etcd-peer --config /tmp/peer.yaml`
}

// edit returns a script that changes kubeadm's configuration with sed.
func edit(script string) string {
	return "export KUBECONFIG=/etc/kubernetes/admin.conf; kubectl -n kube-system get configmap kubeadm-config -o yaml | sed '" + script + "' | kubectl replace -f -"
}

const kubelet = "--org system:nodes --client-name system:node:cp1"

// credentials returns a command with which kubeadm prints a kubeconfig for a user. period is how long its
// certificate is valid.
func credentials(user, period string) string {
	return "kubeadm kubeconfig user " + user + " --validity-period " + period
}

// newReader returns a reader at a workstation that has a snapshot.
func newReader(t *testing.T, o lab.Options) *reader {
	t.Helper()
	s := setUp(t, o)
	r := &reader{scene: s, work: s.Workstation(t, map[string]string{plugin: programs()[plugin]})}
	r.sshFlags = " " + strings.Join(r.work.SSH(), " ")
	r.work.Shell(t, "kubectl etcd-restore save snap.db")
	return r
}

// try causes one problem after the other.
func (r *reader) try(t *testing.T, all []problem) {
	t.Helper()
	for _, tc := range all {
		if !t.Run(tc.name, func(t *testing.T) { r.followSuggestions(t, tc) }) {
			return // the next one needs an intact cluster
		}
	}
	r.requireAlive(t)
}

// followSuggestions causes a problem and executes the suggested commands.
func (r *reader) followSuggestions(t *testing.T, tc problem) {
	t.Helper()
	r.node.Shell(t, tc.cause)
	result := r.work.Run(t, "bash", "-c", tc.enter)
	if result.Code == done {
		t.Fatalf("the command succeeds although there is a problem\n%s%s", result.Stdout, result.Stderr)
	}
	r.found = result.Stdout + result.Stderr
	r.inspect(t, r.found)
	text := ""
	for _, begin := range tc.next {
		text += r.found
		rest := "[^;`\n]*"
		if strings.Contains(begin, ";") {
			rest = ".*"
		}
		commands := regexp.MustCompile(regexp.QuoteMeta(begin)+rest).FindAllString(text, -1)
		if commands == nil {
			t.Fatalf("the output does not suggest %s\n%s", begin, text)
		}
		for _, c := range commands {
			switch word, _, _ := strings.Cut(c, " "); {
			case strings.HasPrefix(word, "--"):
				r.enter(t, tc.enter+" "+c)
			case word == "kubectl" || word == "ssh":
				r.enter(t, c)
			default: // a command for the node
				t.Logf("%s$ %s", r.node.Name, c)
				r.node.Shell(t, c)
			}
		}
	}
	if tc.again == "" {
		tc.again = tc.enter
	}
	r.eventually(t, func(context.Context) error {
		if result := r.work.Run(t, "bash", "-c", tc.again); result.Code != done {
			return fmt.Errorf("%s ended with %d\n%s%s", tc.again, result.Code, result.Stdout, result.Stderr)
		}
		return nil
	})
}
