package nodefix

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// plainFlag matches the usual spelling of a flag. The programs also accept one dash, or underscores.
var plainFlag = regexp.MustCompile(`^--[a-z][a-z0-9-]*(=|$)`)

// joinValues returns a command in which each flag has its value in the same word.
func joinValues(words []string) (joined []string) {
	for _, word := range words {
		last := len(joined) - 1
		if last > 0 && !strings.Contains(joined[last], "=") && !strings.HasPrefix(word, "-") {
			joined[last] += "=" + word
			continue
		}
		joined = append(joined, word)
	}
	return joined
}

// checkFlags returns an error if a flag is neither trusted nor safe, or if a flag for authentication is missing.
func (t *trusted) checkFlags(words []string) error {
	values := map[string]string{}
	for i, word := range words {
		name, value, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
		isSafe := plainFlag.MatchString(word) && t.isSafe(name, value)
		if !isSafe && !slices.Contains(t.words, word) {
			return fmt.Errorf("neither the node nor kubeadm-config confirms %q", word)
		}

		mayBeValue := i > 0 && !strings.Contains(words[i-1], "=") // of the flag before it
		if mayBeValue && mustBeFlag(name) {
			return fmt.Errorf("%q may take %q as its value", words[i-1], word)
		}
		values[name] = value
	}

	for _, name := range requiredFlags(t.component, values) {
		if values[name] == "" {
			return fmt.Errorf("it lacks --%s, so it would not check its clients or its peers", name)
		}
	}
	return nil
}

// mustBeFlag reports whether requiredFlags relies on a flag, or a later edit may remove it and so expose the next flag.
func mustBeFlag(name string) bool {
	return slices.Contains([]string{
		"listen-client-urls", "listen-client-http-urls", "listen-peer-urls", "trusted-ca-file", "peer-trusted-ca-file",
		"etcd-servers", "etcd-servers-overrides", "etcd-cafile", "authorization-config", "authorization-mode",
		"force-new-cluster", "data-dir",
	}, name)
}

// requiredFlags returns the flags whose defaults admit any client or peer. URLs without TLS are trusted, and need no CA.
func requiredFlags(component string, values map[string]string) (names []string) {
	needsCA := func(urls, ca string) {
		if strings.Contains(values[urls], "https://") {
			names = append(names, ca)
		}
	}

	switch component {
	case nodesetup.EtcdComponent: // with a CA, etcd requires client certificates regardless of --client-cert-auth
		names = []string{"listen-client-urls", "listen-peer-urls"}
		needsCA("listen-client-urls", "trusted-ca-file")
		needsCA("listen-client-http-urls", "trusted-ca-file")
		needsCA("listen-peer-urls", "peer-trusted-ca-file")
	case nodesetup.APIServerComponent:
		needsCA("etcd-servers", "etcd-cafile")
		needsCA("etcd-servers-overrides", "etcd-cafile")
		if values["authorization-config"] == "" {
			names = append(names, "authorization-mode")
		}
	}
	return names
}

// isSafe reports whether the value of a flag gives no access that the node's own files do not give.
func (t *trusted) isSafe(name, value string) bool {
	switch name {
	case "auto-tls", "peer-auto-tls":
		return value == "false"
	case "config-file", "discovery", "discovery-srv", "discovery-endpoints", "proxy", "master", "etcd-prefix", oidcIssuer:
		return false
	case "authorization-mode":
		return strings.Contains(value, "RBAC") && !strings.Contains(value, "AlwaysAllow")
	case "listen-client-urls", "listen-client-http-urls", "listen-peer-urls", "etcd-servers":
		return usesTLS(value, ",")
	case "etcd-servers-overrides":
		return !slices.ContainsFunc(strings.Split(value, ","), func(override string) bool {
			_, servers, _ := strings.Cut(override, "#")
			return !usesTLS(servers, ";")
		})
	case "trusted-ca-file", "peer-trusted-ca-file", "etcd-cafile":
		etcd := t.setup.Etcd
		return slices.Contains([]string{t.setup.PKI("etcd/ca.crt"), etcd.Server.CA, etcd.APIServer.CA}, value)
	case "client-ca-file":
		return value == t.setup.PKI("ca.crt")
	case "requestheader-client-ca-file":
		return value == t.setup.PKI("front-proxy-ca.crt")
	case "audit-log-path", "log-outputs":
		return !slices.ContainsFunc(strings.Split(value, ","), func(file string) bool { return !t.isLog(file) })
	case "data-dir", "wal-dir": // checkEtcd compares them with the data
		return t.component == nodesetup.EtcdComponent
	}

	if strings.HasPrefix(name, "cluster-signing-") && strings.HasSuffix(name, "-cert-file") { // another CA could sign clients of etcd
		return value == t.setup.PKI("ca.crt")
	}
	return !path.IsAbs(value) || t.isInDirs(value)
}

// isInDirs reports whether flags may name a file.
func (t *trusted) isInDirs(file string) bool {
	return slices.ContainsFunc(t.dirs, func(dir string) bool { return isWithin(dir, file) })
}

// usesTLS reports whether all URLs in a list have the scheme https.
func usesTLS(urls, separator string) bool {
	return !slices.ContainsFunc(strings.Split(urls, separator), func(url string) bool { return !strings.HasPrefix(url, "https://") })
}

// isLog reports whether root may append a log to a file, whose directory then gets a writable volume.
func (t *trusted) isLog(file string) bool {
	streams := []string{"", "-", "default", "stdout", "stderr", "/dev/stdout", "/dev/stderr", "systemd/journal"}
	if slices.Contains(streams, file) || isWithin("/var/log", path.Dir(file)) {
		return true
	}
	_, err := os.Stat(t.host.Path(file))
	return err == nil && path.IsAbs(file) && path.Ext(file) == ".log"
}

// isWithin reports whether a path is dir, or below it.
func isWithin(dir, file string) bool {
	return strings.HasPrefix(path.Clean(file)+"/", path.Clean(dir)+"/")
}

// oidcIssuer is the API server's flag for a service that can issue tokens for any user.
const oidcIssuer = "oidc-issuer-url"

// withoutUnknownIssuer returns a command without the flags for OIDC, unless their issuer is trusted. Administrators often add
// these flags only to the manifest, and the cluster works without them.
func (t *trusted) withoutUnknownIssuer(words []string) []string {
	joined := joinValues(words)
	isUnknown := func(word string) bool {
		return strings.HasPrefix(word, "--"+oidcIssuer+"=") && !slices.Contains(t.words, word)
	}
	if !slices.ContainsFunc(joined, isUnknown) {
		return words
	}
	return slices.DeleteFunc(joined, func(word string) bool { return strings.HasPrefix(word, "--oidc-") })
}
