package node

import (
	"io/fs"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// addressWord matches a word that may be an IP address.
var addressWord = regexp.MustCompile(`[0-9A-Fa-f:.]+`)

// configOf returns a file of the network configuration that has an address outside a comment, or "". The interface with that
// address may then only be down.
func configOf(root fs.FS, ip netip.Addr) string {
	isIP := func(word string) bool {
		found, err := netip.ParseAddr(word)
		return err == nil && found == ip
	}
	for _, file := range matching(root,
		"etc/wireguard/*.conf", "etc/netplan/*.yaml", "etc/systemd/network/*.network", "etc/systemd/network/*.network.d/*.conf",
		"etc/network/interfaces", "etc/network/interfaces.d/*", "etc/NetworkManager/system-connections/*",
		"etc/sysconfig/network-scripts/ifcfg-*", "etc/sysconfig/network/ifcfg-*", "etc/keepalived/*.conf",
		"etc/openvpn/*.conf", "etc/openvpn/*/*.conf", "etc/tinc/*/tinc-up",
	) {
		text, _ := fs.ReadFile(root, file) // a file that cannot be read shows nothing
		for line := range strings.Lines(string(text)) {
			setting, _, _ := strings.Cut(line, "#")
			if slices.ContainsFunc(addressWord.FindAllString(setting, -1), isIP) {
				return "/" + file
			}
		}
	}
	return ""
}

// hasTunnel reports whether the machine is set up for a VPN, whose address need not be in any file.
func hasTunnel(root fs.FS) bool {
	return len(matching(root,
		"etc/wireguard/*.conf", "etc/openvpn/*.conf", "etc/openvpn/*/*.conf", "etc/nebula/*", "etc/tinc/*/tinc.conf",
		"var/lib/tailscale/*", "var/lib/zerotier-one/networks.d/*", "var/lib/netbird/*", "etc/netbird/*",
	)) > 0
}

func matching(root fs.FS, patterns ...string) (files []string) {
	for _, pattern := range patterns {
		found, _ := fs.Glob(root, pattern) // Glob only fails for an invalid pattern
		files = append(files, found...)
	}
	return files
}
