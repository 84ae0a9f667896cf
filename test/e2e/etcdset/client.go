package etcdset

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// connect creates the client with the credentials in the Secrets, and waits until authentication is enabled in the layouts that
// have it.
func (s *Set) connect(t etcdtest.T) {
	t.Helper()
	const pause = 100 * time.Millisecond // between connection attempts; it limits the precision of a measured downtime
	s.config = clientv3.Config{Logger: zap.NewNop(), DialTimeout: 5 * time.Second, DialOptions: []grpc.DialOption{
		grpc.WithContextDialer(s.dialPod),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: pause, MaxDelay: pause}, MinConnectTimeout: 5 * time.Second}),
	}}
	switch s.Layout {
	case TLS:
		s.config.TLS = s.rootCertificate(t)
	case Scripts:
		s.config.Username, s.config.Password = "root", string(s.secret(t, Name)["etcd-root-password"])
	}
	eventually(t, func(context.Context) (err error) {
		s.client, err = s.newClient(0, 1, 2)
		return err
	})
	t.Cleanup(func() { s.client.Close() })
	if s.Layout == TLS {
		eventually(t, s.enableAuthentication)
	}
	eventually(t, s.checkAuthentication)
}

// newClient returns a client of the members with these ordinals.
func (s *Set) newClient(ordinals ...int) (*clientv3.Client, error) {
	config := s.config
	for _, ordinal := range ordinals {
		config.Endpoints = append(config.Endpoints, s.Host(ordinal)+":2379")
	}
	return clientv3.New(config)
}

// Host returns the full name in DNS of the pod with an ordinal.
func (s *Set) Host(ordinal int) string {
	return Pod(ordinal) + "." + Name + "-members." + s.Namespace + ".svc.cluster.local"
}

// dialPod connects to HOST:PORT, at the address that the host's pod has now.
func (s *Set) dialPod(ctx context.Context, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	name, _, _ := strings.Cut(host, ".")
	pod, err := s.Kube.CoreV1().Pods(s.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	if pod.Status.PodIP == "" {
		return nil, fmt.Errorf("%s has no address", name)
	}
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond) // the address of a deleted pod does not answer
	defer cancel()
	return s.dial(ctx, net.JoinHostPort(pod.Status.PodIP, port))
}

func (s *Set) secret(t etcdtest.T, name string) map[string][]byte {
	t.Helper()
	secret, err := s.Kube.CoreV1().Secrets(s.Namespace).Get(t.Context(), name, metav1.GetOptions{})
	must(t, err)
	return secret.Data
}

func (s *Set) rootCertificate(t etcdtest.T) *tls.Config {
	t.Helper()
	root := s.secret(t, Name+"-root-client-certs")
	pair, err := tls.X509KeyPair(root["tls.crt"], root["tls.key"])
	must(t, err)
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(s.secret(t, Name+"-certs")["ca.crt"])
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: authorities}
}

// enableAuthentication creates the user root without a password, like a job after the installation.
func (s *Set) enableAuthentication(ctx context.Context) error {
	_, err := s.client.UserAddWithOptions(ctx, "root", "", &clientv3.UserAddOptions{NoPassword: true})
	if err != nil && !errors.Is(err, rpctypes.ErrUserAlreadyExist) {
		return err
	}
	if _, err := s.client.UserGrantRole(ctx, "root", "root"); err != nil {
		return err
	}
	_, err = s.client.AuthEnable(ctx)
	return err
}

// checkAuthentication checks that authentication is enabled exactly if the layout has it.
func (s *Set) checkAuthentication(ctx context.Context) error {
	status, err := s.client.AuthStatus(ctx)
	if err == nil && status.Enabled != (s.Layout == TLS || s.Layout == Scripts) {
		err = fmt.Errorf("%s has authentication: %t", s.Target(), status.Enabled)
	}
	return err
}

// Client returns root's client of all members. It survives restarts of the pods.
func (s *Set) Client() *clientv3.Client { return s.client }
