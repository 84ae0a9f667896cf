package service

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// Use is the strongest sign that a node uses a unit. A package may have installed a unit that nothing starts.
type Use int

// The signs, the weakest first.
const (
	Installed Use = iota // only its file exists
	Enabled              // another unit starts it
	Running              // systemd has started it, and it has neither stopped nor failed
	Blocked              // a run has chosen it, and keeps it from starting
)

// uses returns the services that are not only installed. It reads files, so it also works without root, and on the
// disk of another machine.
func uses(node FileSystem) map[string]Use {
	used := map[string]Use{}
	for _, folder := range folders() {
		for _, links := range []string{"*.wants", "*.requires", "*.upholds"} {
			for _, name := range matching(node, folder, links+"/*.service") {
				used[name] = Enabled
			}
		}
	}

	const started, own = "invocation:", "/etc/systemd/system"
	for _, link := range matching(node, "/run/systemd/units", started+"*.service") {
		used[strings.TrimPrefix(link, started)] = Running
	}

	for _, dir := range matching(node, own, "*.service.d") {
		if _, err := os.Lstat(node.Path(path.Join(own, dir, nodesetup.BlockingDropIn))); err == nil {
			used[strings.TrimSuffix(dir, ".d")] = Blocked
		}
	}
	return used
}

// matching returns the base names of the files below a directory that match a pattern.
func matching(node FileSystem, dir, pattern string) (names []string) {
	files, _ := filepath.Glob(node.Path(path.Join(dir, pattern))) // Glob only fails for an invalid pattern
	for _, file := range files {
		names = append(names, filepath.Base(file))
	}
	return names
}

// MostUsed returns the units with the strongest sign of use. It is for programs that run only once on a node.
func MostUsed(units []Unit) []Unit {
	if len(units) == 0 {
		return nil
	}
	most := slices.MaxFunc(units, func(a, b Unit) int { return cmp.Compare(a.Use, b.Use) })
	return slices.DeleteFunc(slices.Clone(units), func(u Unit) bool { return u.Use < most.Use })
}
