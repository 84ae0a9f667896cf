package snapshot_test

import (
	"os"
	"runtime"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/linux"
)

// asNobody runs fn as a user without the privileges of root, so that file modes have an effect.
func asNobody(t *testing.T, fn func()) {
	t.Helper()
	if os.Geteuid() != 0 {
		fn()
		return
	}
	const nobody = 65534
	done := make(chan struct{})
	go func() { // do not unlock the thread: it has another user now, and ends with this goroutine
		defer close(done)
		runtime.LockOSThread()
		if err := linux.SetFileUser(nobody); err != nil {
			t.Error(err)
			return
		}
		fn()
	}()
	<-done
}
