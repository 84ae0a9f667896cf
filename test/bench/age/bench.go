package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/age/internal/virtual"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// bench contains the flags, and the archives that exist so far.
type bench struct {
	t                       etcdtest.T
	bin, logs               string
	rows                    *regexp.Regexp
	days, fewDays, segments int
	delay, limit            time.Duration

	archives    map[int]*virtual.Archive // by days
	directories map[int]string           // by days
}

// trial is one run of a row, with an archive in a store.
type trial struct {
	*bench
	archive *virtual.Archive
	store   *virtual.Store    // nil for a directory
	etcd    *etcdtest.Cluster // nil if the row needs none
	url     string
	dir     string    // for temporary files
	output  io.Writer // receives the output of the program
}

const directory = "directory"

func (b *bench) must(err error) {
	if err != nil {
		b.t.Fatalf("%v", err)
	}
}

func (b *bench) run(stores []string) {
	b.archives, b.directories = map[int]*virtual.Archive{}, map[int]string{}
	for _, store := range stores {
		fmt.Printf("\n| %s: 1 → %d days | seconds | processor seconds | requests | MB | MiB |\n|---|---|---|---|---|---|\n", store, b.days)
		for _, r := range b.selected(store, ageRows()...) {
			young, old := b.measure(store, r, 1), b.measure(store, r, b.days)
			for i := range min(len(young), len(old)) {
				printAges(r.name, young[i], old[i])
			}
		}
		fmt.Printf("\n| %s | days | objects | seconds | objects a second | requests | at once | MiB |\n|---|---|---|---|---|---|---|---|\n", store)
		for _, r := range b.selected(store, bulkRows()...) {
			printBulk(r.name, b.fewDays, b.measure(store, r, b.fewDays)[0])
		}
		for _, r := range b.selected(store, dailyPrune()) {
			printBulk(r.name, b.days, b.measure(store, r, b.days)[0])
		}
		load, err := os.ReadFile("/proc/loadavg")
		b.must(err)
		fmt.Printf("\nload averages: %s\n", strings.Fields(string(load))[:3])
	}
}

// selected returns the rows that the flags select, and that are possible in a store. A directory has no versions.
func (b *bench) selected(store string, all ...row) []row {
	return slices.DeleteFunc(all, func(r row) bool {
		return !b.rows.MatchString(r.name) || store == directory && r.state != virtual.Intact
	})
}

// measure runs a row with an archive of this many days.
func (b *bench) measure(store string, r row, days int) []sample {
	name := fmt.Sprintf("%s-%d-%s", store, days, strings.Join(strings.Fields(strings.ReplaceAll(r.name, ",", "")), "-"))
	run := &trial{bench: b, archive: b.archiveOf(days), dir: b.t.TempDir(), output: b.log(name + ".output")}
	defer os.RemoveAll(run.dir)
	switch run.url = map[string]string{"s3": virtual.S3, "azure": virtual.Azure}[store]; {
	case run.url != "":
		run.store = run.archive.Start(virtual.Options{State: r.state, Delay: b.delay, Log: b.log(name + ".requests")})
		defer run.store.Close()
	case store == directory:
		run.url = b.directoryOf(days)
	default:
		b.t.Fatalf("%q is not a kind of store", store)
	}
	samples := r.measure(run)
	if run.etcd != nil {
		run.etcd.Kill(b.t)
	}
	return samples
}

// log returns a new file in the directory for logs, or io.Discard without that directory.
func (b *bench) log(name string) io.Writer {
	if b.logs == "" {
		return io.Discard
	}
	f, err := os.Create(filepath.Join(b.logs, name))
	b.must(err)
	b.t.Cleanup(func() { f.Close() })
	return f
}

// daysRead returns the days whose segments the rows read.
func (b *bench) daysRead(days int) (read []int) {
	for day := range days {
		if days == b.fewDays || day == days-1 || day == oldDay(b.archives[days]) {
			read = append(read, day)
		}
	}
	return read
}

func (b *bench) archiveOf(days int) *virtual.Archive {
	if b.archives[days] == nil {
		a, err := virtual.New(b.t.Context(), b.t.TempDir(), days, b.segments)
		b.must(err)
		b.archives[days] = a
		b.must(a.Prepare(b.daysRead(days)...))
	}
	return b.archives[days]
}

func (b *bench) directoryOf(days int) string {
	if b.directories[days] == "" {
		b.directories[days] = b.t.TempDir()
		b.must(b.archives[days].WriteDirectory(b.directories[days], b.daysRead(days)...))
	}
	return b.directories[days]
}
