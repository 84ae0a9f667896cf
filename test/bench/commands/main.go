//go:build linux

// Command commands measures the processor time of the commands of both programs, and of the requests to a node, with a
// small and a ten times larger input. It needs root. Its arguments are directories with the programs, by default bin.
// If there are several, their programs run alternately.
package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func main() {
	kit.OwnNetwork()
	rounds := flag.Int("rounds", 3, "how often each command runs")
	only := flag.String("rows", "", "run only the rows that match this regular expression")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	note := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	err := etcdtest.Run(ctx, note, func(t etcdtest.T) {
		selected, err := regexp.Compile(*only)
		must(t, err)
		b := bench{t: t, rounds: *rounds, selected: selected, builds: flag.Args()}
		if len(b.builds) == 0 {
			b.builds = []string{"bin"}
		}
		b.run()
	})
	if err != nil {
		note("error: %v", err)
		os.Exit(1)
	}
}

// bench is a run of the benchmark.
type bench struct {
	t        etcdtest.T
	rounds   int
	selected *regexp.Regexp // matches the rows to run
	builds   []string       // directories with the programs
}

// run prints a table for running members, and one for killed members.
func (b bench) run() {
	interfaces, err := net.Interfaces()
	must(b.t, err)
	if slices.ContainsFunc(interfaces, isConnected) {
		b.t.Fatalf("the commands try the default ports of a node, so they need a network namespace")
	}

	nodes := []*node{newNode(b.t, 1, b.builds), newNode(b.t, 10, b.builds)}
	b.table("etcd is running", slices.Concat(startRows, fileRows, nodeRows, requestRows), nodes)
	for _, n := range nodes {
		n.member.Kill(b.t)
	}
	b.table("etcd was killed", outageRows, nodes)
}

// isConnected reports whether a network interface can lead to other machines.
func isConnected(i net.Interface) bool {
	return i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0
}

func (b bench) table(title string, rows []string, nodes []*node) {
	fmt.Printf("\n| %s: processor ms, small → large | %s |\n", title, strings.Join(b.builds, " | "))
	fmt.Printf("|---|%s\n", strings.Repeat("---|", len(b.builds)))
	for _, row := range rows {
		if !b.selected.MatchString(row) {
			continue
		}

		small := b.measure(nodes[0], row)
		large := b.measure(nodes[1], row)
		fmt.Printf("| `%s` |", row)
		for build := range b.builds {
			fmt.Printf(" %s → %s |", small[build], large[build])
		}
		fmt.Println()
	}
}

// measure returns the median sample of a row for each build.
func (b bench) measure(n *node, row string) (medians []sample) {
	samples := make([][]sample, len(b.builds))
	for range b.rounds {
		for build := range b.builds {
			samples[build] = append(samples[build], n.run(build, row))
		}
	}

	for _, all := range samples {
		slices.SortFunc(all, func(a, b sample) int { return int(a.cpu - b.cpu) })
		medians = append(medians, all[len(all)/2])
	}
	return medians
}

// sample is the result of one command.
type sample struct {
	cpu  time.Duration // user and system time
	code int           // exit code
}

func (s sample) String() string {
	if s.code != 0 {
		return fmt.Sprintf("%d (exit code %d)", s.cpu.Milliseconds(), s.code)
	}
	return fmt.Sprint(s.cpu.Milliseconds())
}

func must(t etcdtest.T, err error) {
	if err != nil {
		t.Fatalf("%v", err)
	}
}
