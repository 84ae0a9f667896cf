//go:build e2e

package e2e

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// A control plane has all three roles: cp1 runs etcd and an API server, cp2 and cp3 only API servers, and etcd1 only
// etcd. It is saved, restored and checked with the usual commands.
func TestMixture(t *testing.T) {
	e := setUpEtcdHosts(t, lab.Options{Nodes: 3, EtcdHosts: 1})
	e.addMember(t, e.node)
	hosts := append([]*lab.Node{e.Node(2), e.Node(3)}, e.hosts...)
	e.saveWith(t, func() { requireCode(t, done, e.cluster(t, hosts, "save", fromCP1)) })
	requireText(t, e.cluster(t, hosts, "status").Stdout, "HEALTHY: 2 of 2 members healthy")

	r := e.cluster(t, hosts, "restore", fromCP1, "--yes")
	requireCode(t, done, r)
	e.requireRestored(t)
	requireCode(t, done, e.cluster(t, hosts, "check", "--wait", "2m"))
	requireText(t, e.cluster(t, hosts, "report").Stdout, "| cp1 | complete", "| cp2 | complete", "| etcd1 | complete")
	requireCode(t, done, e.cluster(t, hosts, "prune", runName.FindString(r.Stdout), "--yes"))
}

// addMember starts another member of etcd on a control-plane node, with the configuration of the first host.
func (e *etcdHosts) addMember(t *testing.T, n *lab.Node) {
	t.Helper()
	first, peer := e.hosts[0], "https://"+n.Address(t)+":2380"
	etcdctl := func(args ...string) []string { return lab.EtcdctlAt([]string{first.ClientURL(t)}, args...) }
	config := strings.NewReplacer(first.Name, n.Name, first.Address(t), n.Address(t), "value: new", "value: existing").Replace(string(first.Read(t, "/root/kubeadmcfg.yaml")))
	config = strings.Replace(config, `value: "`+n.Name+"=", `value: "`+first.Name+"=https://"+first.Address(t)+":2380,"+n.Name+"=", 1)
	n.Write(t, "/root/kubeadmcfg.yaml", []byte(config), 0o600)
	n.Write(t, "/etc/kubernetes/pki/etcd/ca.key", first.Read(t, "/etc/kubernetes/pki/etcd/ca.key"), 0o600)
	added := first.Must(t, etcdctl("member", "add", n.Name, "--learner", "--peer-urls", peer)...)
	n.Shell(t, `for phase in 'certs etcd-server' 'certs etcd-peer' 'certs etcd-healthcheck-client' 'etcd local'; do
		kubeadm init phase $phase --config /root/kubeadmcfg.yaml; done`)
	id := regexp.MustCompile(`Member +([0-9a-f]+) added`).FindStringSubmatch(added)[1]
	e.eventually(t, func(ctx context.Context) error {
		r, err := first.Try(ctx, etcdctl("member", "promote", id)...)
		if err == nil && r.Code != 0 {
			err = errors.New(r.Stderr)
		}
		return err
	})
}
