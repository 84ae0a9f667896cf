// Command size runs the commands of the plugin in a large cluster, and prints their cost as a table. It has the same
// requirements as test/lab. With 5,000 workers, it needs 16 GiB of memory and 15 GB of disk space.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/bench/cputime"
	"github.com/etcd-restore/etcd-restore/test/bench/timeline"
	"github.com/etcd-restore/etcd-restore/test/e2e/large"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

const snapshotx = "etcdctl-snapshot-x"

func main() {
	workers := flag.Int("workers", 500, "number of workers, each with 30 pods")
	bin := flag.String("bin", "bin", "`DIR` with both programs")
	phases := flag.Bool("phases", false, "measure only run, and print the time of each step")
	only := regexp.MustCompile("")
	flag.Func("only", "`REGEXP` for the commands (default: all)", func(text string) (err error) {
		only, err = regexp.Compile(text)
		return err
	})
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	note := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	err := etcdtest.Run(ctx, note, func(t etcdtest.T) {
		if *phases {
			profileRun(t, filepath.Join(*bin, large.Plugin), *workers)
			return
		}
		c := large.Up(t, map[string]string{large.Plugin: filepath.Join(*bin, large.Plugin), snapshotx: filepath.Join(*bin, snapshotx)})
		c.Work.Must(t, "ln", "-s", etcdtest.Binary(t, etcdtest.V37, "etcd"), "bin/etcd") // for archive drill
		c.Grow(*workers)
		fmt.Printf("| %d workers, %d pods | exit code | seconds | processor seconds | requests | MB | MiB of memory | lines | hashes |\n|---|---|---|---|---|---|---|---|---|\n", *workers, *workers*large.PodsPerWorker)
		b := benchmark{Cluster: c, t: t, only: only, meter: cputime.Start(t)}
		b.run()
	})
	stop()
	if err != nil {
		note("error: %v", err)
		os.Exit(1)
	}
}

// profileRun prints the output of run with times, and then its phases and its estimate.
func profileRun(t etcdtest.T, plugin string, workers int) {
	c := large.Up(t, map[string]string{large.Plugin: plugin})
	c.Measure("status SSH") // copies the program to the node
	t.Logf("writing the objects of %d workers", workers)
	c.Grow(workers)
	c.Node.Snapshot(t, "/root/s.db")
	c.Work.Copy(t, c.Node, "/root/s.db", "s.db")
	c.Change()
	c.Node.Shell(t, "rm /root/s.db; sync")
	t.Logf("restoring")
	args := strings.Fields(c.Expand(large.Plugin + " restore s.db --yes --progress plain SSH"))
	r := c.Work.Must(t, timeline.Command(args...)...)
	fmt.Printf("%s\nrun: %s exit@%.1f; estimate: %s\n", r.Stdout, timeline.Phases(r.Stdout), r.Took.Seconds(), timeline.Estimate(r.Stdout))
}

type benchmark struct {
	*large.Cluster
	t        etcdtest.T
	only     *regexp.Regexp
	meter    *cputime.Meter
	restored string // ID of the last restore
}

func (b *benchmark) run() {
	b.Measure("status SSH") // copies the program to the node
	b.print("save s.db SSH")
	b.print("save cp1:/root/s.db SSH")
	b.Work.Shell(b.t, "mkdir -p node/etc; cp -r "+b.Node.Disk("/etc/kubernetes")+" node/etc/kubernetes")
	b.Change()
	b.each("status SSH", "status", "check SSH", "check --wait 20s SSH", "recover --dry-run SSH", "rejoin cp1 --dry-run SSH", "resume SSH", "fix-paths SSH",
		"plan s.db SSH", "plan cp1:/root/s.db SSH", "plan s.db",
		"ls s.db", "get s.db cm/deleted -n default", "check-encryption s.db --rootfs node",
		"diff s.db --live -n default", "diff s.db --live daemonsets", "diff s.db --live", "diff s.db -n default ETCD", "diff s.db ETCD")
	for _, source := range []string{"s.db", "live SSH"} {
		b.DeleteConfigMap()
		b.each("undo " + source + " cm/deleted -n default --yes")
	}
	b.each("undo s.db namespaces/team-9 --yes")

	b.Work.Must(b.t, large.Plugin, "archive", "keygen")
	b.Work.Shell(b.t, b.Expand(snapshotx+" archive store --once --archive-key archive-write.key ETCD"))
	b.each("archive install /var/backups/etcd --dry-run", "archive status SSH")
	for _, line := range []string{
		"archive keep-pki store --yes SSH", "archive get-pki store pki", "archive drill store", "archive copy store second", "archive repair store",
		"archive prune store --keep 1h", "log store -n default", "ready store SSH",
	} {
		b.each(line + key)
	}

	b.each("restore s.db --yes SSH", "report SSH", "rollback RUN --to-old-data --yes SSH", "prune --yes SSH", "cleanup SSH")
	if rebuild := "rebuild s.db --pki pki --assert-destroyed cp1 --ignore-preflight-errors=all --yes SSH"; b.only.MatchString(rebuild) {
		b.Node.InstallAnew(b.t)
		b.print(rebuild)
	}
}

const key = " --archive-key archive-read.key"

// each measures the commands that the user has selected.
func (b *benchmark) each(lines ...string) {
	for _, line := range lines {
		if b.only.MatchString(line) {
			b.print(line)
		}
	}
}

func (b *benchmark) print(line string) {
	b.meter.Take()
	c := b.Measure(strings.Replace(line, "RUN", b.restored, 1))
	if _, rest, found := strings.Cut(c.Stdout, "Restored: run "); found {
		b.restored, _, _ = strings.Cut(rest, " ")
	}
	b.t.Logf("$ %s\n%.6000s%.6000s", line, c.Stdout, c.Stderr)
	fmt.Printf("| `%s` | %d | %.1f | %.2f | %d | %.2f | %d | %d | %d |\n",
		strings.TrimSuffix(line, key), c.Code, c.Took.Seconds(), b.meter.Take().Seconds(), c.Requests, float64(c.Bytes)/1e6, c.Memory>>20, c.Lines, c.Hashes)
}
