package notation

import (
	"net/netip"
	"net/url"
	"strings"
)

// IsLoopback reports whether a host is localhost, ::1, or an address in 127.0.0.0/8. It does not resolve names.
func IsLoopback(host string) bool {
	ip, _ := netip.ParseAddr(host) // invalid for a name
	return ip.IsLoopback() || strings.EqualFold(host, "localhost")
}

// IsLoopbackURL reports whether the host of a URL is the loopback. It returns false for an invalid URL.
func IsLoopbackURL(raw string) bool { return IsLoopback(HostOf(raw)) }

// HostOf returns the host of a URL without its port, or "" if the URL is invalid.
func HostOf(raw string) string {
	u, err := url.Parse(raw)
	if err != nil {
		return ""
	}
	return u.Hostname()
}
