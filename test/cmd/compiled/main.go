// Command compiled counts the lines that CI compiles for each module. It names the libraries
// that an earlier module has compiled with other versions. One such library at the bottom, such as x/sys, is enough
// to compile client-go again.
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/golist"
)

// builds contains the directory of each module, and the packages that CI builds in it.
var builds = [][]string{
	{".", "-test", "./..."},
	{"test/tools", "tool"},
	{"test/servers/v3.7", "tool"},
	{"test/servers/v3.6", "tool"},
	{"test/servers/v3.5", "tool"},
	{"test/servers/v3.5.16", "tool"},
	{"test/servers/s3", "tool"},
	{"test/lab/kubernetes/v1.37", "tool"},
	{"test/lab/containerd", "tool"},
	{"test/lab/crictl", "tool"},
	{"test/lab/addons", "tool", "./coredns"},
}

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	c := cache{keys: map[key]bool{}, dirs: map[string]string{}}
	var total count
	fmt.Printf("%9s %9s\n", "lines", "again")
	for _, b := range builds {
		packages, err := golist.Deps(ctx, b[0], b[1:]...)
		if err != nil {
			return err
		}
		n, err := c.add(packages)
		if err != nil {
			return err
		}
		fmt.Printf("%9d %9d  %s\n", n.lines, n.again, b[0])
		for _, module := range slices.Sorted(maps.Keys(n.differ)) {
			fmt.Printf("%23s%s differs\n", "", module)
		}
		total.lines, total.again = total.lines+n.lines, total.again+n.again
	}
	fmt.Printf("%9d %9d  in all\n", total.lines, total.again)
	return nil
}

// key identifies a compiled package, as in Go's build cache: by its source and by that of all its imports.
type key [sha256.Size]byte

// cache contains the packages that are compiled.
type cache struct {
	keys map[key]bool
	dirs map[string]string // by import path: the directory of the first version
}

// count is the cost of one build.
type count struct {
	lines, again int
	differ       map[string]bool // the modules of which an earlier build has another version
}

// add counts the lines of the packages that are not in the cache, and adds them. It ignores test files.
func (c cache) add(packages []golist.Package) (count, error) {
	n, keys := count{differ: map[string]bool{}}, map[string]key{}
	for _, p := range packages {
		source := fmt.Append(nil, p.Dir, p.GoFiles)
		for _, path := range p.Imports {
			source = fmt.Appendf(source, "%x", keys[path])
		}
		k := sha256.Sum256(source)
		if keys[p.ImportPath] = k; c.keys[k] || strings.Contains(p.ImportPath, ".test") {
			continue
		}
		c.keys[k] = true
		lines, err := countLines(p)
		if err != nil {
			return n, err
		}
		n.lines += lines
		first, again := c.dirs[p.ImportPath]
		if !again {
			c.dirs[p.ImportPath] = p.Dir
			continue
		}
		n.again += lines
		if first != p.Dir {
			n.differ[p.Module.Path] = true
		}
	}
	return n, nil
}

func countLines(p golist.Package) (lines int, err error) {
	for _, name := range p.GoFiles {
		text, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			return 0, err
		}
		lines += bytes.Count(text, []byte("\n"))
	}
	return lines, nil
}
