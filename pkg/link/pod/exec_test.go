package pod

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/settest"
)

type connKey struct{}

// The start of a pod is repeated if the link drops during one of its commands.
func TestStartSurvivesDroppedCommand(t *testing.T) {
	t.Parallel()
	var commands atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		settest.ServeExec(w, r, func(io.Reader, io.Writer, io.Writer) int {
			if commands.Add(1) == 1 {
				_ = r.Context().Value(connKey{}).(*net.TCPConn).CloseWrite() // the count of commands shows a failure
			}
			return 0
		})
	}))
	server.Config.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, conn)
	}
	server.Start()
	t.Cleanup(server.Close)

	config := &rest.Config{Host: server.URL}
	kube, err := kubernetes.NewForConfig(config)
	kit.Must(t, err)
	c := &Cluster{kube: kube, config: config}

	err = RepeatStart(t.Context(), "cp1", func() error {
		code, err := c.container("helper").Run(t.Context(), transport.Command{Args: []string{"true"}, Stdout: io.Discard})
		return c.notRun(t.Context(), "true", code, err)
	})
	if err != nil || commands.Load() != 2 {
		t.Errorf("%d commands: %v", commands.Load(), err)
	}
}
