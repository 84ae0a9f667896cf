package apiserver

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Options configure a Client.
type Options struct {
	// Server replaces the URL in the kubeconfig, which is often the URL of a load balancer. It is used
	// without a proxy. The server's certificate must be valid for its address.
	Server string

	DialTimeout    time.Duration // limit for connecting; zero: 2 s
	RequestTimeout time.Duration // limit for one request, including the connection; zero: 10 s
	WatchTimeout   time.Duration // limit for a watch that stays open without an answer; zero: 5 s
}

// Client sends requests to one API server.
type Client struct {
	opts   Options
	server string
	hints  hints
	http   *http.Client
	kube   kubernetes.Interface
	roots  *x509.CertPool // CA certificates for the API servers of this cluster; nil: the system's
	unsafe bool           // the kubeconfig disables the verification of certificates
}

// Dial reads the kubeconfig and the files that it refers to. It does not connect to the server: if that is
// unreachable, the first request returns the error.
func Dial(kubeconfig string, o Options) (*Client, error) {
	o.DialTimeout = cmp.Or(o.DialTimeout, 2*time.Second)
	o.RequestTimeout = cmp.Or(o.RequestTimeout, 10*time.Second)
	o.WatchTimeout = cmp.Or(o.WatchTimeout, 5*time.Second)

	cfg, err := load(kubeconfig, o.Server)
	if err != nil {
		return nil, err
	}
	if err := checkCredentials(kubeconfig, cfg, time.Now()); err != nil {
		return nil, err
	}

	c := &Client{opts: o, server: cfg.Host, hints: hintsFor(kubeconfig), unsafe: cfg.Insecure}
	if len(cfg.CAData) > 0 {
		c.roots = x509.NewCertPool()
		if !c.roots.AppendCertsFromPEM(cfg.CAData) {
			return nil, unusable(kubeconfig, errors.New("its certificate-authority is not a certificate"))
		}
	}

	if o.Server != "" {
		cfg.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
	}
	cfg.Dial = (&net.Dialer{Timeout: o.DialTimeout}).DialContext
	cfg.UserAgent = "etcd-restore"
	cfg.QPS = -1                           // no rate limit, because only a few requests are sent
	cfg.WarningHandler = rest.NoWarnings{} // otherwise client-go prints them

	if c.http, err = rest.HTTPClientFor(cfg); err != nil {
		return nil, unusable(kubeconfig, err)
	}
	if c.kube, err = kubernetes.NewForConfigAndClient(cfg, c.http); err != nil {
		return nil, unusable(kubeconfig, err)
	}
	return c, nil
}

// Server returns the URL of the API server.
func (c *Client) Server() string { return c.server }

// Close ends connections that are not in use.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// checkCredentials checks the credentials before they are used, because a server would only answer
// "Unauthorized".
func checkCredentials(kubeconfig string, cfg *rest.Config, now time.Time) error {
	const day = "2006-01-02 15:04 MST"
	if len(cfg.CertData) == 0 && len(cfg.KeyData) == 0 {
		hasToken := cfg.BearerToken != "" || cfg.BearerTokenFile != ""
		hasPlugin := cfg.ExecProvider != nil || cfg.AuthProvider != nil
		if !hasToken && cfg.Username == "" && !hasPlugin {
			return unusable(kubeconfig, errors.New("it contains none"))
		}
		return nil
	}

	pair, err := tls.X509KeyPair(cfg.CertData, cfg.KeyData)
	if err != nil {
		return unusable(kubeconfig, err)
	}
	leaf := pair.Leaf
	switch {
	case now.After(leaf.NotAfter):
		return unusable(kubeconfig, fmt.Errorf("its certificate expired on %s", leaf.NotAfter.UTC().Format(day)))
	case now.Before(leaf.NotBefore):
		return hint.New(fmt.Errorf("%w: %s: its certificate is not valid before %s", ErrCredentials, kubeconfig, leaf.NotBefore.UTC().Format(day)),
			"set the clock of the node")
	}
	return nil
}

func unusable(kubeconfig string, why error) error {
	if failed := (*fs.PathError)(nil); errors.As(why, &failed) {
		why = hint.Unreadable(why, failed.Path)
	}
	return hint.Default(fmt.Errorf("%w: %s: %w", ErrCredentials, kubeconfig, why), "%s", hintsFor(kubeconfig).renewal())
}

// load reads a kubeconfig and the files that it refers to.
func load(kubeconfig, server string) (*rest.Config, error) {
	if err := bounded.Check(kubeconfig, bounded.Kubeconfig); err != nil {
		return nil, unusable(kubeconfig, err)
	}

	file, err := clientcmd.LoadFromFile(kubeconfig)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, hint.New(fmt.Errorf("%w: %w", ErrCredentials, err), "give the kubeconfig of an administrator, or %s", hintsFor(kubeconfig).newKubeconfig(server))
	case errors.Is(err, fs.ErrPermission):
		return nil, hint.New(fmt.Errorf("%w: %w", ErrCredentials, err), "run this as a user who can read the kubeconfig of an administrator")
	case errors.As(err, new(*fs.PathError)):
		return nil, unusable(kubeconfig, err)
	case err != nil:
		// The parser's error may quote the file, which can contain a key.
		return nil, unusable(kubeconfig, errors.New("it is not a kubeconfig"))
	}

	if err := clientcmd.ResolveLocalPaths(file); err != nil {
		return nil, unusable(kubeconfig, err)
	}
	overrides := &clientcmd.ConfigOverrides{}
	if server != "" {
		if err := checkURL(server); err != nil {
			return nil, err
		}
		overrides.ClusterInfo = clientcmdapi.Cluster{Server: server}
	}

	// Without loading rules, client-go does not use the configuration of a pod instead.
	cfg, err := clientcmd.NewNonInteractiveClientConfig(*file, "", overrides, nil).ClientConfig()
	if err != nil {
		return nil, unusable(kubeconfig, err)
	}

	if err := checkURL(cfg.Host); err != nil {
		return nil, fmt.Errorf("%s: %w", kubeconfig, err)
	}
	if err := rest.LoadTLSFiles(cfg); err != nil {
		return nil, unusable(kubeconfig, err)
	}
	return cfg, nil
}

func checkURL(server string) error {
	u, err := url.Parse(server)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil {
		return hint.New(fmt.Errorf("%w: %q is not a URL like https://10.0.0.11:6443", ErrAddress, server), "give the URL of the node's own API server")
	}
	return nil
}

// LocalServer returns the URL of the API server in a static pod. It leads directly to this node, even if
// there is a load balancer.
func LocalServer(m *staticpod.Manifest) (string, error) {
	flags, err := serverFlags(m)
	if err != nil {
		return "", err
	}

	ip, err := listenAddress(flags)
	if err != nil {
		return "", err
	}

	port, err := value(flags, "secure-port")
	if err != nil {
		return "", err
	}
	if port == "" {
		port = "6443"
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", fmt.Errorf("%w: --secure-port=%s", ErrAddress, port)
	}
	return "https://" + net.JoinHostPort(ip.String(), port), nil
}

// listenAddress returns an address at which the API server listens and which its certificate names. Without
// --bind-address, the API server listens at every address. Without --advertise-address, it advertises the
// address of the machine's default route.
func listenAddress(flags staticpod.Flags) (netip.Addr, error) {
	every := net.IPv4zero
	for _, name := range []string{"bind-address", "advertise-address"} {
		text, err := value(flags, name)
		if err != nil {
			return netip.Addr{}, err
		}
		if text == "" {
			continue
		}

		ip, err := netip.ParseAddr(text)
		if err != nil {
			return netip.Addr{}, fmt.Errorf("%w: --%s=%s", ErrAddress, name, text)
		}
		if !ip.IsUnspecified() {
			return ip, nil
		}
		every = ip.AsSlice()
	}

	ip, err := utilnet.ResolveBindAddress(every) // as the API server does
	if addr, ok := netip.AddrFromSlice(ip); err == nil && ok {
		return addr.Unmap(), nil
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1}), nil // this machine has no default route
}

func serverFlags(m *staticpod.Manifest) (staticpod.Flags, error) {
	const program = "kube-apiserver"
	for i := range m.Pod.Containers {
		if c := &m.Pod.Containers[i]; c.Name == program || len(m.Pod.Containers) == 1 {
			return c.ProgramFlags(program)
		}
	}
	return staticpod.Flags{}, fmt.Errorf("%w: pod %s has no container %s", ErrAddress, m.Pod.Name, program)
}

func value(flags staticpod.Flags, name string) (string, error) {
	flag, err := flags.Get(name)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrAddress, err)
	}
	return flag.Value, nil
}
