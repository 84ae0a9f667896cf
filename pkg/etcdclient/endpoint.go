package etcdclient

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ErrEndpoint is returned for a text that is not the URL or the address of an endpoint.
var ErrEndpoint = errors.New("not an endpoint")

// clientPort is etcd's default port for clients.
const clientPort = "2379"

// withScheme matches the beginning of a URL, even if a colon or a slash is missing.
var withScheme = regexp.MustCompile(`^([A-Za-z]+)(?::/{1,3}|//)`)

// ParseEndpoints returns endpoints in the form that etcd's client accepts, without duplicates. Scripts and
// other programs write them with quotes, with spaces or commas between them, without a port, with a path,
// or with brackets around an IPv4 address or the list.
func ParseEndpoints(given []string) ([]string, error) {
	between := func(r rune) bool { return strings.ContainsRune(" \t\r\n,;\"'`“”‘’", r) }
	var endpoints []string
	for _, text := range strings.FieldsFunc(withoutBrackets(strings.Join(given, ",")), between) {
		endpoint, err := parseEndpoint(text)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(endpoints, endpoint) {
			endpoints = append(endpoints, endpoint)
		}
	}
	return endpoints, nil
}

// withoutBrackets removes the brackets that JSON and Go write around a list. It keeps those of IPv6 addresses.
func withoutBrackets(list string) string {
	list = strings.TrimSpace(list)
	inner, opened := strings.CutPrefix(list, "[")
	inner, closed := strings.CutSuffix(inner, "]")
	if _, err := netip.ParseAddr(inner); err == nil || !opened || !closed {
		return list
	}
	if first := strings.IndexAny(inner, "[]"); first >= 0 && inner[first] == ']' { // [::1]:2379,[::2]
		return list
	}
	return inner
}

// parseEndpoint returns one endpoint in the form that etcd's client accepts.
func parseEndpoint(text string) (string, error) {
	if strings.HasPrefix(text, "unix:") || strings.HasPrefix(text, "unixs:") {
		return text, nil
	}

	scheme := ""
	address := text
	if begin := withScheme.FindStringSubmatch(text); begin != nil {
		scheme = strings.ToLower(begin[1]) + "://"
		address = text[len(begin[0]):]
	}
	if scheme != "" && scheme != "http://" && scheme != "https://" {
		return "", hint.New(fmt.Errorf("%w: it begins with %s", ErrEndpoint, scheme), "write https://HOST:PORT, or http:// if etcd serves without TLS")
	}

	address, _, _ = strings.Cut(address, "/")
	address = address[strings.LastIndex(address, "@")+1:] // etcd's client ignores a user in a URL
	host, port := splitAddress(address)
	if host == "" && port != "" { // Go also uses this machine if the host is empty
		host = "127.0.0.1"
	}

	if host == "" || strings.ContainsAny(host+port, "[]") || strings.Contains(port, ":") {
		return "", hint.New(fmt.Errorf("%w: %s", ErrEndpoint, address), "write https://HOST:PORT, with brackets around an IPv6 address")
	}
	if _, err := net.LookupPort("tcp", cmp.Or(port, clientPort)); err != nil {
		return "", hint.New(fmt.Errorf("%w: %s: %s is not a port", ErrEndpoint, address, port), "write https://HOST:PORT, where etcd's port is usually "+clientPort)
	}
	return scheme + net.JoinHostPort(host, cmp.Or(port, clientPort)), nil
}

// splitAddress splits an address into the host, with or without brackets, and the port, "" if there is
// none. Without brackets, only etcd's default port can be distinguished from the end of an IPv6 address.
func splitAddress(address string) (host, port string) {
	if inner, bracket := strings.CutPrefix(address, "["); bracket {
		host, port, closed := strings.Cut(inner, "]")
		if !closed {
			return "", ""
		}
		if _, err := netip.ParseAddr(host); err != nil && port == "" { // the brackets also contain the port
			return splitAddress(host)
		}
		return host, strings.TrimPrefix(port, ":")
	}

	if host, ok := strings.CutSuffix(address, ":"+clientPort); ok {
		return host, clientPort
	}
	host, port, _ = strings.Cut(address, ":")
	return host, port
}
