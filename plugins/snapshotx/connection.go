package snapshotx

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

const defaultEndpoint = "127.0.0.1:2379"

// annotationDials marks commands that can connect to members. Only their help shows the connection flags,
// but all commands accept these, as in etcdctl.
const annotationDials = "dials"

// Connection contains the flags of etcdctl that configure the connection to the members.
type Connection struct {
	Endpoints             []string
	CACert, Cert, Key     string
	User, Password        string
	AuthJWTToken          string
	DialTimeout           time.Duration
	CommandTimeout        time.Duration // 0: the flag is not given, so that a snapshot has no time limit
	KeepaliveTime         time.Duration
	KeepaliveTimeout      time.Duration
	InsecureTransport     bool
	InsecureSkipTLSVerify bool
	DiscoverySRV          string
	DiscoverySRVName      string
	InsecureDiscovery     bool

	kubeadmPKI string // directory with etcd's certificates on kubeadm nodes
}

func newConnection() *Connection { return &Connection{kubeadmPKI: kubeadmPKI} }

// AddFlags adds the flags to fs, with the names and defaults of etcdctl.
func (c *Connection) AddFlags(fs *pflag.FlagSet) {
	command.EndpointsVar(fs, &c.Endpoints, "endpoints", []string{defaultEndpoint}, "client URLs of the members")
	fs.StringVar(&c.CACert, "cacert", "", "CA bundle to verify the members' certificates")
	fs.StringVar(&c.Cert, "cert", "", "client certificate")
	fs.StringVar(&c.Key, "key", "", "key of the client certificate")
	fs.StringVar(&c.User, "user", "", "username[:password]; prompts for a missing password")
	fs.StringVar(&c.Password, "password", "", "password; ETCDCTL_PASSWORD is safer than a command line")
	fs.StringVar(&c.AuthJWTToken, "auth-jwt-token", "", "JWT for authentication, instead of user and password")
	fs.DurationVar(&c.DialTimeout, "dial-timeout", 2*time.Second, "timeout for connecting to a member")
	fs.DurationVar(&c.CommandTimeout, "command-timeout", 0, "timeout for the whole transfer (default: none; 5s for short requests)")
	fs.DurationVar(&c.KeepaliveTime, "keepalive-time", 10*time.Second, "interval between keepalive pings")
	fs.DurationVar(&c.KeepaliveTimeout, "keepalive-timeout", 6*time.Second, "timeout for the answer to a keepalive ping")
	fs.BoolVar(&c.InsecureTransport, "insecure-transport", true, "do not require TLS for endpoints without https://")
	fs.BoolVar(&c.InsecureSkipTLSVerify, "insecure-skip-tls-verify", false, "accept any server certificate (for testing only)")
	fs.StringVarP(&c.DiscoverySRV, "discovery-srv", "d", "", "domain whose SRV records list the endpoints")
	fs.StringVar(&c.DiscoverySRVName, "discovery-srv-name", "", "service name in the SRV records")
	fs.BoolVar(&c.InsecureDiscovery, "insecure-discovery", true, "accept http:// endpoints from SRV records, and certificates for other names than the domain")
}

// showConnectionFlagsOnlyWhereUsed hides the connection flags in the help of commands that never connect.
func showConnectionFlagsOnlyWhereUsed(root *cobra.Command) {
	names := pflag.NewFlagSet("", pflag.ContinueOnError)
	new(Connection).AddFlags(names)
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		_, dials := cmd.Annotations[annotationDials]
		names.VisitAll(func(f *pflag.Flag) {
			root.PersistentFlags().Lookup(f.Name).Hidden = !dials
		})
		help(cmd, args)
	})
}

// Config returns the configuration for a client. It may ask for a password, read SRV records, and use
// kubeadm's certificates.
func (c *Connection) Config(ctx context.Context, streams Streams) (etcdclient.Config, error) {
	cfg := etcdclient.Config{
		CAFile: c.CACert, CertFile: c.Cert, KeyFile: c.Key,
		RequireTLS:         !c.InsecureTransport,
		InsecureSkipVerify: c.InsecureSkipTLSVerify,
		DialTimeout:        c.DialTimeout,
		RequestTimeout:     c.CommandTimeout,
		KeepAliveTime:      c.KeepaliveTime,
		KeepAliveTimeout:   c.KeepaliveTimeout,
	}

	var err error
	if cfg.Endpoints, err = c.endpoints(); err != nil {
		return cfg, err
	}
	if c.DiscoverySRV != "" && !c.InsecureDiscovery {
		cfg.ServerName = c.DiscoverySRV
	}

	cfg.Token = c.AuthJWTToken
	if cfg.Token == "" {
		if cfg.Username, cfg.Password, err = c.login(ctx, streams); err != nil {
			return cfg, err
		}
	}

	c.useKubeadm(&cfg, streams)
	return cfg, ctx.Err()
}

func (c *Connection) endpoints() ([]string, error) {
	given := c.Endpoints
	if c.DiscoverySRV != "" {
		found, err := srv.GetClient("etcd-client", c.DiscoverySRV, c.DiscoverySRVName)
		if err != nil {
			return nil, output.WithHint(fmt.Errorf("discover endpoints in %s: %w", c.DiscoverySRV, err),
				"give the members with --endpoints")
		}
		given = slices.DeleteFunc(found.Endpoints, func(e string) bool {
			return !c.InsecureDiscovery && strings.HasPrefix(e, "http://")
		})
	}

	endpoints, err := etcdclient.ParseEndpoints(given)
	if err != nil {
		return nil, exitcode.Usage(err)
	}
	if len(endpoints) == 0 {
		return nil, exitcode.Usage(output.WithHint(errors.New("--endpoints is empty"), "give client URLs, such as https://10.0.0.1:2379"))
	}
	return endpoints, nil
}

// login returns the user and the password. As in etcdctl, --user may contain both, separated by a colon.
func (c *Connection) login(ctx context.Context, streams Streams) (user, password string, err error) {
	user, inUser, both := strings.Cut(c.User, ":")
	switch {
	case c.User == "":
		return "", "", nil
	case c.Password != "": // a colon is then part of the user name
		return c.User, c.Password, nil
	case both:
		return user, inUser, nil
	}
	password, err = askPassword(ctx, streams, user)
	return user, password, err
}

// Limited returns a context with the timeout --command-timeout, if that flag is given.
func (c *Connection) Limited(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.CommandTimeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, c.CommandTimeout)
}

// setFromEnvironment sets global flags that were not given from environment variables, as in etcdctl:
// --dial-timeout from ETCDCTL_DIAL_TIMEOUT. If both are set, etcdctl fails, but here the flag is used.
func setFromEnvironment(cmd *cobra.Command) error {
	global := cmd.Root().PersistentFlags()
	var wrong error
	global.VisitAll(func(f *pflag.Flag) {
		if f.Name == "password" && strings.Contains(global.Lookup("user").Value.String(), ":") {
			return // --user already contains a password
		}
		if wrong == nil {
			wrong = setFromVariable(cmd, global, f.Name)
		}
	})
	return wrong
}

// setFromVariable sets a flag of fs from its environment variable, unless the flag was given.
func setFromVariable(cmd *cobra.Command, fs *pflag.FlagSet, name string) error {
	variable := "ETCDCTL_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	value := os.Getenv(variable)
	if value == "" || fs.Changed(name) {
		return nil
	}
	if err := command.SetFlag(fs, name, value); err != nil {
		return command.UsageError(cmd, fmt.Errorf("environment variable %s: %w", variable, err))
	}
	return nil
}

// kubeadmPKI is the directory with the certificates of the local etcd on a control-plane node.
const kubeadmPKI = nodesetup.DefaultCertificates + "/etcd"

// useKubeadm configures the connection to the local member on a kubeadm control-plane node, if neither
// endpoints nor certificates are given. This breaks no working command, because that member only accepts
// TLS.
func (c *Connection) useKubeadm(cfg *etcdclient.Config, streams Streams) {
	if cfg.CAFile != "" || cfg.CertFile != "" || cfg.KeyFile != "" || !slices.Equal(cfg.Endpoints, []string{defaultEndpoint}) {
		return
	}

	ca := filepath.Join(c.kubeadmPKI, "ca.crt")
	cert := filepath.Join(c.kubeadmPKI, "healthcheck-client.crt")
	key := filepath.Join(c.kubeadmPKI, "healthcheck-client.key")
	for _, file := range []string{ca, cert, key} {
		if _, err := os.Stat(file); err != nil {
			return
		}
	}

	cfg.Endpoints = []string{"https://localhost:2379"} // 127.0.0.1, or ::1 if there is only IPv6
	cfg.CAFile = ca
	cfg.CertFile = cert
	cfg.KeyFile = key
	cfg.Found = true
	fmt.Fprintf(streams.ErrOut, "kubeadm node: using %s with the certificates in %s\n", cfg.Endpoints[0], c.kubeadmPKI)
}
