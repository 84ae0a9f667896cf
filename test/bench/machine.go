package main

import (
	"bufio"
	"fmt"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
)

// describeMachine prints the hardware, the versions and the size of the data, on which the figures depend.
func describeMachine(b *bench, o fixture.Options) {
	var uts unix.Utsname
	if err := unix.Uname(&uts); err != nil {
		b.t.Fatalf("%v", err)
	}
	info, err := os.Stat(b.snapshot)
	if err != nil {
		b.t.Fatalf("%v", err)
	}
	fmt.Printf("- processor: %d x %s\n", runtime.NumCPU(), field("/proc/cpuinfo", "model name"))
	fmt.Printf("- memory: %s\n", field("/proc/meminfo", "MemTotal"))
	fmt.Printf("- kernel: Linux %s, %s\n", unix.ByteSliceToString(uts.Release[:]), runtime.Version())
	fmt.Printf("- database: %d bytes, %d live keys\n- rounds: %d\n", info.Size(), o.Keys, b.rounds)
}

// field returns the first value of "name: value" in a file of /proc.
func field(path, name string) string {
	f, err := os.Open(path)
	if err != nil {
		return "unknown"
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		if k, v, ok := strings.Cut(lines.Text(), ":"); ok && strings.TrimSpace(k) == name {
			return strings.TrimSpace(v)
		}
	}
	return "unknown"
}
