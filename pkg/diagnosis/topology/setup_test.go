package topology_test

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestStepsFitTheNode checks that no step for a node with other programs and sockets uses the default ones.
func TestStepsFitTheNode(t *testing.T) {
	t.Parallel()
	setup := nodesetup.Default()
	setup.Programs, setup.Certificates, setup.Manifests = "/opt/bin", "/opt/certs", "/opt/k/pods"
	setup.Kubelet.RuntimeEndpoint = "unix:///run/other.sock"
	setup.Kubelet.ImageEndpoint = setup.Kubelet.RuntimeEndpoint

	inputs := []topology.Input{topologytest.Situation(t, 1, "cp1 renumbered")}
	for _, fate := range topologytest.Fates() {
		inputs = append(inputs, topologytest.Situation(t, 3, "cp1 cp2 cp3 "+fate+", no API"))
	}

	var all strings.Builder
	for _, input := range inputs {
		for _, a := range input.Answers {
			if a.Report == nil {
				continue
			}
			a.Report.Setup = setup
			if f := a.Report.Failure; f != nil {
				for i, file := range f.Missing { // the node has read them from etcd's flags
					f.Missing[i] = strings.Replace(file, nodesetup.DefaultCertificates, setup.Certificates, 1)
				}
			}
			for i, c := range a.Report.Certificates {
				if c.Renew != "" { // the node has built it
					a.Report.Certificates[i].Renew = "renew"
				}
			}
		}
		plane, err := topology.New(input, topology.Choice{})
		kit.Must(t, err)
		for _, s := range (decision.Reader{ByHand: true, Tried: decision.All(plane.Decision().Steps)}).List(plane.Decision().Steps) {
			if decision.Is[decision.Shell](s) {
				all.WriteString(" " + textOf(s) + "\n")
			}
		}
	}

	for _, usual := range []string{" kubeadm certs", " kubeadm init", " kubectl --kubeconfig", "crictl", "find /etc", "/etc/kubernetes/pki"} {
		if _, rest, found := strings.Cut(all.String(), usual); found {
			t.Errorf("a step has %s%.80s", usual, rest)
		}
	}
	if own := "/opt/bin/kubeadm certs renew all --cert-dir /opt/certs"; !strings.Contains(all.String(), own) {
		t.Errorf("no step has %s", own)
	}
}
