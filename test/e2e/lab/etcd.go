package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

const (
	client = "/opt/etcd-client"     // directory with links to a client certificate, which has another path on each kind of node
	away   = "/etc/kubernetes/away" // directory for disabled manifests
)

// linkClient creates the links to the client certificate.
func (n *Node) linkClient(t etcdtest.T) {
	t.Helper()
	ca, own, key := "/etc/kubernetes/pki/etcd/ca.crt", "/etc/kubernetes/pki/apiserver-etcd-client.crt", "/etc/kubernetes/pki/apiserver-etcd-client.key"
	if n.lab.options.Units {
		ca, own, key = "/etc/ssl/etcd/ssl/ca.pem", "/etc/ssl/etcd/ssl/node-cp1.pem", "/etc/ssl/etcd/ssl/node-cp1-key.pem"
	}
	n.Shell(t, `mkdir -p "$1" && ln -sfn "$2" "$1/ca" && ln -sfn "$3" "$1/cert" && ln -sfn "$4" "$1/key"`, client, ca, own, key)
}

// Etcdctl returns the command line of etcdctl for the node's own member.
func Etcdctl(args ...string) []string {
	return EtcdctlAt([]string{"https://localhost:2379"}, args...)
}

// EtcdctlAt returns the command line of etcdctl for members at these client URLs.
func EtcdctlAt(endpoints []string, args ...string) []string {
	return append([]string{
		"etcdctl", "--endpoints=" + strings.Join(endpoints, ","), "--cacert=" + client + "/ca", "--cert=" + client + "/cert", "--key=" + client + "/key",
	}, args...)
}

// Snapshot saves a snapshot of the member at ClientURL to a file on the node.
func (n *Node) Snapshot(t etcdtest.T, path string) {
	t.Helper()
	n.Must(t, EtcdctlAt([]string{n.ClientURL(t)}, "snapshot", "save", path)...)
}

// ClientURL returns the client URL of the node's own member, or of the first etcd host if the node does not
// run etcd.
func (n *Node) ClientURL(t etcdtest.T) string {
	t.Helper()
	if len(n.lab.etcdHosts) == 0 {
		return "https://localhost:2379"
	}
	host := n
	if !n.runsEtcd() {
		host = n.lab.etcdHosts[0]
	}
	return "https://" + net.JoinHostPort(host.Address(t), "2379") // with kubeadm, etcd does not serve localhost there
}

// runsEtcd reports whether etcd runs on the node.
func (n *Node) runsEtcd() bool {
	return slices.Contains(n.lab.etcdHosts, n) || len(n.lab.etcdHosts) == 0 && n.hasAPIServer()
}

// Containers returns the names of the running containers of the node's static pods, such as etcd and
// kube-apiserver.
func (n *Node) Containers(ctx context.Context) ([]string, error) {
	// The name of a container is stored in a label.
	const script = `ctr -n k8s.io tasks ls | awk '$3 == "RUNNING" { print $1 }' | while read -r id; do
		ctr -n k8s.io containers info "$id" 2>/dev/null | sed -n 's/.*"io.kubernetes.container.name": "\(.*\)".*/\1/p'
	done | sort`
	r, err := n.Try(ctx, "bash", "-c", script)
	if err == nil && r.Code != 0 {
		err = errors.New(strings.TrimSpace(r.Stderr))
	}
	return strings.Fields(r.Stdout), err
}

// Running returns the IDs of the node's running containers. A container that is restarted or replaced gets
// another ID.
func (n *Node) Running(t etcdtest.T) []string {
	t.Helper()
	return strings.Fields(n.Must(t, "crictl", "ps", "-q"))
}

// WaitGone waits until none of these containers is running.
func (n *Node) WaitGone(t etcdtest.T, timeout time.Duration, names ...string) {
	t.Helper()
	err := Eventually(t.Context(), timeout, func(ctx context.Context) error {
		running, err := n.Containers(ctx)
		for _, r := range running {
			for _, name := range names {
				if r == name {
					err = errors.Join(err, fmt.Errorf("%s is still running on %s", name, n.Name))
				}
			}
		}
		return err
	})
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// Image returns the reference of an image on the node, by a part of its name.
func (n *Node) Image(t etcdtest.T, name string) string {
	t.Helper()
	for _, image := range strings.Fields(n.Must(t, "ctr", "-n", "k8s.io", "images", "ls", "-q")) {
		if strings.Contains(image, "/"+name+":") {
			return image
		}
	}
	t.Fatalf("%s has no image %s", n.Name, name)
	return ""
}

// StopControlPlane stops etcd and the other components of the control plane, as far as they run on the node.
// It moves the manifests out of the kubelet's directory and kills the programs. If only the kubelet stopped
// them, the API server would take half a minute. Until the kubelet has stopped their pods, it may start them again.
func (n *Node) StopControlPlane(t etcdtest.T) {
	t.Helper()
	if services := n.services(); services != nil {
		n.Must(t, append([]string{"systemctl", "stop"}, services...)...)
	}
	if !n.hasManifests() {
		return
	}
	n.Shell(t, `mkdir -p "$1" && mv `+ManifestDir+`/*.yaml "$1"/
		has_pods() { pgrep -x kubelet && crictl pods --quiet --state ready --label tier=control-plane | grep .; }
		for i in {1..600}; do
			has_pods && waiting=1 || waiting=
			pkill -KILL -x 'etcd|kube-apiserver|kube-controller|kube-scheduler' || [[ $waiting ]] || exit 0
			sleep 0.1
		done
		exit 1`, away)
	n.WaitGone(t, 2*time.Minute, "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
}

// StartControlPlane starts what StopControlPlane has stopped.
func (n *Node) StartControlPlane(t etcdtest.T) {
	t.Helper()
	if services := n.services(); services != nil {
		n.Must(t, append([]string{"systemctl", "start", "--no-block"}, services...)...)
	}
	if n.hasManifests() {
		n.Shell(t, `mv "$1"/*.yaml `+ManifestDir+`/`, away)
	}
}

// services returns the node's components of the control plane that are systemd services.
func (n *Node) services() (names []string) {
	if n.lab.options.AllUnits && n.hasAPIServer() {
		names = append(names, "kube-scheduler", "kube-controller-manager", "kube-apiserver")
	}
	if n.lab.options.Units && n.runsEtcd() {
		names = append(names, "etcd")
	}
	return names
}

// hasManifests reports whether the node has components of the control plane that are static pods.
func (n *Node) hasManifests() bool {
	return !n.lab.options.Units || !n.lab.options.AllUnits && n.hasAPIServer()
}

func (n *Node) hasAPIServer() bool { return slices.Contains(n.lab.nodes, n) }
