package kubeadm

import (
	"cmp"
	"net/netip"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// reading is the result of reading a node.
type reading struct {
	setup      *nodesetup.Setup
	kubelet    Kubelet
	kubeletErr error
}

// Read reads the setup of the node, and returns a Node whose methods use that result. The methods of any other Node read the
// setup again with each call. A Node that Read has returned is returned unchanged.
//
// Read only needs files, so it works while etcd and the API server are down. It does not fail: a file that cannot be read
// specifies nothing, and the checks of that file report it.
func (n Node) Read() Node {
	if n.read != nil {
		return n
	}

	if n.Parsed == nil {
		n.Parsed = new(staticpod.Cache)
	}

	s := nodesetup.Default()
	r := &reading{setup: s}

	config := n.kubeletConfig()
	r.kubelet, r.kubeletErr = config.settings()
	s.Kubelet = config.places()
	s.Kubelet.Node = cmp.Or(s.Kubelet.Node, n.certifiedName(s.Kubelet))
	s.Manifests = cmp.Or(r.kubelet.StaticPodPath, s.Manifests)
	s.Programs = n.programs(config.program)

	pods := n.controlPlane(s.Manifests)
	stored := n.storedConfig(s.Manifests)
	s.Certificates = cmp.Or(pods.certificatesDir(), n.dirOfCA(config.clientCA()), stored.certificates, s.Certificates)
	s.Etcd = pods.etcd(s.Certificates, cmp.Or(stored.dataDir, s.Etcd.DataDir))
	s.Versions = nodesetup.Versions{Kubernetes: pods.version(nodesetup.APIServerComponent), Etcd: pods.version(nodesetup.EtcdComponent)}
	s.Elections = n.elections(pods)
	s.Installer = n.installer(stored, pods)

	n.read = r
	return n
}

// Setup returns the description of the node: see Read.
func (n Node) Setup() *nodesetup.Setup { return n.Read().read.setup }

// programs returns the value of Setup.Programs. Installers that keep kubeadm out of PATH put it next to the kubelet.
func (n Node) programs(kubelet string) string {
	has := func(dir string) bool {
		_, err := os.Stat(n.Path(path.Join(dir, "kubeadm")))
		return err == nil
	}
	usual := []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"}
	dir := path.Dir(kubelet)
	if !path.IsAbs(dir) || slices.ContainsFunc(usual, has) || !has(dir) {
		return ""
	}
	return dir
}

// dirOfCA returns the directory of a file that kubeadm has given the kubelet as its client CA, which is ca.crt in the
// certificatesDir. It returns "" if the directory has none of kubeadm's other files, because the user may have chosen the file.
func (n Node) dirOfCA(file string) string {
	if !path.IsAbs(file) || path.Base(file) != "ca.crt" {
		return ""
	}
	dir := path.Dir(file)
	for _, name := range []string{"etcd/ca.crt", "sa.key"} {
		if _, err := os.Stat(n.Path(path.Join(dir, name))); err == nil {
			return dir
		}
	}
	return ""
}

// controlPlane contains the manifests of a node by component. A component without a manifest has no entry.
type controlPlane map[string]*staticpod.Manifest

// controlPlane reads the manifests in a directory, and those that an unfinished run has moved out of it.
func (n Node) controlPlane(manifests string) controlPlane {
	dirs := []string{n.Path(manifests)}
	parked := nodesetup.ParkedDir(disk.ForRename(n.Path(manifests)))
	runs, _ := os.ReadDir(parked) // it only exists during a run
	for _, run := range slices.Backward(runs) {
		dirs = append(dirs, filepath.Join(parked, run.Name()), filepath.Join(parked, run.Name(), "new"))
	}

	all := &staticpod.Folder{}
	for _, dir := range dirs {
		folder, err := n.ReadManifests(dir)
		if err != nil {
			continue
		}

		for _, file := range folder.Files {
			sameName := func(other staticpod.File) bool { return other.Name == file.Name }
			if !slices.ContainsFunc(all.Files, sameName) && !isForEvents(file) {
				all.Files = append(all.Files, file)
			}
		}
	}

	pods := controlPlane{}
	for _, name := range nodesetup.Components() {
		if file, err := all.Component(name); err == nil {
			pods[name] = file.Manifest
		}
	}
	return pods
}

// isForEvents reports whether the name of a pod shows that it is a second etcd, for events. Without the manifest of an API
// server, it could be taken for the main one.
func isForEvents(file staticpod.File) bool {
	return file.Manifest != nil && strings.Contains(file.Manifest.Pod.Name, "events")
}

// flag returns the value of a flag of a component, or "" if it is not set or not known.
func (p controlPlane) flag(component, name string) string {
	if p[component] == nil {
		return ""
	}
	value, _ := p[component].FlagValue(component, name)
	return value
}

// file returns the path on the node of the file in a flag, or "" if it is not set or not known.
func (p controlPlane) file(component, name string) string {
	if p[component] == nil {
		return ""
	}
	_, file, _ := p[component].FlagFile(component, name)
	return file
}

// volume returns the directory on the node that a component mounts as the volume with this name, or "".
func (p controlPlane) volume(component, name string) string {
	if p[component] == nil {
		return ""
	}
	for _, v := range p[component].Pod.Volumes {
		if v.Name == name && path.IsAbs(v.HostPath) {
			return path.Clean(v.HostPath)
		}
	}
	return ""
}

// certificatesDir returns kubeadm's certificatesDir, or "". It prefers kubeadm's volumes to flags, which extraArgs can change.
func (p controlPlane) certificatesDir() string {
	parent := func(file, suffix string) string {
		if dir, found := strings.CutSuffix(file, suffix); found {
			return dir
		}
		return ""
	}
	return cmp.Or(
		p.volume(nodesetup.APIServerComponent, "k8s-certs"),
		p.volume(nodesetup.ControllerManagerComponent, "k8s-certs"),
		parent(p.volume(nodesetup.EtcdComponent, "etcd-certs"), "/etcd"),
		parent(p.file(nodesetup.APIServerComponent, "client-ca-file"), "/ca.crt"),
		parent(p.file(nodesetup.EtcdComponent, "trusted-ca-file"), "/etcd/ca.crt"),
	)
}

// etcd returns the files that the flags of etcd and of the API server name. Other files have kubeadm's names in a directory.
// dataDir is used if no manifest names a data directory.
func (p controlPlane) etcd(certificates, dataDir string) nodesetup.Etcd {
	e := nodesetup.DefaultEtcd(certificates)
	e.DataDir = dataDir
	own := func(flag string) string { return p.file(nodesetup.EtcdComponent, flag) }
	server := func(flag string) string { return p.file(nodesetup.APIServerComponent, flag) }

	if p[nodesetup.EtcdComponent] != nil {
		if storage, err := p[nodesetup.EtcdComponent].Storage(); err == nil {
			e.DataDir = storage.Data.HostPath()
		}
		e.InPod = p.inPod(e.InPod)
		e.Endpoint = endpoint(p.flag(nodesetup.EtcdComponent, "listen-client-urls"))
		e.Preset = p.preset()
	}

	verifiesClients := cmp.Or(own("trusted-ca-file"), server("etcd-cafile"), e.APIServer.CA)
	verifiesServer := cmp.Or(server("etcd-cafile"), verifiesClients)
	e.Server = override(e.Server, own("cert-file"), own("key-file"), verifiesServer)
	e.Peer = override(e.Peer, own("peer-cert-file"), own("peer-key-file"), own("peer-trusted-ca-file"))
	e.APIServer = override(e.APIServer, server("etcd-certfile"), server("etcd-keyfile"), verifiesClients)
	if verifiesClients != e.HealthCheck.CA {
		e.HealthCheck = nodesetup.Certificate{}
	}
	return e
}

// inPod returns a client certificate among the files in etcd's flags, or usual if the flags name none. kubeadm's peer and
// server certificates are both valid for a client.
func (p controlPlane) inPod(usual nodesetup.Certificate) nodesetup.Certificate {
	flag := func(name string) string { return p.flag(nodesetup.EtcdComponent, name) }
	ca := flag("trusted-ca-file")
	switch {
	case flag("peer-trusted-ca-file") != ca:
		return override(usual, flag("cert-file"), flag("key-file"), ca)
	case flag("peer-client-cert-file") != "": // then the peer certificate may be only for a server
		return override(usual, flag("peer-client-cert-file"), flag("peer-client-key-file"), ca)
	}
	return override(usual, flag("peer-cert-file"), flag("peer-key-file"), ca)
}

// preset returns the value of Etcd.Preset. KubeOne sets such variables.
func (p controlPlane) preset() (flags []string) {
	c, err := p[nodesetup.EtcdComponent].Program(nodesetup.EtcdComponent)
	if err != nil {
		return nil
	}
	for _, v := range c.Env {
		if name, found := strings.CutPrefix(v.Name, "ETCDCTL_"); found {
			flags = append(flags, strings.ReplaceAll(strings.ToLower(name), "_", "-"))
		}
	}
	return flags
}

// override replaces each path of c for which an argument is not "".
func override(c nodesetup.Certificate, cert, key, ca string) nodesetup.Certificate {
	return nodesetup.Certificate{Cert: cmp.Or(cert, c.Cert), Key: cmp.Or(key, c.Key), CA: cmp.Or(ca, c.CA)}
}

// endpoint returns the value of Etcd.Endpoint for etcd's flag --listen-client-urls.
func endpoint(listen string) string {
	var first string
	for raw := range strings.SplitSeq(listen, ",") {
		u, err := url.Parse(strings.TrimSpace(raw))
		if err != nil {
			continue
		}
		if u.Port() == "" { // a Unix socket
			continue
		}

		ip, _ := netip.ParseAddr(u.Hostname()) // the zero value for a name
		if ip.IsUnspecified() || u.Hostname() == "localhost" {
			u.Host = "127.0.0.1:" + u.Port()
		}
		if u.Host == "127.0.0.1:2379" {
			return ""
		}
		first = cmp.Or(first, u.String())
	}
	return first
}

// version returns the version in the tag of a component's image, or "".
func (p controlPlane) version(component string) string {
	if p[component] == nil {
		return ""
	}
	c, err := p[component].Program(component)
	if err != nil {
		return ""
	}
	v, err := ImageVersion(c.Image)
	if err != nil {
		return ""
	}
	return v.String()
}
