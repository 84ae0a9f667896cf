package etcdtest

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// Proxy starts etcd's own proxy for all members, with additional flags, and returns its URL.
func (c *Cluster) Proxy(t T, flags ...string) (url string) {
	t.Helper()
	address := fmt.Sprintf("127.0.0.1:%d", Port(t))
	args := append([]string{"grpc-proxy", "start", "--endpoints", strings.Join(c.Endpoints(), ","), "--listen-addr", address, "--advertise-client-url", address}, flags...)
	p := start(t, exec.Command(Binary(t, c.cfg.Version, "etcd"), args...))
	t.Cleanup(func() {
		_ = p.cmd.Process.Signal(syscall.SIGKILL) // fails if it has exited
		<-p.done
	})
	url = "http://" + address
	ctx, cancel := context.WithTimeout(t.Context(), readyTimeout)
	defer cancel()
	client := c.dialAs(t, []string{url}, "", "")
	for {
		_, err := client.Get(ctx, "any")
		if err == nil {
			return url
		}
		select {
		case <-p.done:
			t.Fatalf("the proxy exited: %v", p.err)
		case <-ctx.Done():
			t.Fatalf("the proxy does not serve: %v", err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}
