package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// bench is a run of the benchmark.
type bench struct {
	t        etcdtest.T
	dir      string
	rounds   int
	note     func(string, ...any)
	diffKeys int // live keys in the larger databases for diff
	snapshot string
	sources  []string // snapshots and archives that are read

	ours, etcdutl, etcdctl string
	plugin                 string           // path of the kubectl plugin
	server                 string           // client URL of the server for save
	endpoint               string           // client URL of the server for writes
	writers                *etcdtest.Member // the server for writes
	xfs                    string           // mount point of a file system in which files can share blocks
}

// generate creates a snapshot in another process, because memory that this process has mapped would be counted for its
// later children.
func (b *bench) generate(name string, o fixture.Options) (path string) {
	b.note("creating %s", name)
	path = filepath.Join(b.dir, name)
	b.exec("go", "run", "./test/bench/gen", "-keys", fmt.Sprint(o.Keys), "-bytes", fmt.Sprint(o.Bytes), "-later", fmt.Sprint(o.Later), path)
	fmt.Printf("\n%s has %d bytes and %d live keys.\n", name, b.sizeOf(path), o.Keys)
	b.sources = append(b.sources, path)
	return path
}

func (b *bench) sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		b.t.Fatalf("%v", err)
	}
	return info.Size()
}

// sample is a measurement of a contestant.
type sample struct {
	took time.Duration
	cpu  time.Duration // processor time
	rss  int64         // largest resident set in bytes
	heap int64         // largest Go heap in bytes; 0 if it was not measured
	slow time.Duration // 99th percentile of the writes
}

// contestant is one of the programs, or one way to use a program, that a group compares.
type contestant struct {
	name    string
	prepare func(b *bench)        // runs before the measurement; may be nil
	run     func(b *bench) sample // measured
}

// claim is a promised limit for the ratio of a contestant's median value to another's.
type claim struct {
	text  string
	of    string  // name of the contestant
	than  string  // name of the contestant with which it is compared, or slowestOther; "": only with times
	times float64 // factor for the value of than
	limit float64
	value func(sample) float64
}

// slowestOther as claim.than selects the other contestant with the highest median.
const slowestOther = "*"

// baseline returns the value with which the claim compares its contestant.
func (cl claim) baseline(samples map[string][]sample) (value float64) {
	if cl.than == "" {
		return 1
	}
	if cl.than != slowestOther {
		return median(samples[cl.than], cl.value)
	}
	for name, all := range samples {
		if name != cl.of {
			value = max(value, median(all, cl.value))
		}
	}
	return value
}

// group contains contestants that run alternately.
type group struct {
	name        string
	setUp       func(b *bench) // runs once before all contestants; may be nil
	contestants []contestant
	claims      []claim

	ownData  bool  // the group does not need the shared snapshot
	readOnly bool  // the contestants write no files
	copies   int64 // the most copies of the snapshot that a contestant writes; 0: three
}

func seconds(s sample) float64   { return s.took.Seconds() }
func processor(s sample) float64 { return s.cpu.Seconds() }
func resident(s sample) float64  { return float64(s.rss) }
func slowest(s sample) float64   { return s.slow.Seconds() }

func newBench(t etcdtest.T, dir string, rounds int, note func(string, ...any)) *bench {
	work, err := os.MkdirTemp(dir, "etcd-restore-bench-")
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(work); err != nil {
			note("%v", err)
		}
	})
	bin, err := filepath.Abs("bin")
	if err != nil {
		t.Fatalf("%v", err)
	}
	return &bench{
		t: t, dir: work, rounds: rounds, note: note,
		ours: filepath.Join(bin, "etcdctl-snapshot-x"), plugin: filepath.Join(bin, "kubectl-etcd_restore"),
		etcdutl: etcdtest.Binary(t, etcdtest.V37, "etcdutl"),
		etcdctl: etcdtest.Binary(t, etcdtest.V37, "etcdctl"),
	}
}

// compare runs a group and prints its results. Each round starts with another contestant, so that no contestant always
// gets the memory that the same other one has just freed.
func (b *bench) compare(g group) {
	if g.setUp != nil {
		g.setUp(b)
	}
	b.cacheSources()
	samples := map[string][]sample{}
	for round := range b.rounds {
		for i := range g.contestants {
			c := g.contestants[(i+round)%len(g.contestants)]
			b.clear()
			if c.prepare != nil {
				c.prepare(b)
			}
			if !g.readOnly {
				b.settle()
				b.claimMemory(cmp.Or(g.copies, 3) * b.sizeOf(b.snapshot))
			}
			s := c.run(b)
			b.note("%s, round %d: %-40s %7.2fs  resident %4d MiB", g.name, round+1, c.name, s.took.Seconds(), s.rss>>20)
			samples[c.name] = append(samples[c.name], s)
		}
	}
	b.clear()
	fmt.Printf("\n### %s\n\n| | seconds (median) | all rounds | processor seconds | resident MiB |\n|---|---|---|---|---|\n", g.name)
	for _, c := range g.contestants {
		all := samples[c.name]
		fmt.Printf("| %s | %.2f | %s | %.2f | %.0f |\n", c.name, median(all, seconds), each(all), median(all, processor), median(all, resident)/(1<<20))
	}
	fmt.Printf("\n| claim | reached | to reach | |\n|---|---|---|---|\n")
	for _, cl := range g.claims {
		got := median(samples[cl.of], cl.value) / cl.times / cl.baseline(samples)
		verdict := "yes"
		if got > cl.limit {
			verdict = "no"
		}
		fmt.Printf("| %s | %.2f | %.2f | %s |\n", cl.text, got, cl.limit, verdict)
	}
	if heap := slices.MaxFunc(slices.Concat(values(samples)...), func(a, b sample) int { return int(a.heap - b.heap) }).heap; heap > 0 {
		fmt.Printf("\nLargest Go heap of ours: %d MiB.\n", heap>>20)
	}
}

func values(m map[string][]sample) (all [][]sample) {
	for _, v := range m {
		all = append(all, v)
	}
	return all
}

func median(all []sample, value func(sample) float64) float64 {
	var v []float64
	for _, s := range all {
		v = append(v, value(s))
	}
	slices.Sort(v)
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

func each(all []sample) string {
	var v []string
	for _, s := range all {
		v = append(v, fmt.Sprintf("%.2f", s.took.Seconds()))
	}
	return strings.Join(v, " ")
}

// out returns a path in the output directory, which is emptied before each contestant.
func (b *bench) out(name string) string { return filepath.Join(b.dir, "out", name) }

func (b *bench) clear() {
	if err := os.RemoveAll(b.out("")); err != nil {
		b.t.Fatalf("%v", err)
	}
	if err := os.MkdirAll(b.out(""), 0o700); err != nil {
		b.t.Fatalf("%v", err)
	}
	syscall.Sync()
}

// claimMemory uses size bytes of memory for a moment, because the host of a virtual machine may have reclaimed free memory.
// Otherwise the first contestant that needs it would wait.
func (b *bench) claimMemory(size int64) {
	b.exec("sh", "-c", fmt.Sprintf("head -c %d /dev/zero >/dev/shm/etcd-restore-bench; rm /dev/shm/etcd-restore-bench", size))
}

// cacheSources reads the sources into the page cache, so that all contestants start with the same conditions.
func (b *bench) cacheSources() {
	b.exec("find", append(b.sources, "-type", "f", "-exec", "cat", "{}", "+")...)
}

// exec runs a command and measures it.
func (b *bench) exec(name string, args ...string) sample {
	cmd := exec.CommandContext(b.t.Context(), name, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if name == b.ours || name == b.plugin {
		cmd.Env = append(os.Environ(), "GODEBUG=gctrace=1")
	}
	start := time.Now()
	err := cmd.Run()
	took := time.Since(start)
	if err != nil {
		b.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, stderr.String())
	}
	usage := cmd.ProcessState.SysUsage().(*syscall.Rusage)
	cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return sample{took: took, cpu: cpu, rss: usage.Maxrss << 10, heap: largestHeap(stderr.String())}
}

// then returns the measurement of two consecutive steps.
func (s sample) then(next sample) sample {
	return sample{took: s.took + next.took, cpu: s.cpu + next.cpu, rss: max(s.rss, next.rss), heap: max(s.heap, next.heap)}
}

// gcHeap matches the heap sizes in the trace of the Go runtime: before, at the end of and after a collection.
var gcHeap = regexp.MustCompile(`(\d+)->(\d+)->\d+ MB`)

func largestHeap(trace string) (n int64) {
	for _, m := range gcHeap.FindAllStringSubmatch(trace, -1) {
		for _, v := range m[1:3] {
			mb, _ := strconv.ParseInt(v, 10, 64)
			n = max(n, mb<<20)
		}
	}
	return n
}
