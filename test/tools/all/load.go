package main

import (
	"context"
	"time"

	"github.com/prometheus/procfs"
)

// The machine has room for another part if it leaves this much unused.
const (
	loadPeriod  = 30 * time.Second // longer than most pauses of a busy test
	spareCores  = 0.2              // on average during loadPeriod
	spareMemory = 5 << 20          // KiB; the largest cluster has six nodes
)

// machineHasRoom watches the machine for loadPeriod, and reports whether it can run another part. It returns false if it
// cannot read the load.
func machineHasRoom(ctx context.Context) bool {
	before, errBefore := readSpare()
	select {
	case <-ctx.Done():
		return false
	case <-time.After(loadPeriod):
	}
	after, err := readSpare()
	if errBefore != nil || err != nil {
		return false
	}
	return after.seconds-before.seconds >= spareCores*loadPeriod.Seconds() && after.memory >= spareMemory
}

// spare contains the unused resources of the machine.
type spare struct {
	seconds float64 // since the boot, in which a processor was idle
	memory  uint64  // KiB
}

func readSpare() (spare, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return spare{}, err
	}
	stat, err := proc.Stat()
	if err != nil {
		return spare{}, err
	}
	memory, err := proc.Meminfo()
	if err != nil || memory.MemAvailable == nil {
		return spare{}, err
	}
	return spare{stat.CPUTotal.Idle + stat.CPUTotal.Iowait, *memory.MemAvailable}, nil
}
