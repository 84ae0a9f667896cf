// Package loopback recognizes the hosts that every machine uses for itself.
package loopback

import (
	"net/netip"
	"net/url"
	"strings"
)

// Is reports whether a host is localhost, ::1, or an address in 127.0.0.0/8. It does not resolve names.
func Is(host string) bool {
	ip, _ := netip.ParseAddr(host) // invalid for a name
	return ip.IsLoopback() || strings.EqualFold(host, "localhost")
}

// IsURL reports whether the host of a URL is the loopback. It returns false for an invalid URL.
func IsURL(raw string) bool {
	u, err := url.Parse(raw)
	return err == nil && Is(u.Hostname())
}
