package main

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

const root = "../../.."

// ownParts returns the parts of this project. The tests share them, because the search takes seconds.
var ownParts = sync.OnceValues(func() ([]part, error) { return projectParts(context.Background(), root) })

// TestEveryTestHasOnePart searches the files of the repository for tests, regardless of build tags and modules. Each
// must be in exactly one part, apart from the race detector's.
func TestEveryTestHasOnePart(t *testing.T) {
	t.Parallel()
	need.Long(t)
	parts, err := ownParts()
	kit.Must(t, err)
	owners, names := map[string][]string{}, map[string]bool{}
	for _, p := range parts {
		if names[p.name] || len(p.tests) == 0 || p.limit <= 0 || p.limit >= 45*time.Minute {
			t.Errorf("the part %s has %d tests and the limit %s; an earlier part has its name: %t", p.name, len(p.tests), p.limit, names[p.name])
		}
		names[p.name] = true
		for _, test := range p.tests {
			if !p.race && test.only == "" { // of a divided test, this part has all remaining subtests
				owners[test.dir+" "+test.name] = append(owners[test.dir+" "+test.name], p.name)
			}
		}
	}
	declared, found := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TF]\)`), 0
	kit.Must(t, fs.WalkDir(os.DirFS(root), ".", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.Name() == "testdata" || path == "bin" || path == "dist" || path == ".git" && e.IsDir():
			return fs.SkipDir
		case !strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(filepath.Join(root, path))
		for _, m := range declared.FindAllSubmatch(text, -1) {
			found++
			if in := owners["./"+filepath.Dir(path)+" "+string(m[1])]; len(in) != 1 {
				t.Errorf("%s of %s is in the parts %q, want one", m[1], path, in)
			}
		}
		return err
	}))
	if found == 0 {
		t.Error("the repository has no tests")
	}
	for _, p := range slices.Concat(packageParts(), e2eParts()) {
		for _, name := range slices.AppendSeq(slices.Clone(p.names), maps.Keys(p.split)) {
			if !slices.ContainsFunc(parts, func(q part) bool {
				return strings.HasPrefix(q.name, p.name) && slices.ContainsFunc(q.tests, func(t test) bool { return t.name == name })
			}) {
				t.Errorf("the part %s names %s, which does not exist or is in an earlier part", p.name, name)
			}
		}
	}
}
