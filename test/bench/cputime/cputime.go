// Package cputime sums the processor time of all processes of the plugin on this machine: on a lab's workstation, and on
// its nodes, where jobs run detached. It uses Linux's process accounting, see acct(5), and so needs root.
package cputime

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Meter reads the records that the kernel writes for each process that ends.
type Meter struct {
	t       etcdtest.T
	records *os.File
}

// Start turns the accounting on until t ends. A machine has only one, so no other program must be using it.
func Start(t etcdtest.T) *Meter {
	records, err := os.Create(filepath.Join(t.TempDir(), "accounting"))
	if err != nil {
		t.Fatalf("%v", err)
	}
	path, err := unix.BytePtrFromString(records.Name())
	if err == nil {
		err = acct(path)
	}
	if err != nil {
		t.Fatalf("turn on process accounting: %v", err)
	}

	t.Cleanup(func() {
		_ = acct(nil)
		records.Close()
	})
	return &Meter{t, records}
}

// acct writes the records to a file. nil turns them off, which unix.Acct cannot do.
func acct(path *byte) error {
	if _, _, errno := unix.Syscall(unix.SYS_ACCT, uintptr(unsafe.Pointer(path)), 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// record is struct acct_v3.
type record struct {
	_            [32]byte
	User, System compressed
	_            [12]byte
	Command      [16]byte
}

// compressed is a comp_t: a number of ticks, with 13 bits of mantissa and an exponent to the base 8.
type compressed uint16

const tick = 10 * time.Millisecond

func (c compressed) duration() time.Duration {
	return time.Duration(c&0x1fff) << (3 * (c >> 13)) * tick
}

// Take returns the user and system time of the plugin's processes that have ended since the last call. The kernel rounds both
// down to a tick for each process.
func (m *Meter) Take() (sum time.Duration) {
	for {
		var r record
		err := binary.Read(m.records, binary.NativeEndian, &r)
		if err == io.EOF {
			return sum
		}
		if err != nil {
			m.t.Fatalf("%v", err)
		}

		if bytes.HasPrefix(r.Command[:], []byte("kubectl-etcd_")) {
			sum += r.User.duration() + r.System.duration()
		}
	}
}
