package node

import (
	"net/netip"
	"strings"
	"testing"
	"testing/fstest"
)

func TestSuccessorOf(t *testing.T) {
	t.Parallel()
	for interfaces, want := range map[string]string{
		"10.0.0.12/24":                 "10.0.0.12",
		"192.168.1.5/24 fe80::1/64":    "192.168.1.5",
		"10.0.2.15/24, 10.0.0.12/24":   "10.0.0.12",
		"10.0.0.12/24 10.0.0.100/32":   "10.0.0.12", // with a virtual address
		"10.0.0.12/24 10.0.0.13/24":    "",
		"10.0.2.15/24, 192.168.1.5/24": "",
		"10.0.2.15/24, ":               "", // the second interface may get the old address
		"203.0.113.7/24":               "", // the private network may only be down
		"2001:db8::1/64":               "",
		"169.254.3.4/16":               "",
	} {
		var all [][]netip.Prefix
		for one := range strings.SplitSeq(interfaces, ",") {
			var prefixes []netip.Prefix
			for prefix := range strings.FieldsSeq(one) {
				prefixes = append(prefixes, netip.MustParsePrefix(prefix))
			}
			all = append(all, prefixes)
		}
		if got := successorOf(netip.MustParseAddr("10.0.0.11"), all, false); got != want {
			t.Errorf("%s: got %q, want %q", interfaces, got, want)
		}

		if !strings.HasPrefix(want, "10.0.0.") {
			want = ""
		}
		if got := successorOf(netip.MustParseAddr("10.0.0.11"), all, true); got != want {
			t.Errorf("%s, with a tunnel: got %q, want %q", interfaces, got, want)
		}
	}
}

func TestConfigOfAddress(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		file, text, address string
		found, tunnel       bool
	}{
		{"etc/wireguard/wg0.conf", "[Interface]\nAddress = 10.0.0.11/24\n", "10.0.0.11", true, true},
		{"etc/wireguard/wg0.conf", "Address = 10.0.0.110/24 # was 10.0.0.11\n", "10.0.0.11", false, true},
		{"etc/netplan/50-vlan.yaml", "addresses: [\"fd00:0::11/64\"]\n", "fd00::11", true, false},
		{"etc/netplan/50-vlan.yaml.bak", "addresses: [10.0.0.11/24]\n", "10.0.0.11", false, false},
		{"etc/sysconfig/network-scripts/ifcfg-eth1", "IPADDR=10.0.0.11\n", "10.0.0.11", true, false},
		{"var/lib/tailscale/tailscaled.state", "{}", "100.64.0.11", false, true},
	} {
		root := fstest.MapFS{tc.file: {Data: []byte(tc.text)}}
		file := configOf(root, netip.MustParseAddr(tc.address))
		if (file == "/"+tc.file) != tc.found || hasTunnel(root) != tc.tunnel {
			t.Errorf("%+v: the address is in %q, tunnel: %t", tc, file, hasTunnel(root))
		}
	}
}
