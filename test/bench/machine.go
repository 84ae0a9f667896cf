package main

import (
	"bufio"
	"fmt"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// describeMachine prints the hardware and the versions, on which the figures depend.
func describeMachine(b *bench) {
	var uts unix.Utsname
	if err := unix.Uname(&uts); err != nil {
		b.t.Fatalf("%v", err)
	}
	fmt.Printf("- processor: %d x %s\n", runtime.NumCPU(), field("/proc/cpuinfo", "model name"))
	fmt.Printf("- memory: %s\n", field("/proc/meminfo", "MemTotal"))
	fmt.Printf("- kernel: Linux %s, %s\n", unix.ByteSliceToString(uts.Release[:]), runtime.Version())
	fmt.Printf("- rounds: %d\n", b.rounds)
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
