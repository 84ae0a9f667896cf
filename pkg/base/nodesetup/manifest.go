package nodesetup

import (
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Manifest describes a manifest of etcd that kubeadm has to create again for a member with data.
type Manifest struct {
	Member  string // only used if the name of the Node is not known
	Address string
	DataDir string
	Image   Image
	Flags   map[string]string // that the member has had, by their names without dashes
}

// Image contains the settings for etcd's image in kubeadm's configuration.
type Image struct {
	Repository string `json:"repository,omitempty"`
	Tag        string `json:"tag,omitempty"`
}

// PeerURL returns the URL that kubeadm would give the member, or "" if kubeadm would refuse the address.
func (m Manifest) PeerURL() string { return m.url(2380) }

func (m Manifest) url(port uint16) string {
	ip, _ := netip.ParseAddr(m.Address) // invalid for a name
	if !ip.IsGlobalUnicast() {
		return ""
	}
	return "https://" + netip.AddrPortFrom(ip, port).String()
}

// extraFlags returns the sorted names of the flags that kubeadm would not write by itself with the same value. It omits those
// that only matter for one start, and the data directory, which is a path in the old container.
func (s *Setup) extraFlags(m Manifest) []string {
	client := m.url(2379)
	byKubeadm := map[string]string{
		"advertise-client-urls":       client,
		"listen-client-urls":          "https://127.0.0.1:2379," + client,
		"initial-advertise-peer-urls": m.PeerURL(),
		"listen-peer-urls":            m.PeerURL(),
		"cert-file":                   s.PKI("etcd/server.crt"),
		"key-file":                    s.PKI("etcd/server.key"),
		"trusted-ca-file":             s.PKI("etcd/ca.crt"),
		"client-cert-auth":            "true",
		"peer-cert-file":              s.PKI("etcd/peer.crt"),
		"peer-key-file":               s.PKI("etcd/peer.key"),
		"peer-trusted-ca-file":        s.PKI("etcd/ca.crt"),
		"peer-client-cert-auth":       "true",
	}
	omitted := []string{"data-dir", "force-new-cluster", "initial-cluster", "initial-cluster-state", "initial-cluster-token"}

	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Flags)), func(name string) bool {
		value, isWritten := byKubeadm[name]
		return isWritten && value == m.Flags[name] || slices.Contains(omitted, name)
	})
}

// CanCreate reports whether kubeadm can create a manifest with the member's image and flags. kubeadm would choose its own
// version of etcd without a tag, and it mounts only the data directory and etcd's certificates.
func (s *Setup) CanCreate(m Manifest) bool {
	needsMount := func(name string) bool {
		value := m.Flags[name]
		return name == "wal-dir" || strings.Contains(value, "=/") || path.IsAbs(value) && !strings.HasPrefix(value, s.PKI("etcd")+"/")
	}
	return m.Image.Repository != "" && m.Image.Tag != "" && len(m.Flags) > 0 && !slices.ContainsFunc(s.extraFlags(m), needsMount)
}

// NewManifest returns a command that creates the manifest, if CanCreate is true. etcd takes the other members from its data.
func (s *Setup) NewManifest(m Manifest) string {
	var args []string
	for _, name := range s.extraFlags(m) {
		args = append(args, fmt.Sprintf("{name: %q, value: %q}", name, m.Flags[name]))
	}

	edits := s.configEdits(Replacement{Name: "etcd-peer", Member: m.Member, Hosts: []string{m.Address}})
	edits = append(edits,
		setField("dataDir", m.DataDir),
		setField("imageRepository", m.Image.Repository),
		`s|^\( *\)dataDir:.*|&\n\1imageTag: `+sedText(strconv.Quote(m.Image.Tag))+`\n\1extraArgs: [`+sedText(strings.Join(args, ", "))+"]|",
	)

	return strings.Join([]string{
		"cd $(mktemp -d)",
		s.printDefaults() + " >kubeadm.yaml",
		"sed -i " + sedScripts(edits...) + " kubeadm.yaml",
		s.Program("kubeadm") + " init phase etcd local --config kubeadm.yaml",
	}, " && ")
}
