package pod

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// A dynamically linked program is refused before a pod is created. The image of
// kube-proxy has no libraries, and the error there would only be "no such file".
func TestDynamicallyLinked(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	dynamic, err := exec.LookPath("ls")
	if err != nil {
		t.Fatal(err)
	}
	err = fits(transport.Program{File: dynamic}, Target{Name: "cp1"})
	if !errors.Is(err, transport.ErrProgram) || !strings.Contains(err.Error(), "dynamically linked") {
		t.Errorf("%v", err)
	}
}

// A program that arrived damaged is copied again. A program that cannot be used is not.
func TestDamaged(t *testing.T) {
	t.Parallel()
	for out, tc := range map[string]struct {
		code int
		want bool
	}{
		`{"message_type":"exit_error","message":"reworded","reason":"transfer-damaged"}`:   {1, true},
		`{"message_type":"exit_error","message":"the file did not arrive as it was sent"}`: {1, true},
		"":                                     {139, true}, // it crashed
		"fatal error: runtime: no module data": {2, true},
		`{"message_type":"exit_error","message":"the directory belongs to another user","reason":"other"}`: {1, false},
		"sh: /tmp/kubectl-etcd_restore: Permission denied":                                                 {126, false},
	} {
		if got := failureIn(out).damaged(tc.code); got != tc.want {
			t.Errorf("%d, %q: %t", tc.code, out, got)
		}
	}
}
