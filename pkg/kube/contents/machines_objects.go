package contents

import (
	"bytes"
	"net/netip"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// AddObject adds the control-plane machines that the object with this key describes. If the object is
// encrypted, it only uses the key.
func (l *MachineList) AddObject(key string, value []byte) {
	dir, name := splitKey(key)
	if dir == "" || isOfWorker(dir, name, value) {
		return
	}

	o, err := kubeobject.Decoder{}.Content(key, value, 0)
	if err != nil {
		o = &unstructured.Unstructured{}
	}

	switch dir {
	case nodes:
		if isControlPlane(o) {
			l.add(nodeOf(name, o))
		}
	case pods:
		l.addPod(name, o)
	case identities:
		if host := o.GetLabels()["kubernetes.io/hostname"]; host != "" {
			l.add(Machine{Names: []string{host}})
		}
	case servers:
		l.add(Machine{Hosts: []string{name}})
	case endpoints:
		subsets, _, _ := unstructured.NestedSlice(o.Object, "subsets")
		for _, s := range subsets {
			subset, _ := s.(map[string]any)
			for _, ip := range texts(subset, "ip", "addresses") {
				l.add(Machine{Hosts: []string{ip}})
			}
		}
	}
}

// isOfWorker recognizes most objects of workers without decoding them, which would take seconds in a large cluster.
func isOfWorker(dir, name string, value []byte) bool {
	if dir == pods {
		return !strings.HasPrefix(name, "etcd-") && !strings.HasPrefix(name, apiServer)
	}
	return dir == nodes && !bytes.Contains(value, []byte(controlPlaneRole)) && !bytes.Contains(value, []byte(masterRole))
}

const (
	controlPlaneRole = "node-role.kubernetes.io/control-plane"
	masterRole       = "node-role.kubernetes.io/master"
	apiServer        = "kube-apiserver-" // begins the name of its static pod
)

// The parts of keys between the API server's --etcd-prefix and the name of the object.
const (
	nodes      = "/minions/"
	pods       = "/pods/kube-system/"
	identities = "/leases/kube-system/apiserver-" // of API servers
	servers    = "/masterleases/"                 // the name is the address of an API server
	endpoints  = "/services/endpoints/default/kubernetes"
)

// splitKey returns which of these parts a key has, and the name after it. Both are empty for any other key.
func splitKey(key string) (dir, name string) {
	for _, dir := range []string{nodes, pods, identities, servers, endpoints} {
		if _, name, found := strings.Cut(key, dir); found && !strings.Contains(name, "/") {
			return dir, name
		}
	}
	return "", ""
}

// nodeOf returns the machine of a Node, with the name of the Node and the host name, which may differ.
func nodeOf(name string, o *unstructured.Unstructured) Machine {
	m := Machine{Names: []string{name}}
	for _, address := range texts(o.Object, "address", "status", "addresses") {
		if _, err := netip.ParseAddr(address); err == nil {
			m.Hosts = append(m.Hosts, address)
		} else {
			m.Names = join(m.Names, []string{address})
		}
	}
	return m
}

// isControlPlane reports whether a Node has the label or the taint that kubeadm sets on control-plane nodes.
func isControlPlane(node *unstructured.Unstructured) bool {
	keys := texts(node.Object, "key", "spec", "taints")
	for key := range node.GetLabels() {
		keys = append(keys, key)
	}
	return hasFold(keys, controlPlaneRole) || hasFold(keys, masterRole)
}

// addPod adds the machine of a static pod of etcd or of an API server. A machine that is joining has such a
// pod before its Node has a label.
func (l *MachineList) addPod(name string, pod *unstructured.Unstructured) {
	node, _, _ := unstructured.NestedString(pod.Object, "spec", "nodeName")
	if pod.Object == nil { // encrypted: take the node from the pod's name, but only for API servers, because other pods also begin with "etcd-"
		node, _ = strings.CutPrefix(name, apiServer)
	}

	isEtcd := name == "etcd-"+node
	ofControlPlane := isEtcd || name == apiServer+node
	if node == "" || !ofControlPlane {
		return
	}

	m := Machine{Names: []string{node}, Etcd: isEtcd}
	if ip, _, _ := unstructured.NestedString(pod.Object, "status", "hostIP"); ip != "" {
		m.Hosts = []string{ip}
	}
	l.add(m)
}

// texts returns one field of each element of a list.
func texts(o map[string]any, field string, list ...string) (all []string) {
	elements, _, _ := unstructured.NestedSlice(o, list...)
	for _, e := range elements {
		fields, _ := e.(map[string]any)
		if text, _ := fields[field].(string); text != "" {
			all = append(all, text)
		}
	}
	return all
}
