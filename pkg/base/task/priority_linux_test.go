package task

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// nicenesses returns the niceness values of all threads.
func nicenesses(t *testing.T) map[int]bool {
	t.Helper()
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	all := map[int]bool{}
	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		if err != nil {
			t.Fatal(err)
		}
		if p, err := unix.Getpriority(unix.PRIO_PROCESS, id); err == nil { // otherwise the thread has ended
			all[20-p] = true
		}
	}
	return all
}

func TestLowerPriority(t *testing.T) {
	before := nicenesses(t)
	end := LowerPriority()
	during := nicenesses(t)
	end()
	after := nicenesses(t)
	want := map[int]bool{niceness: true}
	if !mayRaisePriority() { // without that permission, LowerPriority does nothing
		want = before
	}
	if !equal(during, want) || !equal(after, before) {
		t.Errorf("before %v, during %v, after %v", before, during, after)
	}
}

func TestLowerPriorityUnlessUrgent(t *testing.T) {
	before := nicenesses(t)
	for _, down := range []bool{false, true} {
		end := LowerPriorityUnless(down)
		during := nicenesses(t)
		end()
		want := before
		if !down && mayRaisePriority() {
			want = map[int]bool{niceness: true}
		}
		if !equal(during, want) {
			t.Errorf("cluster down: %v; niceness %v, want %v", down, during, want)
		}
	}
}

func equal(a, b map[int]bool) bool {
	for k := range a {
		if !b[k] {
			return false
		}
	}
	return len(a) == len(b)
}

// TestReadAhead checks that ReadAhead brings a file into the page cache. It also checks that DropFromPageCache has
// removed the file from it before, except on a tmpfs, whose files are always in memory.
func TestReadAhead(t *testing.T) {
	t.Parallel()
	f, err := os.Create(filepath.Join(t.TempDir(), "db"))
	if err == nil {
		defer f.Close()
		_, err = f.Write(make([]byte, 64<<20))
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		t.Fatal(err)
	}
	DropFromPageCache(f)
	before := inMemory(t, f)
	// The kernel may reclaim a page at any time, so each round repeats the request. A part of the file
	// that ReadAhead leaves out is missing in every round.
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		ReadAhead(t.Context(), f)
		now := inMemory(t, f)
		if now == 1 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("%g of the file was in memory before, now %g", before, now)
		}
	}
	var where unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &where); err != nil {
		t.Fatal(err)
	}
	if before > 0.5 && where.Type != unix.TMPFS_MAGIC {
		t.Errorf("%.2f of the file was in memory after Forget", before)
	}
}

// TestNoReadAheadOfLargeFile uses a sparse file that is just above a quarter of the memory.
func TestNoReadAheadOfLargeFile(t *testing.T) {
	t.Parallel()
	var machine unix.Sysinfo_t
	f, err := os.Create(filepath.Join(t.TempDir(), "db"))
	if err == nil {
		defer f.Close()
		err = unix.Sysinfo(&machine)
	}
	if err == nil {
		err = f.Truncate(int64(machine.Totalram)*int64(machine.Unit)/4 + 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	if ReadAhead(t.Context(), f); inMemory(t, f) > 0 {
		t.Error("the file was read")
	}
}

// inMemory returns which fraction of a file is in the page cache (mincore(2)).
func inMemory(t *testing.T, f *os.File) float64 {
	t.Helper()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	mapped, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := unix.Munmap(mapped); err != nil {
			t.Error(err)
		}
	}()
	pages := make([]byte, (len(mapped)+os.Getpagesize()-1)/os.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(len(mapped)), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	in := 0
	for _, p := range pages {
		in += int(p & 1)
	}
	return float64(in) / float64(len(pages))
}
