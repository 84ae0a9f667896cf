// Command age measures how the cost of the programs depends on the age of an archive. It runs them with an archive of
// one day and with an old one, and prints their cost: see test/bench/README.md. It needs Linux, and the programs of make build.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/age/internal/virtual"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

func main() {
	b := &bench{rows: regexp.MustCompile("")}
	flag.StringVar(&b.bin, "bin", "bin", "directory with the two programs")
	stores := flag.String("stores", "s3,azure,directory", "kinds of stores")
	flag.TextVar(b.rows, "rows", b.rows, "regular expression for the names of the rows")
	flag.IntVar(&b.days, "days", 400, "age of the old archive, at least 3")
	flag.IntVar(&b.fewDays, "few-days", 3, "age of the archive for the commands that handle every object, at least 2")
	flag.IntVar(&b.segments, "segments", virtual.RealSegments, "number of segments in a day")
	flag.DurationVar(&b.delay, "delay", 20*time.Millisecond, "time after which S3 and Azure answer")
	flag.DurationVar(&b.limit, "limit", 5*time.Minute, "time after which a program is killed")
	flag.StringVar(&b.logs, "logs", "", "existing directory for the requests and the output of each run")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	note := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	err := etcdtest.Run(ctx, note, func(t etcdtest.T) {
		b.t = t
		b.run(strings.Split(*stores, ","))
	})
	stop()
	if err != nil {
		note("%v", err)
		os.Exit(1)
	}
}
