// Command laptop measures the bytes that the plugin sends over a slow link to three hosts of etcd, and fails if a command
// needs more than its limit. It needs root, systemd, sshd, openssl, zstd, and the programs of test/lab/lab build.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/bench/slowlink"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/machinetest"
)

func main() {
	b := &bench{link: new(slowlink.Link)}
	apps := flag.Int("apps", 400, "number of applications in the database")
	snapshot := flag.String("snapshot", "", "use this `FILE` instead of the applications")
	flag.StringVar(&b.plugin, "plugin", "bin/kubectl-etcd_restore", "the plugin")
	flag.DurationVar(&b.link.RoundTrip, "latency", 80*time.Millisecond, "round-trip time of the link")
	flag.Float64Var(&b.link.Megabits, "rate", 20, "Mbit/s of the link, in each direction")
	flag.BoolVar(&b.verbose, "v", false, "show the output of the plugin")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	note := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	err := etcdtest.Run(ctx, note, func(t etcdtest.T) {
		b.t, b.home = t, t.TempDir()
		if *snapshot == "" {
			*snapshot = filepath.Join(b.home, "objects.db")
			must(t, etcdtest.Run(ctx, note, func(t etcdtest.T) { must(t, os.Rename(database(t, *apps), *snapshot)) }))
		}
		b.machines = machinetest.Start(t, *snapshot, b.home, func(sshd func() *exec.Cmd) int { return b.link.Serve(t, sshd) })
		b.table()
	})
	stop()
	if err != nil {
		note("%v", err)
		os.Exit(1)
	}
}

type bench struct {
	t            etcdtest.T
	plugin, home string
	verbose      bool
	link         *slowlink.Link
	machines     []*machinetest.Machine
	exceeded     []string // titles of rows
}

// cost is what a command has needed.
type cost struct{ megabytes, seconds float64 }

func (b *bench) table() {
	fmt.Print("| over the laptop's link | MB | limit | seconds |\n|---|---|---|---|\n")
	first := b.run("status")
	first.megabytes /= float64(len(b.machines))
	b.row("first `status`, for each node", first, 1.06*b.compressedSize(b.program()))

	file := filepath.Join(b.home, "etcd.db")
	save := b.run("save", file)
	compressed := b.compressedSize(file)
	b.row("`save`", save, 1.2*compressed)
	b.row("`plan`", b.run("plan", file), 5)
	b.row("`restore` of a file on the laptop", b.restore(file), 1.2*compressed)
	b.row("`status` after `restore`", b.run("status"), 0.2)
	b.row("`check` after `restore`", b.check(), 0.2)

	cp1 := b.machines[0]
	machinetest.Output(b.t, cp1.Etcdctl("snapshot", "save", "/root/etcd.db"))
	b.row("`restore` of a file on a node", b.restore("cp1:/root/etcd.db"), 2)

	info, err := os.Stat(file)
	must(b.t, err)
	fmt.Printf("\nThe snapshot has %.1f MB, and %.1f MB after `zstd -3 --long=25`.\n", float64(info.Size())/1e6, compressed)
	if len(b.exceeded) > 0 {
		b.t.Fatalf("above the limit: %q", b.exceeded)
	}
}

// compressedSize returns the megabytes of a file after zstd, to which the limits are relative.
func (b *bench) compressedSize(file string) float64 {
	return float64(len(machinetest.Output(b.t, exec.Command("zstd", "-3", "--long=25", "-c", file)))) / 1e6
}

// program returns the path of the build that the first node has received.
func (b *bench) program() string {
	found, err := filepath.Glob(filepath.Join(b.machines[0].Disk, transport.Programs, "*", nodeprogram.Name))
	must(b.t, err)
	if len(found) != 1 {
		b.t.Fatalf("the node has the programs %q", found)
	}
	return found[0]
}

func (b *bench) row(title string, c cost, limit float64) {
	fmt.Printf("| %s | %.2f | %.1f | %.0f |\n", title, c.megabytes, limit, c.seconds)
	if c.megabytes > limit {
		b.exceeded = append(b.exceeded, title)
	}
}

// restore restores a snapshot of which no node has an upload, and checks that a later key is gone.
func (b *bench) restore(snapshot string) cost {
	for _, m := range b.machines {
		must(b.t, os.RemoveAll(filepath.Join(m.Disk, "var/lib/etcd-restore/uploads")))
		machinetest.Output(b.t, m.Etcdctl("put", "later", "x"))
	}
	c := b.run("restore", snapshot, "--yes")
	for _, m := range b.machines {
		if len(machinetest.Output(b.t, m.Etcdctl("get", "later"))) > 0 {
			b.t.Fatalf("%s still has its old data", m.Name)
		}
	}
	return c
}

// check runs check. The hosts have no API server, so the status of Kubernetes data is unknown, but nothing else may be.
func (b *bench) check() cost {
	c, out, err := b.try("check")
	if err != nil && !strings.Contains(out, "not everything could be checked: Status\n") {
		b.t.Fatalf("check: %v\n%s", err, out)
	}
	return c
}

// run runs the plugin, which must succeed.
func (b *bench) run(args ...string) cost {
	c, out, err := b.try(args...)
	if err != nil {
		b.t.Fatalf("%s: %v\n%s", args[0], err, out)
	}
	return c
}

// try runs the plugin, and counts both directions of the link. It also returns the output.
func (b *bench) try(args ...string) (cost, string, error) {
	args = append(args, "--ssh-config", filepath.Join(b.home, machinetest.SSHConfig))
	for _, m := range b.machines {
		args = append(args, "--ssh", m.Name)
	}
	cmd := exec.CommandContext(b.t.Context(), b.plugin, args...)
	cmd.Env = []string{"HOME=" + b.home, "PATH=" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true"}
	before, began := b.link.Bytes.Load(), time.Now()
	out, err := cmd.CombinedOutput()
	if b.verbose {
		b.t.Logf("%s", out)
	}
	return cost{float64(b.link.Bytes.Load()-before) / 1e6, time.Since(began).Seconds()}, string(out), err
}

func must(t etcdtest.T, err error) {
	if err != nil {
		t.Fatalf("%v", err)
	}
}
