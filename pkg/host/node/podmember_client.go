package node

import (
	"cmp"
	"crypto/x509"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// Client returns the configuration of a client for the member. Its credentials also work for the other members.
func (m *PodMember) Client() etcdclient.Config {
	cfg := etcdclient.Config{Endpoints: []string{m.endpoint()}, Found: true}
	cfg.Username, cfg.Password = m.login()
	if !strings.HasPrefix(cfg.Endpoints[0], "https:") {
		return cfg
	}
	cfg.CAFile = cmp.Or(given("ca.crt"), m.authority())
	cfg.InsecureSkipVerify = cfg.CAFile == "" // with --auto-tls, etcd signs its own certificate
	cfg.CertFile = given("tls.crt")
	cfg.KeyFile = given("tls.key")
	if cfg.CertFile == "" {
		cfg.CertFile, cfg.KeyFile = m.certificate()
	}
	return cfg
}

func (m *PodMember) authority() string {
	return cmp.Or(m.env["ETCDCTL_CACERT"], m.Flag("trusted-ca-file"), m.Flag("cert-file"))
}

// endpoint returns a client URL of this member alone. A member may also advertise the Service of all members.
func (m *PodMember) endpoint() string {
	host := ""
	if peers := m.URLs("initial-advertise-peer-urls"); len(peers) > 0 {
		host = parse(peers[0]).Hostname()
	}
	if host == AnyAddress || notation.IsLoopback(host) { // that would be the work pod
		host = cmp.Or(m.env[VarAddress], host)
	}

	for _, advertised := range m.URLs("advertise-client-urls") {
		u := parse(advertised)
		h := u.Hostname()
		alone := !m.Advertises() && !m.Unknown
		certified := alone && u.Scheme == "https" && h != AnyAddress && !notation.IsLoopback(h) // its certificate lacks the address
		if h == host || strings.HasPrefix(h, m.Pod+".") || certified {
			return advertised
		}
	}

	for _, listen := range m.URLs("listen-client-urls") {
		if u := parse(listen); !notation.IsLoopback(u.Hostname()) {
			return u.Scheme + "://" + net.JoinHostPort(host, u.Port())
		}
	}
	return "http://" + net.JoinHostPort(host, "2379")
}

// parse returns an empty URL for an invalid one, with which etcd would not start.
func parse(text string) *url.URL {
	u, err := url.Parse(text)
	if err != nil {
		return &url.URL{}
	}
	return u
}

// StableAddress reports whether the member's peer URLs are the same after a restart of its pod.
func (m *PodMember) StableAddress() bool {
	return !slices.ContainsFunc(m.URLs("initial-advertise-peer-urls"), func(u string) bool { return parse(u).Hostname() == AnyAddress })
}

// RootPassword returns the password with which the pod's scripts log in as root, or "".
func (m *PodMember) RootPassword() string {
	return cmp.Or(content(m.env["ETCD_ROOT_PASSWORD_FILE"]), m.env["ETCD_ROOT_PASSWORD"])
}

// login returns the user and the password of --client-secret, of the scripts, or of the pod's etcdctl.
func (m *PodMember) login() (user, password string) {
	if password := content(given("password")); password != "" {
		return cmp.Or(content(given("username")), "root"), password
	}
	if password := m.RootPassword(); password != "" {
		return "root", password
	}
	user, password, _ = strings.Cut(m.env["ETCDCTL_USER"], ":")
	return user, cmp.Or(password, m.env["ETCDCTL_PASSWORD"])
}

// certificate returns the files of the pod's certificate with the most rights. etcd takes its common name as the user.
func (m *PodMember) certificate() (cert, key string) {
	pairs := [][2]string{
		{m.env["ETCDCTL_CERT"], m.env["ETCDCTL_KEY"]},
		{m.Flag("cert-file"), m.Flag("key-file")},
		{m.Flag("peer-cert-file"), m.Flag("peer-key-file")},
	}

	for _, pair := range slices.Concat(pairs, m.secretPairs()) {
		if leaf := forClients(pair); leaf != nil && leaf.Subject.CommonName == "root" {
			return pair[0], pair[1]
		}
	}

	for _, pair := range pairs {
		if forClients(pair) != nil {
			return pair[0], pair[1]
		}
	}
	return "", ""
}

// mostFiles limits the search in a Secret, which tries each pair of files. Further files are not tried.
const mostFiles = 32

// secretPairs returns the pairs of files in each of the pod's Secrets.
func (m *PodMember) secretPairs() (pairs [][2]string) {
	for _, dir := range m.list(VarSecrets) {
		files, _ := filepath.Glob(filepath.Join(dir, "[^.]*")) // a directory that cannot be read has no certificate
		files = files[:min(len(files), mostFiles)]
		for _, cert := range files {
			for _, key := range files {
				pairs = append(pairs, [2]string{cert, key})
			}
		}
	}
	return pairs
}

// forClients returns the certificate in a pair of files if a client can use it, and otherwise nil.
func forClients(files [2]string) *x509.Certificate {
	pair, err := bounded.KeyPair(files[0], files[1])
	if err != nil {
		return nil
	}
	if usages := pair.Leaf.ExtKeyUsage; len(usages) > 0 && !slices.Contains(usages, x509.ExtKeyUsageClientAuth) {
		return nil
	}
	return pair.Leaf
}

// given returns the path of a key of --client-secret, or "" if there is no such key.
func given(key string) string {
	path := filepath.Join(ClientDir, key)
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

// content returns the text in a file without the end of its line, or "". Without it, etcd denies the request.
func content(path string) string {
	text, _ := bounded.ReadFile(path, bounded.Credential)
	return strings.TrimRight(string(text), "\r\n")
}

// Etcdctl returns the flags that etcdctl needs in etcd's own container, without those that its variables set. "login"
// is the user with the password, as a shell in that container expands it.
func (m *PodMember) Etcdctl() map[string]string {
	cfg := m.Client()
	flags := map[string]string{"endpoints": cfg.Endpoints[0], "cacert": m.authority(), "user": cfg.Username}
	flags["cert"], flags["key"] = m.certificate()

	switch {
	case m.env["ETCD_ROOT_PASSWORD_FILE"] != "":
		flags["user"], flags["login"] = "", `root:$(cat "$ETCD_ROOT_PASSWORD_FILE")`
	case m.env["ETCD_ROOT_PASSWORD"] != "":
		flags["user"], flags["login"] = "", "root:$ETCD_ROOT_PASSWORD"
	}
	if cfg.InsecureSkipVerify {
		flags["insecure-skip-tls-verify"] = "true"
	}

	maps.DeleteFunc(flags, func(name, value string) bool { // etcdctl refuses a flag together with its variable
		return value == "" || m.env["ETCDCTL_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))] != ""
	})
	return flags
}
