//go:build e2e

package e2e

import (
	"net"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// restoreBehindBastion restores a file on the node from a workstation that reaches the API server only through ssh.
func (s *scene) restoreBehindBastion(t *testing.T) {
	const address = "127.0.0.1:6443" // of the API server on the node, and closed on the workstation
	unused, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatalf("the test needs a closed port: %v", err)
	}
	kit.Must(t, unused.Close())
	work := s.Workstation(t, map[string]string{plugin: programs()[plugin]})
	kubeconfig := work.Path(".kube/config")
	config, err := clientcmd.LoadFromFile(kubeconfig)
	kit.Must(t, err)
	for _, c := range config.Clusters {
		c.Server, c.TLSServerName = "https://"+address, "kubernetes" // the certificate has no loopback address
	}
	kit.Must(t, clientcmd.WriteToFile(*config, kubeconfig))
	require := func(args []string, texts ...string) {
		t.Helper()
		r := work.Must(t, slices.Concat([]string{plugin}, args, work.SSH())...)
		screen := unwrapped(r.Stdout + r.Stderr)
		for _, text := range texts {
			if !strings.Contains(screen, text) {
				t.Errorf("%s does not print %q:\n%s%s", args[0], text, r.Stdout, r.Stderr)
			}
		}
	}

	s.save(t)
	require([]string{"status"}, address+" answers through "+s.node.Name)
	require([]string{"plan", s.node.Name + ":" + snapshot}, "Objects, compared with etcd on "+s.node.Name)
	require([]string{"restore", s.node.Name + ":" + snapshot, "--yes"}, "1 configmap")
	s.requireRestored(t)
	require([]string{"check", "--wait=2m"})
}
