package pod

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// network is down until a time. With cut, it breaks in the middle of each answer.
type network struct {
	until time.Time
	cut   bool
}

func (n *network) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		if sent, _ := io.Copy(io.Discard, r.Body); sent != r.ContentLength {
			return nil, io.ErrShortWrite
		}
	}
	var body io.Reader = strings.NewReader("{}")
	if down := time.Now().Before(n.until); down && n.cut {
		body = iotest.ErrReader(errors.New("http2: client connection lost"))
	} else if down {
		return nil, &net.OpError{Op: "dial", Err: syscall.ENETUNREACH}
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(body)}, nil
}

func TestApilinkOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(network)
		client, err := corev1.NewForConfig(new(APILink).Bridged(&rest.Config{Host: "127.0.0.1:1", Transport: n, QPS: -1}))
		kit.Must(t, err)
		ctx, pods := t.Context(), client.Pods("shop")
		get := func() error {
			_, err := pods.Get(ctx, "web", metav1.GetOptions{})
			return err
		}
		patch := func(kind types.PatchType) func() error {
			return func() error {
				_, err := pods.Patch(ctx, "web", kind, []byte("{}"), metav1.PatchOptions{})
				return err
			}
		}
		const short = 3 * time.Second
		for _, step := range []struct {
			name          string
			request       func() error
			outage, takes time.Duration
			cut           bool
		}{
			{"a server that has never answered", get, short, 0, false},
			{"a good link", get, 0, 0, false},
			{"get", get, short, short, false},
			{"half of an answer", get, short, short, true},
			{"a patch that must not arrive twice", patch(types.JSONPatchType), short, 0, true},
			{"apply", patch(types.ApplyPatchType), short, short, false},
			{"delete", func() error { return pods.Delete(ctx, "web", metav1.DeleteOptions{}) }, short, short, false},
			{"a long outage", get, time.Hour, limit, false},
			{"the same outage", get, time.Hour, 0, false},
		} {
			began := time.Now()
			n.until, n.cut = began.Add(step.outage), step.cut
			err := step.request()
			if works := step.takes == step.outage; time.Since(began) != step.takes || works != (err == nil) || works == IsDrop(err) {
				t.Errorf("%s: %v after %s", step.name, err, time.Since(began))
			}
		}
	})
}
