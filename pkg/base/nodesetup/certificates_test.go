package nodesetup

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// fakeKubeadm prints the fields of kubeadm's defaults that the commands change. For a certificate, it prints its arguments
// and its configuration.
const fakeKubeadm = `#!/bin/sh
case $1 in
config) cat <<END
kind: InitConfiguration
localAPIEndpoint:
  advertiseAddress: 1.2.3.4
nodeRegistration:
  name: node
---
certificatesDir: /etc/kubernetes/pki
etcd:
  local:
    dataDir: /var/lib/etcd
END
;;
kubeconfig) printf '    client-certificate-data: %s\n' "$(grep certificatesDir | base64 | tr -d '\n')" ;;
*) echo "$@"; cat kubeadm.yaml ;;
esac
`

// newNode returns a setup in a temporary directory, whose paths have characters that mean something to a shell and to sed.
func newNode(t *testing.T) *Setup {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "a & b|c")
	s := Default()
	s.Programs, s.Certificates = dir+"/bin", dir+"/certs"
	s.Kubelet.CertDir, s.Kubelet.Kubeconfig = dir, dir+"/kubelet.conf"

	write(t, s.Programs+"/kubeadm", fakeKubeadm)
	write(t, s.Programs+"/kubectl", "#!/bin/sh\necho controlPlaneEndpoint: lb")
	for _, name := range []string{"ca.key", "apiserver.crt", "apiserver.key", "etcd/ca.key", "etcd/peer.crt", "etcd/peer.key"} {
		write(t, s.PKI(name), "old")
	}
	return s
}

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func read(file string) string {
	text, _ := os.ReadFile(file) // the tests compare the text
	return string(text)
}

// run runs a command with a temporary directory in the place of /root.
func run(t *testing.T, command string) (string, error) {
	t.Helper()
	command = strings.ReplaceAll(command, "-d /root/", `-d "$0"/`)
	out, err := exec.CommandContext(t.Context(), "sh", "-c", command, t.TempDir()).CombinedOutput()
	return string(out), err
}

// The tests that write programs are not parallel: a program cannot start while another test's child has inherited it for writing.

func TestNewCertificate(t *testing.T) {
	for name, tc := range map[string]struct {
		node       string
		r          Replacement
		has, lacks []string
	}{
		"all hosts": {
			node: "cp1",
			r:    Replacement{Name: "etcd-peer", Member: "other", Hosts: []string{"etcd.example.com", "fd00::1", "127.0.0.1", "fd00::1", "10.0.0.9", "*.Example.com", "a|b"}},
			has:  []string{`advertiseAddress: "fd00::1"`, `name: "cp1"`, `a & b|c/certs"`, "  local:\n" + `    peerCertSANs: ["etcd.example.com","10.0.0.9","*.example.com"]`},
		},
		"the name of the member": {r: Replacement{Name: "etcd-peer", Member: "Infra0"}, has: []string{`name: "infra0"`}, lacks: []string{"1.2.3.4", "SANs"}},
		"a client":               {r: Replacement{Name: "etcd-healthcheck-client", NoCert: true, NoKey: true}, has: []string{"advertiseAddress: 1.2.3.4"}},
		"an invalid name":        {r: Replacement{Name: "etcd-peer", Member: "infra_0"}, lacks: []string{"name:"}},
		"no old files":           {r: Replacement{Name: "etcd-server", Hosts: []string{"lb"}, NoCert: true, NoKey: true}, has: []string{`serverCertSANs: ["lb"]`}},
		"the API server": {
			r:   Replacement{Name: "apiserver", Hosts: []string{"10.0.0.1"}},
			has: []string{`advertiseAddress: "10.0.0.1"`, "---\n", "\ncontrolPlaneEndpoint: lb"}, lacks: []string{"dataDir"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNode(t)
			s.Kubelet.Node = tc.node
			out, err := run(t, s.NewCertificate(tc.r))
			if err != nil {
				t.Fatalf("%v: %s", err, out)
			}

			for _, text := range append(tc.has, "init phase certs "+tc.r.Name+" --config") {
				if !strings.Contains(out, text) {
					t.Errorf("no %s in\n%s", text, out)
				}
			}
			for _, text := range tc.lacks {
				if strings.Contains(out, text) {
					t.Errorf("%s in\n%s", text, out)
				}
			}
			if files := s.KubeadmCertificate(tc.r.Name); read(files.Cert)+read(files.Key) != "" {
				t.Error("an old file is left, which kubeadm would keep")
			}
		})
	}
}

func TestOldCertificateStaysIfNoneCanBeCreated(t *testing.T) {
	for _, missing := range []string{"certs/ca.key", "bin/kubeadm", "bin/kubectl"} {
		s := newNode(t)
		if err := os.Remove(filepath.Join(s.Kubelet.CertDir, missing)); err != nil {
			t.Fatal(err)
		}

		out, err := run(t, s.NewCertificate(Replacement{Name: "apiserver"}))
		if err == nil || read(s.PKI("apiserver.key")) != "old" {
			t.Errorf("without %s, the command succeeds or moves the key: %s", missing, out)
		}
	}
}

func TestNewKubeletClient(t *testing.T) {
	for _, old := range []string{"client-certificate-data: b2xk\n", "client-certificate: other.pem\n"} {
		s := newNode(t)
		write(t, s.Kubelet.Kubeconfig, old)
		if out, err := run(t, s.NewKubeletClient("system:node:cp1", true)); err != nil {
			t.Fatalf("%v: %s", err, out)
		}

		if got := read(s.Kubelet.Client()); !strings.Contains(got, s.Certificates) {
			t.Errorf("kubeadm has got %q", got)
		}
		if got := read(s.Kubelet.Kubeconfig); got != `client-certificate: "`+s.Kubelet.Client()+"\"\n" {
			t.Errorf("the kubeconfig has %q", got)
		}
		if got := read(s.Kubelet.Kubeconfig + ".bak"); got != old {
			t.Errorf("its copy has %q", got)
		}
	}
}

func TestExtraHosts(t *testing.T) {
	t.Parallel()
	c := &x509.Certificate{Subject: pkix.Name{CommonName: "cp2"}, DNSNames: []string{"cp2", "etcd.example.com", "localhost"}}
	for ips, want := range map[string]string{"10.0.0.2 127.0.0.1 ::1 10.0.0.9": "10.0.0.9", "10.0.0.2 10.0.0.9": "10.0.0.2 10.0.0.9"} {
		c.IPAddresses = nil
		for ip := range strings.FieldsSeq(ips) {
			c.IPAddresses = append(c.IPAddresses, net.ParseIP(ip))
		}
		if got := ExtraHosts(c); !slices.Equal(got, strings.Fields("etcd.example.com "+want)) {
			t.Errorf("%s: got %v", ips, got)
		}
	}
}

func TestNewAdminConfig(t *testing.T) {
	t.Parallel()
	for server, flags := range map[string]string{
		"[fd00::1]:8443": "--apiserver-advertise-address fd00::1 --apiserver-bind-port 8443",
		"[::1]:6443":     "--control-plane-endpoint '[::1]:6443'",
	} {
		got := minikube().NewAdminConfig(netip.MustParseAddrPort(server))
		if !strings.HasSuffix(got, `v1.37.2/kubeadm version -o short)" `+flags+" --cert-dir /var/lib/minikube/certs") {
			t.Error(got)
		}
	}
}
