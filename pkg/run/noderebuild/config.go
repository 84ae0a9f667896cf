package noderebuild

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// The ConfigMaps that a rebuild reads from the snapshot.
const (
	kubeadmConfig = kubeadm.ConfigNamespace + "/" + kubeadm.ConfigMap
	kubeletConfig = "kube-system/kubelet-config"
	clusterInfo   = "kube-public/cluster-info"
	rootCA        = "kube-system/kube-root-ca.crt"
)

// configure creates kubeadm's configuration for this machine from the one in the snapshot. Only the name and address
// of the machine change, and the endpoint if the request has another one.
func (p *Plan) configure(ctx context.Context, host kubeadm.Node, r Request) error {
	maps, encrypted, err := p.read(ctx, r.Snapshot, kubeadmConfig, kubeletConfig, clusterInfo, rootCA)
	if err != nil {
		return err
	}
	p.root = maps[rootCA]["ca.crt"]

	cluster, err := clusterConfiguration(cmp.Or(r.Config, maps[kubeadmConfig][kubeadm.ConfigKey]))
	if err != nil {
		return err
	}
	p.Version, _, _ = unstructured.NestedString(cluster, "kubernetesVersion")
	if err := p.placeAuthorities(p.PKI, cluster); err != nil {
		return err
	}

	kubelet, err := kubeletConfiguration(host, maps[kubeletConfig]["kubelet"], r.Config)
	if err != nil {
		return err
	}
	p.bringClientCA(kubelet)
	kubeletFlags, err := p.carryKubelet(host, p.PKI, r.Config)
	if err != nil {
		return err
	}

	generate := func(address string) (kubeadm.ManifestTexts, error) { return p.generateManifests(ctx, cluster, address) }
	err = p.carryEdits(cluster, generate)
	if err != nil {
		return err
	}
	if len(kubeletFlags) > 0 {
		p.Lost["kubelet"] = kubeletFlags
	}

	if r.Endpoint != "" {
		cluster["controlPlaneEndpoint"] = r.Endpoint
	}
	if err := unstructured.SetNestedField(cluster, p.DataDir, "etcd", "local", "dataDir"); err != nil {
		return fmt.Errorf("%w: etcd in kubeadm's configuration: %w", ErrMachine, err)
	}

	p.Endpoint, _, _ = unstructured.NestedString(cluster, "controlPlaneEndpoint")
	storedIP := r.Endpoint == "" && net.ParseIP(p.Endpoint) != nil
	if p.Endpoint != "" && !validEndpoint.MatchString(p.Endpoint) && !storedIP {
		return hint.New(fmt.Errorf("%w: %q is not an endpoint for API servers", ErrMachine, p.Endpoint), "give one such as api.example.com:6443 or [fd00::1]:6443: --endpoint HOST:PORT")
	}

	services, _, _ := unstructured.NestedString(cluster, "networking", "serviceSubnet")
	first, _, _ := strings.Cut(services, ",")
	if ip, _, err := net.ParseCIDR(first); err == nil && isIPv6(ip) != isIPv6(net.ParseIP(p.Address)) {
		return hint.New(fmt.Errorf("%w: services have addresses in %s, so the API server cannot have the address %s", ErrMachine, first, p.Address), "name a network with the same IP version: --network CIDR")
	}

	if info, err := clientcmd.Load([]byte(maps[clusterInfo]["kubeconfig"])); err == nil { // without it, WasAt stays empty
		for _, c := range info.Clusters {
			if c.Server != p.Server() {
				p.WasAt = c.Server
			}
		}
	}

	var more []any
	if kubelet != nil {
		more = append(more, kubelet)
	}
	if p.Config, err = p.machine(p.Address).Config(cluster, more...); err != nil {
		return err
	}

	if encrypted != "" && !strings.Contains(p.Config, "encryption-provider-config") { // it was only in a manifest that is lost
		return hint.New(fmt.Errorf("%w: %q is encrypted, and neither kubeadm's configuration nor a manifest names the file with the keys", ErrMachine, encrypted),
			"add encryption-provider-config to apiServer.extraArgs in kubeadm's configuration, and the file to extraVolumes: --kubeadm-config FILE; get the old configuration from the snapshot: %s",
			hint.Plugin("get", "SNAPSHOT", "cm/kubeadm-config").Flag("n", "kube-system").Flag("o", "yaml"))
	}
	return nil
}

// clusterConfiguration returns the ClusterConfiguration in a text. It refuses one that cannot be rebuilt.
func clusterConfiguration(text string) (map[string]any, error) {
	cluster, err := ofKind(text, kubeadm.ConfigKey)
	if err != nil {
		return nil, err
	}
	if len(cluster) == 0 {
		return nil, hint.New(fmt.Errorf("%w: the snapshot contains no readable ClusterConfiguration of kubeadm", ErrMachine),
			"write one into a file, and give it to rebuild: --kubeadm-config FILE")
	}

	etcd, _, err := unstructured.NestedMap(cluster, "etcd")
	if err != nil || etcd["external"] != nil {
		return nil, hint.New(fmt.Errorf("%w: the cluster has an external etcd", ErrMachine),
			"set up the etcd hosts and the control-plane nodes again, with the old CAs, and restore the data there: %s",
			hint.Plugin("restore", "SNAPSHOT").Flag("ssh", "HOST,HOST,HOST").Via(""))
	}
	return cluster, nil
}

// machine returns this machine for kubeadm's configuration, with an address.
func (p *Plan) machine(address string) kubeadm.Machine {
	return kubeadm.Machine{Name: p.Member, Address: address, Port: p.port(), Socket: p.CRISocket}
}

// validEndpoint matches a host with or without a port, as kubeadm accepts them. It has no characters that are special in a
// shell or for sed. An IPv6 address needs a port: without one, its last group would be ambiguous.
var validEndpoint = regexp.MustCompile(`^([0-9A-Za-z.-]+(:[0-9]{1,5})?|\[[0-9A-Fa-f:.]+\]:[0-9]{1,5})$`)

func isIPv6(ip net.IP) bool { return ip.To4() == nil }

// Server returns the URL that all nodes use for the API server.
func (p *Plan) Server() string {
	endpoint := cmp.Or(p.Endpoint, p.Address)
	if host, port, err := net.SplitHostPort(endpoint); err == nil {
		return "https://" + net.JoinHostPort(host, port)
	}
	return "https://" + net.JoinHostPort(strings.Trim(endpoint, "[]"), strconv.Itoa(p.port())) // as kubeadm does
}

// apiServer returns the URL of the API server on this machine.
func (p *Plan) apiServer() string {
	return "https://" + net.JoinHostPort(p.Address, strconv.Itoa(p.port()))
}

// port returns the port of the API server.
func (p *Plan) port() int { return cmp.Or(p.Port, 6443) }

// read returns the data of ConfigMaps, which are named NAMESPACE/NAME, and the key of an object that the API server has
// encrypted, "" if there is none. It also records the archive, the old Nodes and the API server's port in the plan.
func (p *Plan) read(ctx context.Context, f *snapshot.File, names ...string) (maps map[string]map[string]string, encrypted string, err error) {
	view, err := f.Keyspace()
	if err != nil {
		return nil, "", err
	}

	keys := p.encryptionKeys()
	maps = map[string]map[string]string{}
	err = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if !c.Live {
			return nil
		}

		if _, is := encryption.Parse(c.Value); is {
			encrypted = string(c.Key)
		}
		if bytes.HasSuffix(c.Key, []byte("/daemonsets/kube-system/etcd-archive")) {
			p.Archive = cmp.Or(archiveOf(decrypted(keys, "daemonsets.apps", c)), p.Archive)
		}
		if bytes.Contains(c.Key, []byte("/minions/")) {
			p.recordNode(decrypted(keys, "nodes", c))
		}
		if bytes.Contains(c.Key, []byte("/pods/kube-system/kube-apiserver-")) {
			p.oldPort = cmp.Or(portOf(decrypted(keys, "pods", c)), p.oldPort)
		}

		for _, name := range names {
			if !bytes.HasSuffix(c.Key, []byte("/configmaps/"+name)) { // any --etcd-prefix
				continue
			}
			maps[name] = map[string]string{}
			plain := decrypted(keys, "configmaps", c)
			if object, err := (kubeobject.Decoder{}).Object(string(c.Key), plain.Value, c.Rev.Main); err == nil {
				maps[name], _, _ = unstructured.NestedStringMap(object.Object, "data")
			}
		}
		return nil
	})
	return maps, encrypted, f.Explain(err)
}

// encryptionKeys returns the API server's keys from the backup of the plan's member. It returns no keys if the backup has
// no usable ones, because most clusters do not encrypt the objects that a rebuild reads.
func (p *Plan) encryptionKeys() *encryption.Config {
	root, err := rootIn(p.PKI, p.Member)
	if err != nil || root == "" {
		return encryption.None()
	}

	keys, err := storedKeys(root)
	if err != nil {
		return encryption.None()
	}
	return keys
}

// decrypted returns c with its decrypted value, or unchanged if the keys cannot decrypt it.
func decrypted(keys *encryption.Config, resource string, c keyspace.Change) keyspace.Change {
	if plain, err := keys.Decrypt(resource, c.Key, c.Value); err == nil {
		c.Value = plain
	}
	return c
}

// archiveOf returns the URL of the archive that the pods of a DaemonSet write, "" if it cannot be read.
func archiveOf(set keyspace.Change) string {
	object, err := (kubeobject.Decoder{}).Object(string(set.Key), set.Value, set.Rev.Main)
	if err != nil {
		return ""
	}
	containers, _, _ := unstructured.NestedSlice(object.Object, "spec", "template", "spec", "containers")
	for _, c := range containers {
		fields, _ := c.(map[string]any)
		if args, _, _ := unstructured.NestedStringSlice(fields, "args"); len(args) > 1 && args[0] == "archive" {
			return args[1]
		}
	}
	return ""
}

// portOf returns the port in the flags of an API server's mirror pod, 0 if it cannot be read.
func portOf(pod keyspace.Change) int {
	object, err := (kubeobject.Decoder{}).Object(string(pod.Key), pod.Value, pod.Rev.Main)
	if err != nil {
		return 0
	}
	text, err := object.MarshalJSON()
	if err != nil {
		return 0
	}
	port, _ := strconv.Atoi(kubeadm.ManifestTexts{nodesetup.APIServerComponent: text}.Flag(nodesetup.APIServerComponent, "secure-port"))
	return port
}

func peerURL(address string) string { return "https://" + net.JoinHostPort(address, "2380") }
