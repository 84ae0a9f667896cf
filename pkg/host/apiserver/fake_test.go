package apiserver_test

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/test/support/certtest"
)

// patient returns time limits that are never reached, not even on a busy machine.
func patient() apiserver.Options {
	return apiserver.Options{DialTimeout: time.Minute, RequestTimeout: time.Minute, WatchTimeout: time.Minute}
}

// quick returns short time limits, for tests in which something hangs.
func quick() apiserver.Options {
	return apiserver.Options{DialTimeout: 2 * time.Second, RequestTimeout: 3 * time.Second, WatchTimeout: 2 * time.Second}
}

// authority is the CA of a cluster.
type authority struct{ *certtest.Authority }

func newAuthority(t *testing.T) authority {
	t.Helper()
	return authority{certtest.New(t, time.Now().AddDate(0, 0, -2), time.Now().Add(time.Hour))}
}

// issue returns a valid certificate and its key.
func (a authority) issue(t *testing.T, hosts ...string) (cert, key []byte) {
	t.Helper()
	return a.Issue(t, time.Now().Add(-time.Hour), time.Now().Add(time.Hour), hosts...)
}

// serve runs a server with a certificate, at its own address.
func serve(t *testing.T, cert, key []byte, h http.Handler) *httptest.Server {
	t.Helper()
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(h)
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	s.StartTLS()
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	return s
}

// start runs a server with a valid certificate for 127.0.0.1.
func (a authority) start(t *testing.T, h http.Handler) *httptest.Server {
	t.Helper()
	cert, key := a.issue(t, "127.0.0.1")
	return serve(t, cert, key, h)
}

// kubeconfig writes a kubeconfig with a valid client certificate.
func (a authority) kubeconfig(t *testing.T, server string) string {
	t.Helper()
	user := clientcmdapi.NewAuthInfo()
	user.ClientCertificateData, user.ClientKeyData = a.issue(t)
	return writeKubeconfig(t, clientcmdapi.Cluster{Server: server, CertificateAuthorityData: a.PEM}, user)
}

func writeKubeconfig(t *testing.T, cluster clientcmdapi.Cluster, user *clientcmdapi.AuthInfo) string {
	t.Helper()
	cfg := clientcmdapi.NewConfig()
	cfg.Clusters["c"] = &cluster
	cfg.AuthInfos["u"] = user
	cfg.Contexts["x"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "u"}
	cfg.CurrentContext = "x"
	file := filepath.Join(t.TempDir(), "admin.conf")
	if err := clientcmd.WriteToFile(*cfg, file); err != nil {
		t.Fatal(err)
	}
	return file
}

// dial returns a client for a new server that runs h.
func dial(t *testing.T, h http.Handler) *apiserver.Client {
	t.Helper()
	a := newAuthority(t)
	return dialTo(t, a.kubeconfig(t, a.start(t, h).URL), patient())
}

func dialTo(t *testing.T, kubeconfig string, o apiserver.Options) *apiserver.Client {
	t.Helper()
	c, err := apiserver.Dial(kubeconfig, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// answer sends an object.
func answer(w http.ResponseWriter, code int, object any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(object)
}

// refuse sends an error, as an API server does.
func refuse(w http.ResponseWriter, code int, reason metav1.StatusReason) {
	answer(w, code, status(code, reason))
}

func status(code int, reason metav1.StatusReason) metav1.Status {
	return metav1.Status{
		TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"},
		Status:   metav1.StatusFailure, Code: int32(code), Reason: reason, Message: "the message of " + string(reason),
	}
}

// silent accepts connections and never answers, like a process that hangs.
func silent(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// blackHole returns an address that never answers. The kernel drops new connections when the queue of a
// listener is full.
func blackHole(t *testing.T) string {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
	if err := errors.Join(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), syscall.Listen(fd, 1)); err != nil {
		t.Fatal(err)
	}
	name, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(name.(*syscall.SockaddrInet4).Port))
	for range 100 {
		conn, err := net.DialTimeout("tcp", address, 2*time.Second) // longer than a busy machine needs
		if err != nil {
			return address
		}
		t.Cleanup(func() { conn.Close() })
	}
	t.Fatal("the queue does not fill up")
	return ""
}

// closedAddress is an address where nothing listens. A port that has just been free would not be safe, because
// another process may use it by now.
const closedAddress = "127.0.0.1:1"

// check checks that err is want, that it contains text, and that it has a hint.
func check(t *testing.T, err, want error, text string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v about %q", err, want, text)
		return
	}
	if hint.Of(err) == "" {
		t.Errorf("%v: without a hint", err)
	}
}

func write(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
