package node

import (
	"net"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// HasAddress reports whether this machine has an IP address. It also returns true if the addresses cannot be listed.
func HasAddress(ip netip.Addr) bool {
	all, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(all, func(a net.Addr) bool { return prefixOf(a).Addr() == ip })
}

func prefixOf(a net.Addr) netip.Prefix {
	prefix, _ := netip.ParsePrefix(a.String()) // invalid for other kinds of addresses
	return prefix
}

func hostsOfURLs(urls []string) (hosts []string) {
	for _, raw := range urls {
		if u, err := url.Parse(strings.TrimSpace(raw)); err == nil && u.Hostname() != "" {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts
}

// missingAddress returns the first of some hosts that is an IP address which this machine lacks. Otherwise it is invalid.
func missingAddress(hosts []string) netip.Addr {
	for _, host := range hosts {
		if ip, err := netip.ParseAddr(host); err == nil && ip.IsGlobalUnicast() && !HasAddress(ip) {
			return ip
		}
	}
	return netip.Addr{}
}

// ForeignAddress returns an address at which a container of a component would listen or be probed, and that this machine lacks.
// It returns "" if there is none.
func ForeignAddress(c staticpod.Container, component string) string {
	flags, err := c.ProgramFlags(component)
	if err != nil {
		return ""
	}
	value := func(name string) string {
		flag, _ := flags.Get(name) // "" if it is not known
		return flag.Value
	}

	hosts := hostsOfURLs(strings.Split(value("listen-peer-urls")+","+value("listen-client-urls"), ","))
	if ip := missingAddress(append(hosts, value("bind-address"), value("advertise-address"))); ip.IsValid() {
		return ip.String()
	}
	return ""
}

// virtualInterface matches the interfaces that runtimes, network plugins and tunnels add to a node.
var virtualInterface = regexp.MustCompile(`^(docker|podman|br-|virbr|veth|cni|flannel|cali|vxlan|tunl|cilium|lxc|weave|datapath|kube-|nodelocaldns|antrea|ovs|ovn|genev|dummy|tailscale|wg|tun|sit|ip6|ip_|gre|erspan)`)

// addAddressRepair sets Repairs.OldAddressIn or Repairs.NewAddress if the machine lacks etcd's address.
func (f *Facts) addAddressRepair() {
	old := missingAddress(hostsOfURLs(f.Etcd.ListenPeerURLs))
	if !f.Etcd.flagsKnown() || !old.IsValid() {
		return
	}

	root := os.DirFS("/")
	f.Repairs.OldAddressIn = configOf(root, old)
	onlyAddress := slices.Equal(hostsOfURLs(f.Etcd.PeerURLs), []string{old.String()})
	if f.Repairs.OldAddressIn == "" && onlyAddress && f.Etcd.Runner().LikeKubeadm() {
		f.Repairs.NewAddress = successorOf(old, ownAddresses(), hasTunnel(root))
	}
}

// ownAddresses returns the addresses of each interface that is neither virtual nor the loopback.
func ownAddresses() (own [][]netip.Prefix) {
	interfaces, _ := net.Interfaces() // none after an error
	for _, i := range interfaces {
		if i.Flags&net.FlagLoopback != 0 || virtualInterface.MatchString(i.Name) {
			continue
		}
		addresses, _ := i.Addrs() // none after an error
		var prefixes []netip.Prefix
		for _, a := range addresses {
			prefixes = append(prefixes, prefixOf(a))
		}
		own = append(own, prefixes)
	}
	return own
}

// successorOf returns the only address in the network of an old one. If there is none, it returns the machine's only address,
// unless the old network may only be down: an interface has no address, the machine has a tunnel, or only a public address is
// left of a private one. Otherwise it returns "".
func successorOf(old netip.Addr, interfaces [][]netip.Prefix, tunnel bool) string {
	var all []netip.Prefix
	complete := true
	for _, prefixes := range interfaces {
		prefixes = slices.DeleteFunc(slices.Clone(prefixes), func(p netip.Prefix) bool { return !p.Addr().IsGlobalUnicast() || p.Addr().Is4() != old.Is4() })
		if len(prefixes) > 1 { // kube-vip and keepalived add single addresses
			prefixes = slices.DeleteFunc(prefixes, netip.Prefix.IsSingleIP)
		}
		complete = complete && len(prefixes) > 0
		all = append(all, prefixes...)
	}

	near := slices.DeleteFunc(slices.Clone(all), func(p netip.Prefix) bool { return !p.Contains(old) })
	switch {
	case len(near) == 1:
		return near[0].Addr().String()
	case len(all) == 1 && complete && !tunnel && (isPublic(old) || !isPublic(all[0].Addr())):
		return all[0].Addr().String()
	}
	return ""
}

// sharedSpace is the range of RFC 6598, which providers and VPNs use like a private one.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

func isPublic(ip netip.Addr) bool { return !ip.IsPrivate() && !sharedSpace.Contains(ip) }
