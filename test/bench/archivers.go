package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// archiversGroup measures the load on etcd if each of three nodes keeps its own archive. The processor time is the sum for the three
// members, without the archivers.
func archiversGroup() group {
	const none, one, three = "no archiver", "one archiver", "three archivers"
	var cluster *etcdtest.Cluster
	with := func(archivers int) func(*bench) sample {
		return func(b *bench) sample { return b.writeToThree(cluster, archivers) }
	}

	return group{
		name:     "archivers",
		ownData:  true,
		readOnly: true, // their archives are too small to matter
		setUp: func(b *bench) {
			cluster = etcdtest.New(b.t, etcdtest.Config{Version: etcdtest.V37, Size: 3})
			cluster.Start(b.t)
			b.writers = cluster.Members[0]
		},
		contestants: []contestant{{name: none, run: with(0)}, {name: one, run: with(1)}, {name: three, run: with(3)}},
		claims: []claim{
			{"etcd's processor time, with three archivers against none", three, none, 1, 1.5, processor},
			{"the same against one archiver", three, one, 1, 1.3, processor},
			{"the slowest write of a hundred, with three archivers against none", three, none, 1, 1.5, slowest},
		},
	}
}

// writeToThree writes 200 values a second, while the first members have an archiver each.
func (b *bench) writeToThree(cluster *etcdtest.Cluster, archivers int) sample {
	var stops []func() int64
	for i, endpoint := range cluster.Endpoints()[:archivers] {
		stops = append(stops, b.startArchiver(fmt.Sprint("archive", i), endpoint))
	}

	before := b.processorOf(cluster)
	s := b.write(2_000, writers*time.Second/200)
	s.cpu = b.processorOf(cluster) - before
	for _, stop := range stops {
		s.rss = max(s.rss, stop())
	}
	return s
}

// processorOf returns the processor time that all members have used.
func (b *bench) processorOf(cluster *etcdtest.Cluster) (used time.Duration) {
	const tick = 10 * time.Millisecond // the unit of /proc
	for _, m := range cluster.Members {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.PID()))
		if err != nil {
			b.t.Fatalf("%v", err)
		}
		for _, field := range strings.Fields(string(stat))[13:15] { // utime and stime
			ticks, err := strconv.Atoi(field)
			if err != nil {
				b.t.Fatalf("%v", err)
			}
			used += time.Duration(ticks) * tick
		}
	}
	return used
}
